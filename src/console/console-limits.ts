import type { Context as Request, MiddlewareHandler } from "hono";
import { streamSSE, type SSEMessage, type SSEStreamingApi } from "hono/streaming";

/** The console's limits. They keep it within its 64 MB heap. */
export const CONSOLE_LIMITS = {
  connections: 256,
  /** Server-sent event streams; each open page has one. */
  streams: 64,
  /** Pages and API responses that are being computed. */
  reads: 32,
  /** Monthly reports that are being computed; each reads the logs of all nodes. */
  reports: 2,
} as const;

/** Returns middleware that responds with 503 while `max` requests are in progress behind it. */
export function limitConcurrency(max: number, resourceName: string): MiddlewareHandler {
  let running = 0;
  return async (request, next) => {
    if (running >= max) return respondAtLimit(request, max, resourceName);
    running++;
    try {
      return await next();
    } finally {
      running--;
    }
  };
}

function respondAtLimit(request: Request, max: number, resourceName: string): Response {
  const message = `the console is at its limit of ${max} concurrent ${resourceName}: try again later\n`;
  return request.text(message, 503, { "retry-after": "1" });
}

/** Pages use the heartbeats on their streams to detect a frozen console (see `browser/live.ts`). */
const HEARTBEAT_INTERVAL_MS = 1_000;

/** Serves a limited number of server-sent event streams. */
export class SseStreamServer {
  private openCount = 0;

  /** @param isAuthorized checked before each message, so that a stream does not outlive its session */
  constructor(private readonly isAuthorized: (request: Request) => boolean) {}

  /**
   * Sends the messages of `produce`, taking the next one only after the client has accepted the previous one.
   * The signal aborts when the client disconnects. An error closes the stream, and the browser reconnects.
   */
  serve(request: Request, produce: (signal: AbortSignal) => AsyncIterable<SSEMessage>): Response {
    if (request.req.method === "HEAD")
      return request.body(null, 200, { "content-type": "text/event-stream" });
    if (this.openCount >= CONSOLE_LIMITS.streams)
      return respondAtLimit(request, CONSOLE_LIMITS.streams, "streams");
    this.openCount++;
    request.header("x-accel-buffering", "no"); // keeps nginx from buffering the stream
    return streamSSE(request, async (stream) => {
      const disconnected = new AbortController();
      stream.onAbort(() => disconnected.abort());
      if (request.req.path.startsWith("/live/"))
        this.sendHeartbeats(request, stream).catch(() => stream.abort());
      try {
        for await (const message of produce(disconnected.signal)) {
          if (!this.isAuthorized(request)) break;
          await stream.writeSSE(message);
        }
      } catch {
        // Hono would print the stack trace to the log, once for every reconnect.
      } finally {
        this.openCount--;
      }
    });
  }

  /** Sends heartbeats until the stream ends, and ends it when its session does. */
  private async sendHeartbeats(request: Request, stream: SSEStreamingApi): Promise<void> {
    for (;;) {
      await stream.sleep(HEARTBEAT_INTERVAL_MS);
      if (stream.closed || stream.aborted) return;
      if (!this.isAuthorized(request)) return stream.abort();
      await stream.writeSSE({ event: "heartbeat", data: "" });
    }
  }
}
