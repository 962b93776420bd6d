// Refetches the page after each change and patches the DOM. Without this script, pages work but do not update.
"use strict";
// Milliseconds. The server sends a heartbeat every 2 seconds.
const DISCONNECT_TIMEOUT = 10000, ERROR_TIMEOUT = 4000, POLL_INTERVAL = 4000;
// Bandwidth limit: after each response, wait long enough to stay below this rate.
const BYTES_PER_MS = 15;
const status = document.getElementById("connection"), chosen = document.getElementById("chosen");
let busy = false, due = false, failed = false, version = '""', lastRequest = Date.now(), lastResponse = Date.now(), tiles = [];

// Rebuilds a rack from new tiles and from references to tiles that the page already has.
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

// Patches only the nodes that differ, which preserves pointer targets, focus and open <details> elements.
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
  // Moving an element in the DOM drops its focus.
  if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
}

// Shows a banner with the time of the last response if the server stops responding.
let title = document.title;
function updateConnectionStatus() {
  const isLost = Date.now() - lastResponse > (failed ? ERROR_TIMEOUT : DISCONNECT_TIMEOUT);
  if (isLost && status.hidden) status.querySelector("time").textContent = new Date(lastResponse).toISOString().slice(0, 19).replace("T", " ") + " UTC";
  status.hidden = !isLost;
  document.body.classList.toggle("cut-off", isLost);
  const text = isLost ? "No connection – Muster" : title;
  if (document.title !== text) document.title = text;
}

async function refresh() {
  if (busy) { due = true; return; }
  // Only the title of a hidden page is visible, so refresh it less often.
  if (document.hidden && Date.now() - lastRequest < POLL_INTERVAL) return;
  [busy, due, lastRequest] = [true, false, Date.now()];
  let bytes = 0;
  try {
    const headers = { "if-none-match": version, "muster-picture": document.getElementById("tiles")?.dataset.picture ?? "" };
    const response = await fetch(location.href, { headers, signal: AbortSignal.timeout(DISCONNECT_TIMEOUT) });
    // The session has ended: go to the sign-in page.
    if (response.url.endsWith("/sign-in")) location.assign("/");
    else if (response.ok || response.status === 404) {
      replace(new DOMParser().parseFromString(await response.text(), "text/html"));
      [version, bytes] = [response.headers.get("etag"), +response.headers.get("content-length")];
    } else if (response.status !== 304) throw new Error(response.statusText);
    [failed, lastResponse] = [false, Date.now()];
  } catch { failed = true; }
  updateConnectionStatus();
  if (!document.hidden) await new Promise((done) => setTimeout(done, bytes / BYTES_PER_MS));
  busy = false;
  if (due) refresh();
}
document.addEventListener("visibilitychange", refresh);
// Poll as well, because a connection can drop without an error.
setInterval(() => { if (Date.now() - lastRequest >= POLL_INTERVAL) refresh(); updateConnectionStatus(); }, 1000);

// Small tiles are hard to hit on a touch screen, so the first tap shows the machine's name and the second opens it.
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

const toast = document.getElementById("toast");
const closePrompts = () => { for (const it of document.querySelectorAll(".confirm[open]")) { it.open = false; it.firstChild.focus(); } };
addEventListener("keydown", (event) => { if (event.key === "Escape") closePrompts(); });
addEventListener("click", async ({ target }) => {
  if (target.matches(".close")) closePrompts();
  if (!target.matches(".copy")) return;
  const copied = navigator.clipboard.writeText(target.previousElementSibling.textContent);
  toast.textContent = await copied.then(() => "Copied", () => "The browser refused to copy. Select the command instead.");
  setTimeout(() => { toast.textContent = ""; }, 3000);
});

// A plan is for the options that it was made with, so it must not be started after they have changed.
document.getElementById("options")?.addEventListener("input", () => { document.getElementById("plan").hidden = true; });

// Prevent duplicate form submissions.
addEventListener("submit", (event) => {
  if (event.target.method !== "post") return;
  if (event.target.dataset.sent) event.preventDefault();
  event.target.dataset.sent = "yes";
});
addEventListener("pageshow", () => { for (const form of document.forms) delete form.dataset.sent; });

// Browsers allow 6 connections per origin, so one tab holds the event stream and broadcasts to the others.
const pages = new BroadcastChannel("muster-changes");
const listen = () => {
  const changes = new EventSource("/changes");
  changes.onmessage = changes.onerror = () => { refresh(); pages.postMessage("change"); };
  return new Promise(() => {});
};
pages.onmessage = refresh;
// The lock is held until this tab closes; another tab then takes over.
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
