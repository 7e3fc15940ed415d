// Keeps a page current, and marks it as stale when the console stops responding. The console streams the HTML
// of `#now` from the URL in its `data-from` attribute. A page without a stream polls `/liveness`.
import { patchChildren } from "./patch-dom.ts";

/** A frozen console keeps its connections open, so only silence reveals it. It sends a heartbeat every second. */
const STALE_AFTER_MS = 3_500;
const RETRY_INTERVAL_MS = 1_000;

const content = document.querySelector<HTMLElement>("#now");
let streamUrl = content?.dataset["from"] ?? null;
let connection = new AbortController();
let silenceTimer = 0;

function setStale(isStale: boolean): void {
  document.body.classList.toggle("stale", isStale);
  document.querySelector("#lost")?.toggleAttribute("hidden", !isStale);
  // The first message of the next stream restores the banner.
  const banner = document.querySelector<HTMLElement>("#banner");
  if (!isStale || banner === null) return;
  for (const name of ["state", "writes", "discovery", "failover"]) banner.dataset[name] = "unknown";
  banner.querySelector(".headline")?.replaceChildren("Status unknown");
}

/** Marks the page as stale and reconnects, unless this function is called again within `delayMs`. */
function expectResponseWithin(delayMs: number): void {
  clearTimeout(silenceTimer);
  silenceTimer = setTimeout(() => {
    setStale(true);
    connect();
  }, delayMs);
}

function connect(): void {
  connection.abort();
  clearTimeout(silenceTimer);
  // Browsers allow six connections per host, so streams of background tabs would block the visible one.
  if (document.hidden) {
    // A background tab receives no updates, so it is stale until its stream has reopened.
    if (streamUrl !== null) setStale(true);
    return;
  }
  connection = new AbortController();
  expectResponseWithin(STALE_AFTER_MS);
  if (content !== null && streamUrl !== null) followStream(content, streamUrl, connection.signal);
  else void pollLiveness(connection.signal);
}

function followStream(target: HTMLElement, url: string, signal: AbortSignal): void {
  const stream = new EventSource(url);
  signal.addEventListener("abort", () => stream.close());
  stream.addEventListener("heartbeat", () => expectResponseWithin(STALE_AFTER_MS));
  stream.addEventListener("message", ({ data }: MessageEvent<string>) => {
    const template = document.createElement("template");
    template.innerHTML = data;
    patchChildren(target, template.content);
    setStale(false);
    expectResponseWithin(STALE_AFTER_MS);
  });
  stream.addEventListener("end", () => {
    streamUrl = null;
    connect();
  });
  stream.addEventListener("error", () => {
    // The browser closes a stream by itself only if the console refused it, and does not expose the status.
    if (stream.readyState === EventSource.CLOSED) void logInIfExpired(url);
    stream.close();
    setStale(true);
    expectResponseWithin(RETRY_INTERVAL_MS);
  });
}

async function logInIfExpired(url: string): Promise<void> {
  const response = await fetch(url, { method: "HEAD" }).catch(() => null);
  if (response?.status === 401)
    location.assign(`/login?expired&to=${encodeURIComponent(location.pathname + location.search)}`);
}

async function pollLiveness(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const response = await fetch("/liveness", { method: "HEAD", signal }).catch(() => null);
    if (response?.ok === true) {
      setStale(false);
      expectResponseWithin(STALE_AFTER_MS);
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_INTERVAL_MS));
  }
}

// Some browsers keep a page for the Back button despite `no-store`. Its session may have ended since.
addEventListener("pageshow", ({ persisted }) => {
  if (!persisted) return;
  document.body.replaceChildren();
  location.reload();
});
document.addEventListener("visibilitychange", connect);
connect();
