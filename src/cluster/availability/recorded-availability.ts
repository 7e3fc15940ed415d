/** A question that the supervisor answers continuously. `responsive` is asked for each data node. */
export type RecordedCheck = "writes" | "discovery" | "failover" | "responsive";

/**
 * A period throughout which the supervisor got the same answer. Times are Unix ms.
 *
 * Each period states its own end, and time that no period covers is unknown. A lost history line or a killed
 * supervisor therefore never turns into available time.
 */
export interface RecordedPeriod {
  check: RecordedCheck;
  ok: boolean;
  fromMs: number;
  toMs: number;
  /** The failing node, why it failed (a `WriteFailureCause`), and the same as a clause. Absent if not known. */
  node?: string | undefined;
  cause?: string | undefined;
  reason?: string | undefined;
}

/** The periods that are not in the history yet, as of the supervisor's write probe at `at` (Unix ms). */
export interface AvailabilityHeartbeat {
  at: number;
  periods: RecordedPeriod[];
}

/** The interval between heartbeats, in ms. If the supervisor is killed, the time since the last one is unknown. */
export const HEARTBEAT_INTERVAL_MS = 1_000;
/** A longer interval between two write probes (ms) means that the supervisor was suspended or the clock jumped. */
export const MAX_PROBE_GAP_MS = 3_000;
