// Shows that the server does not respond, and takes the user to the node that serves instead.

/** @typedef {{name: string, url: string, isActive: boolean}} OtherNode */
/** @typedef {{nodes: OtherNode[], ticket: string | null}} Pulse */

const PULSE_MS = 2000;
const TIMEOUT_MS = 3000;
/** A takeover is over by then. */
const STALE_MS = 2000;

const notice = document.getElementById("reconnecting");
const { dataset } = document.body;
/** The page of a node that does not serve. */
const isWaiting = document.querySelector("[data-waiting]") !== null;
/** Leaving must not lose what the user has typed, or what a form has returned. */
let mayLeave = document.querySelector("[data-still], [data-from]") === null;
let isLeaving = false;
/** Back has led to a node that no longer serves. Following adds to the history, so Back would never get past it. */
let isRevisited = false;
/** @type {Pulse} */
let pulse = { nodes: [], ticket: null };
/**
 * Since when each kind of request has failed.
 * @type {Map<string, number>}
 */
const failures = new Map();

/** @param {OtherNode} node */
const linkTo = ({ name, url }) => Object.assign(document.createElement("a"), { href: url, textContent: name });

const show = () => {
  const since = Math.min(...failures.values());
  const isStale = Date.now() - since >= STALE_MS;
  if (!notice) return;
  notice.hidden = failures.size === 0;
  if (isStale === "stale" in dataset) return;
  document.body.toggleAttribute("data-stale", isStale);
  notice.replaceChildren("Reconnecting…");
  if (!isStale) return;
  const time = new Date(since).toLocaleTimeString("en-GB", { timeZoneName: "short" });
  notice.append(` No service at this address since ${time}.`);
  pulse.nodes.forEach((node, index) => notice.append(index ? " or " : " Try ", linkTo(node)));
};

/**
 * @param {string} kind
 * @param {number | null} failedSince
 */
const note = (kind, failedSince) => {
  if (failedSince === null) failures.delete(kind);
  else if (!failures.has(kind)) failures.set(kind, failedSince);
  show();
};

/**
 * Opens this page at another node. The ticket goes into the body, because URLs are logged and shared.
 * @param {string} origin
 * @param {string} ticket
 */
const follow = (origin, ticket) => {
  const form = Object.assign(document.createElement("form"), { method: "post", action: `${origin}/follow` });
  const next = document.querySelector("[data-next]")?.getAttribute("data-next") ?? location.pathname + location.search;
  for (const [name, value] of Object.entries({ ticket, next })) {
    form.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
  }
  isLeaving = true;
  document.body.appendChild(form).submit();
};

/** @param {string} url */
const get = (url) => fetch(url, { cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });

/** @param {OtherNode} node */
const serving = async (node) => ((await get(`${node.url}/readyz`)).ok ? node : Promise.reject(new Error("not serving")));

const check = async () => {
  const began = Date.now();
  /** @type {OtherNode | undefined} */
  let active;
  try {
    const response = await get("/pulse");
    pulse = await response.json();
    note("pulse", response.ok || isWaiting ? null : began);
    if (response.ok) {
      isRevisited = false;
      return;
    }
    active = pulse.nodes.find((node) => node.isActive);
  } catch {
    note("pulse", began);
  }
  if (!pulse.ticket) return;
  active ??= await Promise.any(pulse.nodes.map(serving)).catch(() => undefined);
  if (active && mayLeave && !isLeaving && !isRevisited) follow(active.url, pulse.ticket);
};

const watch = async () => {
  if (!document.hidden) await check();
  setTimeout(watch, failures.size ? PULSE_MS / 4 : PULSE_MS);
};

// `live.js` reports its own requests.
addEventListener("live-failure", () => note("live", Date.now()));
addEventListener("live-success", () => note("live", null));
addEventListener("pageshow", ({ persisted }) => {
  isLeaving = false;
  const [entry] = performance.getEntriesByType("navigation");
  isRevisited = persisted || (entry instanceof PerformanceNavigationTiming && entry.type === "back_forward");
});
addEventListener("input", ({ target }) => {
  mayLeave &&= !(target instanceof Element && target.closest("form[method=post]"));
});
addEventListener("click", (event) => {
  const link = event.target instanceof HTMLAnchorElement ? event.target : null;
  if (!link || !pulse.ticket || !pulse.nodes.some(({ url }) => new URL(url).origin === link.origin)) return;
  event.preventDefault();
  follow(link.origin, pulse.ticket);
});
if (notice && "pulse" in notice.dataset) void watch();
