import { EventEmitter, once } from "node:events";
import type { ClientRequest } from "node:http";
import { ReconnectBackoff } from "../../redis/reconnect-backoff.ts";

/**
 * The calls that supervisors repeat all the time. They only read, or update copies, so it does no harm if one runs after
 * its caller has given up.
 */
const POLLED_METHODS =
  /^(?:(?:nodes|processMonitor|records)\.\w+|auxServices\.inspect|supervisor\.getStatus|nodeRecords\.readDataIds|locks\.getLastToken)$/;

export function isPolledMethod(method: string): boolean {
  return POLLED_METHODS.test(method);
}

/**
 * Lets the polled calls to one agent finish after their timeout, so that their connections can be used again. Closing them
 * would cost an overloaded host several TLS handshakes for every observation.
 */
export class LateCalls {
  private readonly calls = new Set<ClientRequest>();
  private readonly backoff = new ReconnectBackoff();
  private readonly events = new EventEmitter().setMaxListeners(0);
  private expiry: NodeJS.Timeout | undefined;

  /** @param onExpired called when the calls are given up, because their connections may be broken */
  constructor(private readonly onExpired: () => void) {}

  /** Keeps a call that has timed out, unless the agent's host has not accepted its connection. */
  keep(call: ClientRequest): void {
    const { socket } = call;
    if (socket === null || socket.connecting || call.destroyed) return void call.destroy();
    socket.unref();
    if (this.calls.size === 0)
      this.expiry = setTimeout(() => this.expire(), this.backoff.getWaitMs(performance.now())).unref();
    this.calls.add(call);
    call.once("close", () => {
      this.calls.delete(call);
      if (this.calls.size > 0) return;
      clearTimeout(this.expiry);
      this.events.emit("end");
    });
  }

  /** Waits until no call is late. Returns false after `timeoutMs`. */
  async waitForEnd(timeoutMs: number): Promise<boolean> {
    if (this.calls.size === 0) return true;
    // `AbortSignal.timeout` would not keep the process alive, and nor do the late calls.
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), timeoutMs);
    await once(this.events, "end", { signal: timeout.signal }).catch(() => {});
    clearTimeout(timer);
    return !timeout.signal.aborted;
  }

  private expire(): void {
    this.backoff.recordReplacement(performance.now());
    for (const call of this.calls) call.destroy();
    this.onExpired();
  }
}
