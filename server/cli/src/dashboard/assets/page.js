// Asks for the page again when something has changed, and puts in what differs. Without it the pages are as they were when they were opened.
"use strict";
const status = document.getElementById("connection");
let busy = false, due = false, version = '""';

// Changes what differs and keeps the rest, so that nothing moves away under a pointer, and what has the focus or is open stays so.
function morph(part, next) {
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
    if (!own) { part.insertBefore(child, at); continue; }
    if (own === at) at = at.nextSibling; else part.insertBefore(own, at);
    morph(own, child);
  }
  while (at) { const rest = at.nextSibling; at.remove(); at = rest; }
}

function replace(next) {
  const focused = document.activeElement;
  document.title = next.title;
  for (const part of document.querySelectorAll("[data-live]")) {
    const now = next.getElementById(part.id);
    if (now) morph(part, now);
  }
  // What has moved to another place has lost it.
  if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
}

async function refresh() {
  // Nobody sees a hidden page.
  if (busy || document.hidden) { due = true; return; }
  busy = true;
  due = false;
  try {
    const answer = await fetch(location.href, { headers: { "if-none-match": version } });
    // Whoever is signed out is asked to sign in.
    if (answer.url.endsWith("/sign-in")) location.assign("/");
    else if (answer.ok) {
      replace(new DOMParser().parseFromString(await answer.text(), "text/html"));
      version = answer.headers.get("etag");
    }
  } catch { /* The stream below says that the connection is lost. */ }
  busy = false;
  if (due) refresh();
}
document.addEventListener("visibilitychange", () => { if (due) refresh(); });

// A second press of a button would do the same once more.
addEventListener("submit", (event) => {
  if (event.target.method !== "post") return;
  if (event.target.dataset.sent) event.preventDefault();
  event.target.dataset.sent = "yes";
});
addEventListener("pageshow", () => { for (const form of document.forms) delete form.dataset.sent; });

// One page hears what changes and tells the others of this browser, which opens no more than six connections to a place.
if (document.querySelector("[data-live]")) {
  const pages = new BroadcastChannel("muster-changes");
  let silence;
  const hear = (word) => {
    if (word === "silence") silence ??= setTimeout(() => { status.hidden = false; }, 5000);
    else { clearTimeout(silence); silence = undefined; status.hidden = true; }
    if (word === "change") refresh();
  };
  const tell = (word) => { hear(word); pages.postMessage(word); };
  const listen = () => {
    const changes = new EventSource("/changes");
    changes.onmessage = () => tell("change");
    changes.onopen = () => tell("connection");
    changes.onerror = () => {
      // Refused, and not only ended: a connection that ends is opened again within seconds.
      if (changes.readyState === EventSource.CLOSED) tell("change");
      tell("silence");
    };
    return new Promise(() => {});
  };
  pages.onmessage = ({ data }) => hear(data);
  // Held until this page is closed; then another one's turn has come.
  if (navigator.locks) navigator.locks.request("muster-changes", listen); else listen();
}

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
