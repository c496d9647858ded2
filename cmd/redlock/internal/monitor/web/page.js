// Keeps the page fresh. The monitor renders all HTML. This script fetches the page again, and changes
// only what differs, so that typing, selection and scrolling are not disturbed.
"use strict";

const intervalMs = 2000;
const timeoutMs = 4000;
const typingDelayMs = 150;

const filter = document.getElementById("filter");
const banner = document.getElementById("stale");

let title = document.title;
let answeredAt = now();
let timer;
// latest numbers the requests. Only the answer to the last one counts, because the filter may have changed.
let latest = 0;

// now reads both clocks of the viewer. They are never compared with the monitor's.
function now() {
  return { wall: Date.now(), steady: performance.now() };
}

// silenceMs is the time since the last answer. The steady clock may stand still while the machine
// sleeps, and the wall clock may be set back, so the larger difference counts.
function silenceMs() {
  const t = now();
  return Math.max(t.wall - answeredAt.wall, t.steady - answeredAt.steady);
}

// durationText is the same as in text.go.
function durationText(ms) {
  const [seconds, minutes, hours, days] = [1, 60, 3600, 86400].map((unit) => Math.floor(ms / 1000 / unit));
  const unlessZero = (n, unit) => (n > 0 ? n + unit : "");
  if (minutes < 1) {
    return `${seconds}s`;
  }
  if (hours < 1) {
    return `${minutes}m`;
  }
  return days < 2 ? `${hours}h${unlessZero(minutes % 60, "m")}` : `${days}d${unlessZero(hours % 24, "h")}`;
}

function showStale(stale) {
  const age = durationText(silenceMs());
  banner.textContent = stale ? `This page is stale: the monitor has not answered for ${age}. Trying again…` : "";
  banner.hidden = !stale;
  document.body.classList.toggle("stale", stale);
  document.title = stale ? "Stale · Redlock" : title;
}

// keyOf says which old node a new one continues. Nodes without a key are matched in order.
function keyOf(node) {
  return `${node.nodeName} ${node.dataset?.key ?? ""}`;
}

// patch makes the node old equal to fresh.
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) {
    return;
  }
  if (old.nodeType !== Node.ELEMENT_NODE) {
    patchText(old, fresh.data);
    return;
  }
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    if (fresh.hasAttribute(name)) {
      old.setAttribute(name, fresh.getAttribute(name));
    } else if (name !== "open") { // the viewer has opened these details
      old.removeAttribute(name);
    }
  }
  patchChildren(old, fresh);
}

// patchText keeps the beginning that is the same, and so a selection in it.
function patchText(old, text) {
  let same = 0;
  while (same < text.length && old.data[same] === text[same]) {
    same++;
  }
  old.replaceData(same, old.length - same, text.slice(same));
}

// patchChildren removes what is gone first, so that the nodes that stay need not move.
function patchChildren(old, fresh) {
  const unused = new Map();
  for (const node of old.childNodes) {
    unused.set(keyOf(node), [...(unused.get(keyOf(node)) ?? []), node]);
  }
  const wanted = [...fresh.childNodes].map((node) => {
    const match = unused.get(keyOf(node))?.shift();
    if (match) {
      patch(match, node);
    }
    return match ?? node;
  });
  [...unused.values()].flat().forEach((node) => node.remove());
  arrange(old, wanted);
}

// arrange gives parent the children wanted, in that order. A node that moves loses its selection. So
// the one with the selection stays, and the others are put before and after it.
function arrange(parent, wanted) {
  const anchor = getSelection().anchorNode;
  const selected = wanted.findIndex((node) => node.contains(anchor));
  const fixed = Math.max(selected, 0);
  if (wanted.length > 0 && wanted[fixed].parentNode !== parent) {
    parent.prepend(wanted[fixed]);
  }
  for (let i = fixed - 1; i >= 0; i--) {
    if (wanted[i + 1].previousSibling !== wanted[i]) {
      wanted[i + 1].before(wanted[i]);
    }
  }
  for (let i = fixed + 1; i < wanted.length; i++) {
    if (wanted[i - 1].nextSibling !== wanted[i]) {
      wanted[i - 1].after(wanted[i]);
    }
  }
}

async function fetchPage() {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(timeoutMs) });
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!response.ok || !fresh.getElementById("verdict")) { // a proxy may answer with a page of its own
    throw new Error(`not the monitor's page: status ${response.status}`);
  }
  return fresh;
}

async function refresh() {
  clearTimeout(timer);
  const request = ++latest;
  if (silenceMs() > intervalMs + timeoutMs) { // the tab or the machine has slept
    showStale(true);
  }
  const fresh = await fetchPage().catch(() => null);
  if (request !== latest) {
    return;
  }
  timer = setTimeout(refresh, intervalMs);
  if (fresh) {
    for (const part of document.querySelectorAll(".live")) {
      patch(part, fresh.getElementById(part.id));
    }
    title = fresh.title;
    answeredAt = now();
  }
  showStale(!fresh);
}

function applyFilter() {
  const url = new URL(location.href);
  url.search = filter.value ? new URLSearchParams({ q: filter.value }) : "";
  history.replaceState(null, "", url);
  refresh();
}

let typing;
filter.addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(applyFilter, typingDelayMs);
});
filter.form.addEventListener("submit", (event) => event.preventDefault());
document.addEventListener("visibilitychange", refresh);
timer = setTimeout(refresh, intervalMs);
