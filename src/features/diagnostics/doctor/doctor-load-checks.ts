import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import { formatTimeAgo, formatCoarseDuration, isRecent } from "./relative-time.ts";
import { HOUR_MS, formatBytes } from "../../../base/units.ts";

/** Commands that take at least this long are reported (ms). */
const SLOW_COMMAND_MS = 100;
const BIG_KEY_BYTES = 10 * 2 ** 20;
/** A rate of new connections per second that indicates clients without a connection pool. */
const CHURN_CONNECTIONS_PER_SECOND = 20;

/** Checks each node for slow commands, big keys and connection churn. */
export function diagnoseClientLoad(ctx: DoctorContext): DoctorFinding[] {
  return ctx.nodes.flatMap((node) =>
    [checkSlowCommands(ctx, node), checkBigKeys(node), checkConnectionChurn(node)].filter(
      (each) => each !== null,
    ),
  );
}

/**
 * Reports the slow commands of the last hour. It is a warning from half of `downAfter`, because Sentinel
 * considers a node down that is blocked for the full period.
 */
function checkSlowCommands(
  { topology, now }: DoctorContext,
  { id, diagnostics }: DoctorNodeContext,
): DoctorFinding | null {
  const slow = diagnostics.slowLog.filter(
    ({ time, ms }) => ms >= SLOW_COMMAND_MS && isRecent(time, HOUR_MS, now),
  );
  const [longest] = slow.toSorted((one, other) => other.ms - one.ms);
  if (longest === undefined) return null;
  const { downAfterMs } = topology.sentinel;
  const isNearDownAfter = longest.ms >= downAfterMs / 2;
  const failoverHint = isNearDownAfter
    ? `, and after ${formatCoarseDuration(downAfterMs)} (downAfter) the Sentinels take it for dead`
    : "";
  return createDoctorFinding("SLOW_COMMANDS", isNearDownAfter ? "warning" : "info", id, {
    message: `${id} was blocked by ${slow.length} slow ${slow.length === 1 ? "command" : "commands"} in the last hour, the longest ${longest.command} for ${Math.round(longest.ms)} ms ${formatTimeAgo(longest.time, now)}${failoverHint}`,
    action: `vedette slowlog shows them; ask for less at once (SCAN in place of KEYS, UNLINK in place of DEL); then vedette connect ${id} -- SLOWLOG RESET`,
    risk: "everybody waits meanwhile; long enough, and a healthy master is failed over",
    evidence: { slowCommands: slow.length, longestMs: Math.round(longest.ms), command: longest.command },
  });
}

function checkBigKeys({ id, diagnostics: { bigKeys: scan } }: DoctorNodeContext): DoctorFinding | null {
  const bigKeys = scan?.found.filter(({ bytes }) => bytes >= BIG_KEY_BYTES) ?? [];
  const [biggest] = bigKeys.toSorted((one, other) => other.bytes - one.bytes);
  if (scan === null || biggest === undefined) return null;
  return createDoctorFinding("BIG_KEYS", "info", id, {
    message: `of ${scan.sampled} keys that were looked at ${bigKeys.length} ${bigKeys.length === 1 ? "takes" : "take"} more than ${formatBytes(BIG_KEY_BYTES)}; the biggest, ${JSON.stringify(biggest.key)} in db${biggest.database}, ${formatBytes(biggest.bytes)}`,
    action: "split it over several keys; delete such a one with UNLINK",
    risk: "to delete, copy or expire it blocks the node, and replies with it fill buffers",
    evidence: { sampled: scan.sampled, bigKeys: bigKeys.length, biggestBytes: biggest.bytes },
  });
}

function checkConnectionChurn({ id, diagnostics: { rates } }: DoctorNodeContext): DoctorFinding | null {
  const rate = rates?.connections ?? 0;
  if (rate < CHURN_CONNECTIONS_PER_SECOND) return null;
  return createDoctorFinding("CONNECTION_CHURN", "warning", id, {
    message: `clients open ${Math.round(rate)} connections a second to ${id}: they do not use a pool`,
    action: "keep connections open in the client (one, or a pool): vedette connect-info",
    risk: "each costs a round trip (with TLS a handshake of the processor) and ports; a peak exhausts them",
    evidence: { connectionsPerSecond: Math.round(rate) },
  });
}
