import { symptom, type Case, type NodeCase, type Symptom } from "./diagnosis.ts";
import { agoOf, spanOf, within } from "./ages.ts";
import { HOUR_MS, showBytes } from "../../topology/units.ts";

/** A command that takes longer is worth a word: ms. */
const SLOW_MS = 100;
const BIG_BYTES = 10 * 2 ** 20;
/** New connections a second that no pool makes. */
const CHURN = 20;

/** The load that clients put on the nodes. */
export function judgeLoad(given: Case): Symptom[] {
  return given.nodes.flatMap((node) =>
    [slowCommands(given, node), bigKeys(node), churn(node)].filter((each) => each !== null),
  );
}

/** For a Sentinel a node that is busy for `downAfter` is a node that is down. */
function slowCommands({ topology, now }: Case, { id, examined }: NodeCase): Symptom | null {
  const slow = examined.slow.filter(({ time, ms }) => ms >= SLOW_MS && within(time, HOUR_MS, now));
  const [longest] = slow.toSorted((one, other) => other.ms - one.ms);
  if (longest === undefined) return null;
  const { downAfterMs } = topology.sentinel;
  const near = longest.ms >= downAfterMs / 2;
  const of = near ? `, and after ${spanOf(downAfterMs)} (downAfter) the Sentinels take it for dead` : "";
  return symptom("SLOW_COMMANDS", near ? "warning" : "info", id, {
    message: `${id} was blocked by ${slow.length} slow ${slow.length === 1 ? "command" : "commands"} in the last hour, the longest ${longest.command} for ${Math.round(longest.ms)} ms ${agoOf(longest.time, now)}${of}`,
    action: `vedette monitor shows them; ask for less at once (SCAN in place of KEYS, UNLINK in place of DEL); then vedette connect ${id} -- SLOWLOG RESET`,
    risk: "everybody waits meanwhile; long enough, and a healthy master is failed over",
    evidence: { slow: slow.length, longestMs: Math.round(longest.ms), command: longest.command },
  });
}

function bigKeys({ id, examined: { bigKeys: seen } }: NodeCase): Symptom | null {
  const found = seen?.found.filter(({ bytes }) => bytes >= BIG_BYTES) ?? [];
  const [biggest] = found.toSorted((one, other) => other.bytes - one.bytes);
  if (seen === null || biggest === undefined) return null;
  return symptom("BIG_KEYS", "info", id, {
    message: `of ${seen.sampled} keys that were looked at ${found.length} ${found.length === 1 ? "takes" : "take"} more than ${showBytes(BIG_BYTES)}; the biggest, ${JSON.stringify(biggest.key)} in db${biggest.database}, ${showBytes(biggest.bytes)}`,
    action: "split it over several keys; delete such a one with UNLINK",
    risk: "to delete, copy or expire it blocks the node, and replies with it fill buffers",
    evidence: { sampled: seen.sampled, big: found.length, biggestBytes: biggest.bytes },
  });
}

function churn({ id, examined: { rates } }: NodeCase): Symptom | null {
  const rate = rates?.connections ?? 0;
  if (rate < CHURN) return null;
  return symptom("CONNECTION_CHURN", "warning", id, {
    message: `clients open ${Math.round(rate)} connections a second to ${id}: they do not use a pool`,
    action: "keep connections open in the client (one, or a pool): vedette connect-info",
    risk: "each costs a round trip (with TLS a handshake of the processor) and ports; a peak exhausts them",
    evidence: { connectionsPerSecond: Math.round(rate) },
  });
}
