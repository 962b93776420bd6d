// Asks for the page again when something has changed, and puts in what differs. Without it the pages are as they were when they were opened.
"use strict";
// Milliseconds. The dashboard says something every two seconds.
const LOST_AFTER = 10000, FAILED_AFTER = 4000, ASK_AFTER = 4000;
// After an answer the page rests long enough to stay below so many bytes in a millisecond.
const BYTES_PER_MS = 15;
const status = document.getElementById("connection"), chosen = document.getElementById("chosen");
let busy = false, due = false, failed = false, version = '""', asked = Date.now(), heard = Date.now(), tiles = [];

// Puts a rack together from its new tiles and from references to those that the page has.
function arrange(part, next) {
  const wanted = [...next.children].flatMap((tile) => tile.href ? tile : tiles.slice(+tile.dataset.from, +tile.dataset.from + +tile.dataset.count));
  const states = next.dataset.states, kept = new Set(wanted);
  for (const tile of [...part.children]) if (!kept.has(tile)) tile.remove();
  let at = part.firstChild;
  wanted.forEach((tile, number) => {
    if (tile === at) at = at.nextSibling; else part.insertBefore(tile, at);
    if (tile.classList[0] !== states[number]) tile.classList.replace(tile.classList[0], states[number]);
  });
  part.dataset.states = states;
}

// Changes what differs and keeps the rest, so that nothing moves away under a pointer, and what has the focus or is open stays so.
function morph(part, next) {
  if (part.classList?.contains("tiles")) return arrange(part, next);
  if (part.isEqualNode(next)) return;
  if (part.nodeType !== Node.ELEMENT_NODE) { part.data = next.data; return; }
  for (const { name } of [...part.attributes]) if (!next.hasAttribute(name) && name !== "open") part.removeAttribute(name);
  for (const { name, value } of next.attributes) if (part.getAttribute(name) !== value) part.setAttribute(name, value);
  const ids = new Set([...next.children].map((child) => child.id));
  for (const child of [...part.children]) if (child.id && !ids.has(child.id)) child.remove();
  const known = new Map([...part.children].filter((child) => child.id).map((child) => [child.id, child]));
  let at = part.firstChild;
  for (const child of [...next.childNodes]) {
    const own = child.id ? known.get(child.id) : at && !at.id && at.nodeName === child.nodeName ? at : null;
    if (!own) {
      part.insertBefore(child, at);
      for (const rack of child.querySelectorAll?.(".tiles") ?? []) arrange(rack, rack);
      continue;
    }
    if (own === at) at = at.nextSibling; else part.insertBefore(own, at);
    morph(own, child);
  }
  while (at) { const rest = at.nextSibling; at.remove(); at = rest; }
}

function replace(next) {
  const focused = document.activeElement;
  tiles = [...document.querySelectorAll(".tiles a")];
  title = next.title;
  for (const part of document.querySelectorAll("[data-live]")) {
    const now = next.getElementById(part.id);
    if (now) morph(part, now);
  }
  // What has moved to another place has lost it.
  if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
}

// Says so when the dashboard has not answered for a while, and since when.
let title = document.title;
function tellAge() {
  const isLost = Date.now() - heard > (failed ? FAILED_AFTER : LOST_AFTER);
  if (isLost && status.hidden) status.querySelector("time").textContent = new Date(heard).toISOString().slice(0, 19).replace("T", " ") + " UTC";
  status.hidden = !isLost;
  document.body.classList.toggle("cut-off", isLost);
  const words = isLost ? "No connection – Muster" : title;
  if (document.title !== words) document.title = words;
}

async function refresh() {
  if (busy) { due = true; return; }
  // Of a hidden page only the title is seen.
  if (document.hidden && Date.now() - asked < ASK_AFTER) return;
  [busy, due, asked] = [true, false, Date.now()];
  let bytes = 0;
  try {
    const headers = { "if-none-match": version, "muster-picture": document.getElementById("tiles")?.dataset.picture ?? "" };
    const answer = await fetch(location.href, { headers, signal: AbortSignal.timeout(LOST_AFTER) });
    // Whoever is signed out is asked to sign in.
    if (answer.url.endsWith("/sign-in")) location.assign("/");
    else if (answer.ok || answer.status === 404) {
      replace(new DOMParser().parseFromString(await answer.text(), "text/html"));
      [version, bytes] = [answer.headers.get("etag"), +answer.headers.get("content-length")];
    } else if (answer.status !== 304) throw new Error(answer.statusText);
    [failed, heard] = [false, Date.now()];
  } catch { failed = true; }
  tellAge();
  if (!document.hidden) await new Promise((done) => setTimeout(done, bytes / BYTES_PER_MS));
  busy = false;
  if (due) refresh();
}
document.addEventListener("visibilitychange", refresh);
// A connection can also vanish without an error.
setInterval(() => { if (Date.now() - asked >= ASK_AFTER) refresh(); tellAge(); }, 1000);

// A finger is wider than a small tile. So the first tap names the machine, and the second opens it.
let pointer;
addEventListener("pointerdown", (event) => { pointer = event.pointerType; });
addEventListener("click", (event) => {
  const tile = event.target.closest(".tiles a"), before = document.querySelector(".tiles .chosen");
  if (event.target === chosen || (tile && (tile === before || pointer !== "touch" || tile.offsetWidth > 20))) return;
  before?.classList.remove("chosen");
  chosen.hidden = !tile;
  if (!tile) return;
  event.preventDefault();
  tile.classList.add("chosen");
  [chosen.href, chosen.textContent] = [tile.href, `Open ${tile.title}`];
});

// A second press of a button would do the same once more.
addEventListener("submit", (event) => {
  if (event.target.method !== "post") return;
  if (event.target.dataset.sent) event.preventDefault();
  event.target.dataset.sent = "yes";
});
addEventListener("pageshow", () => { for (const form of document.forms) delete form.dataset.sent; });

// One page hears what changes and tells the others of this browser, which opens no more than six connections to a place.
const pages = new BroadcastChannel("muster-changes");
const listen = () => {
  const changes = new EventSource("/changes");
  changes.onmessage = changes.onerror = () => { refresh(); pages.postMessage("change"); };
  return new Promise(() => {});
};
pages.onmessage = refresh;
// Held until this page is closed; then another one's turn has come.
if (navigator.locks) navigator.locks.request("muster-changes", listen); else listen();

const search = document.getElementById("search");
let typing;
search?.addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(() => {
    history.replaceState(null, "", "?" + new URLSearchParams(new FormData(search)));
    refresh();
  }, 150);
});

document.getElementById("png")?.addEventListener("click", async () => {
  const text = await (await fetch("/time.svg" + location.search)).text();
  const image = new Image();
  image.src = "data:image/svg+xml," + encodeURIComponent(text);
  await image.decode();
  const canvas = document.createElement("canvas");
  [canvas.width, canvas.height] = [image.width * 2, image.height * 2];
  const paint = canvas.getContext("2d");
  paint.fillStyle = "white";
  paint.fillRect(0, 0, canvas.width, canvas.height);
  paint.drawImage(image, 0, 0, canvas.width, canvas.height);
  const link = document.createElement("a");
  [link.href, link.download] = [canvas.toDataURL("image/png"), "muster-time.png"];
  link.click();
});
