// Refreshes the console in place, marks it as stale when the member stops responding, and handles the login.
"use strict";

const REFRESH_MS = 2000;
const STALE_MS = 5000; // a member waits up to a second for its peers
const TIMEOUT_MS = 15000;
const TOKEN = "kedge-token";

const byId = id => document.getElementById(id);
const main = document.querySelector("main");
let token = null;
let updatedAt = Date.now();
let timer = 0;
let latest = 0; // the number of the newest request; responses to older ones are dropped

// The token lasts as long as the tab. If the browser blocks storage, it lasts until a reload.
try {
  token = sessionStorage.getItem(TOKEN);
} catch {}

function setToken(value) {
  token = value;
  try {
    value ? sessionStorage.setItem(TOKEN, value) : sessionStorage.removeItem(TOKEN);
  } catch {}
}

function show(id, text) {
  if (byId(id).textContent !== text) byId(id).textContent = text;
  byId(id).hidden = !text;
}

// Changes only what differs, which keeps scroll positions, the focus and selected text.
function patch(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node.nodeName !== wanted.nodeName) return node.replaceWith(wanted);
  if (node.nodeType !== Node.ELEMENT_NODE) return void (node.nodeValue = wanted.nodeValue);
  for (const name of node.getAttributeNames()) if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of wanted.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  const children = [...wanted.childNodes];
  children.forEach((child, i) => (node.childNodes[i] ? patch(node.childNodes[i], child) : node.append(child)));
  while (node.childNodes.length > children.length) node.lastChild.remove();
}

function showControls() {
  byId("log-in").hidden = Boolean(token) || main.dataset.access !== "login";
  byId("log-out").hidden = !token;
}

function markStale() {
  const time = new Date(updatedAt).toISOString().slice(0, 19).replace("T", " ");
  document.body.classList.add("stale");
  document.title = `No response: ${byId("cluster").textContent} · kedge`;
  show("live", "Stale");
  show("stale", `No response from ${main.dataset.member} since ${time} UTC. This page is out of date. Try another member.`);
}

function display(page) {
  // After an upgrade, the new markup needs the new style sheet and script.
  if (["style", "script"].some(tag => page.querySelector(tag).textContent !== document.querySelector(tag).textContent)) {
    return location.reload();
  }
  patch(main, page.querySelector("main"));
  show("cluster", page.getElementById("cluster").textContent);
  document.title = page.title;
  updatedAt = Date.now();
  document.body.classList.remove("stale");
  show("live", "Live");
  show("stale", "");
  if (token && main.dataset.access !== "full") {
    setToken(null);
    show("notice", "Your login has expired or was revoked. Log in again to see keys and clients.");
  }
  showControls();
}

async function fetchPage(withToken) {
  const response = await fetch("?format=html", {
    cache: "no-store",
    headers: withToken ? { Authorization: withToken } : {},
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!response.ok || !page.querySelector("main[data-access]")) throw new Error(`HTTP status ${response.status}`);
  return page;
}

async function refresh() {
  const number = ++latest;
  const watchdog = setTimeout(() => number === latest && markStale(), STALE_MS);
  clearTimeout(timer);
  try {
    const page = await fetchPage(token);
    if (number === latest) display(page);
  } catch {
    if (number === latest) markStale();
  }
  clearTimeout(watchdog);
  if (number === latest) timer = setTimeout(refresh, REFRESH_MS);
}

async function authenticate(name, password) {
  const response = await fetch("v3/auth/authenticate", {
    method: "POST",
    body: JSON.stringify({ name, password }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const text = await response.text();
  const body = text.startsWith("{") ? JSON.parse(text) : { message: text };
  if (!body.token) throw new Error(body.message || `HTTP status ${response.status}`);
  if ((await fetchPage(body.token)).querySelector("main").dataset.access !== "full") {
    throw new Error(`${name} does not have the root role`);
  }
  return body.token;
}

byId("login").addEventListener("submit", async event => {
  event.preventDefault();
  const password = byId("password").value;
  byId("password").value = "";
  show("login-error", "");
  try {
    setToken(await authenticate(byId("user").value, password));
    byId("login").close();
    show("notice", "");
    refresh();
  } catch (error) {
    const cause = error.name === "TimeoutError" ? "no response in time. A login needs a leader" : error.message;
    show("login-error", `Cannot log in: ${cause.replace("etcdserver: ", "")}.`);
  }
});
byId("login").addEventListener("close", () => (byId("password").value = ""));
byId("cancel").addEventListener("click", () => byId("login").close());
byId("log-in").addEventListener("click", () => {
  show("login-error", "");
  byId("login").showModal();
});

// A reload removes the names from the screen even if the member does not respond.
byId("log-out").addEventListener("click", () => {
  setToken(null);
  location.reload();
});

// Timers are slow in a hidden tab and stop while the device sleeps.
document.addEventListener("visibilitychange", () => {
  if (document.hidden) return;
  if (Date.now() - updatedAt > REFRESH_MS + STALE_MS) document.body.classList.add("stale");
  refresh();
});

byId("unencrypted").hidden = isSecureContext;
show("live", "Live");
showControls();
timer = setTimeout(refresh, token ? 0 : REFRESH_MS);
