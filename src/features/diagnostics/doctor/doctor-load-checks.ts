import { advise, vedette } from "../../../base/remedy.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import { formatTimeAgo, formatCoarseDuration, isRecent } from "./relative-time.ts";
import { HOUR_MS } from "../../../base/units.ts";

/** Commands that take at least this long are reported (ms). */
const SLOW_COMMAND_MS = 100;
/** A rate of new connections per second that indicates clients without a connection pool. */
const CHURN_CONNECTIONS_PER_SECOND = 20;
/**
 * The limit for the handshakes of all clients even with a longer `downAfter`, in ms. Clients that time out repeat their
 * handshake, so the server may never catch up.
 */
const MAX_RECONNECT_MS = 5_000;

/** Checks each node for slow commands, connection churn and too many TLS clients. */
export function diagnoseClientLoad(ctx: DoctorContext): DoctorFinding[] {
  return ctx.nodes.flatMap((node) =>
    [checkSlowCommands(ctx, node), checkConnectionChurn(node), checkReconnectTime(ctx, node)].filter(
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
    ? `; the Sentinels mark a node as down after ${formatCoarseDuration(downAfterMs)} (downAfter)`
    : "";
  return createDoctorFinding("SLOW_COMMANDS", isNearDownAfter ? "warning" : "info", id, {
    message: `${id} was blocked by ${slow.length} slow ${slow.length === 1 ? "command" : "commands"} in the last hour; the slowest was ${longest.command}${longest.client === undefined ? "" : ` from ${longest.client}`} (${Math.round(longest.ms)} ms, ${formatTimeAgo(longest.time, now)})${failoverHint}`,
    action: advise`run ${vedette`connect ${id} -- SLOWLOG GET 128`} to list them; use commands that do less work per call (SCAN instead of KEYS, UNLINK instead of DEL); then run ${vedette`connect ${id} -- SLOWLOG RESET`}`,
    evidence: { slowCommands: slow.length, longestMs: Math.round(longest.ms), command: longest.command },
  });
}

function checkConnectionChurn({ id, diagnostics: { rates } }: DoctorNodeContext): DoctorFinding | null {
  const rate = rates?.connections ?? 0;
  if (rate < CHURN_CONNECTIONS_PER_SECOND) return null;
  return createDoctorFinding("CONNECTION_CHURN", "warning", id, {
    message: `clients open ${Math.round(rate)} connections per second to ${id}, so they are not using a connection pool`,
    action: advise`use a persistent connection or a connection pool in the client; see ${vedette`connect-info`}`,
    evidence: { connectionsPerSecond: Math.round(rate) },
  });
}

/** Reports a master whose clients would keep its successor busy with TLS handshakes until that one is replaced too. */
function checkReconnectTime(
  { topology, snapshot }: DoctorContext,
  { id, diagnostics: { handshakeMs, metrics } }: DoctorNodeContext,
): DoctorFinding | null {
  if (handshakeMs === null || snapshot.master?.node !== id) return null;
  const clients = metrics["connected_clients"] ?? 0;
  const reconnectMs = Math.round(clients * handshakeMs);
  const limitMs = Math.min(topology.sentinel.downAfterMs, MAX_RECONNECT_MS);
  if (reconnectMs < limitMs) return null;
  return createDoctorFinding("RECONNECT_STORM", "warning", id, {
    message: `${id} has ${clients} clients, and a TLS handshake costs it ${handshakeMs.toFixed(1)} ms; after a failover, their handshakes can block the new master for ${formatCoarseDuration(reconnectMs)}, and more than ${formatCoarseDuration(limitMs)} can cause another failover`,
    action: `upgrade to Redis 7.4 or Valkey 8, or later, which keep answering during handshakes; until then, keep fewer than ${Math.floor(limitMs / handshakeMs)} connections (a busy host lowers this figure); an RSA certificate, or an OpenSSL configuration that prefers P-384 to X25519, makes each handshake several times as costly`,
    evidence: { clients, handshakeMs: Number(handshakeMs.toFixed(2)), reconnectMs, limitMs },
  });
}
