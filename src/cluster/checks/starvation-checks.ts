import { advise } from "../../base/remedy.ts";
import { OVERLOADED_REASON } from "../availability/availability.ts";
import type { FindingCode } from "../finding-codes/finding-table.ts";
import { createFinding, type Finding } from "../finding.ts";
import { listUnreachableHosts } from "../status/host-status.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../snapshot.ts";

type ServerStatus = RedisStatus | SentinelStatus;

/** Returns the snapshot of a starved observer, in which a timeout is inconclusive. */
export function markObserverStarved(snapshot: Snapshot): Snapshot {
  const mark = <T extends ServerStatus>(status: T): T =>
    status.queryFailure === "timeout" ? { ...status, mayBeSlow: true } : status;
  const [nodes, sentinels] = [snapshot.nodes.map(mark), snapshot.sentinels.map(mark)];
  return { ...snapshot, nodes, sentinels, isObserverStarved: true };
}

/** Replaces the findings that only a starved observer's timeouts support with one `HOST_OVERLOADED`. */
export function replaceStarvedFindings(snapshot: Snapshot, findings: Finding[]): Finding[] {
  if (snapshot.isObserverStarved !== true) return findings;
  const proven = findings.filter((finding) => !isCausedByTimeouts(snapshot, finding));
  if (proven.length === findings.length) return findings;
  const overloaded = createFinding("HOST_OVERLOADED", "error", null, {
    message: `some processes did not reply in time: ${OVERLOADED_REASON}`,
    action: advise`stop other work on this host, or raise its CPU limit`,
  });
  return [overloaded, ...proven];
}

function isCausedByTimeouts(snapshot: Snapshot, { code, node }: Finding): boolean {
  const { nodes, sentinels, quorum } = snapshot;
  const isSlow = ({ mayBeSlow }: ServerStatus) => mayBeSlow === true;
  const isServerSlow = [...nodes, ...sentinels].some((each) => each.node === node && isSlow(each));
  const slowVotes = sentinels.filter(isSlow).length;
  const isQuorumSlow = slowVotes > 0 && quorum.reachable + slowVotes >= quorum.needed;
  const areHostsSlow = listUnreachableHosts(snapshot).every(
    ({ condition, servers }) => condition === "agent-down" || servers.some(isSlow),
  );
  const answers: Partial<Record<FindingCode, boolean>> = {
    ALL_UNREACHABLE: [...nodes, ...sentinels].some(isSlow),
    MASTER_DOWN: isServerSlow,
    NODE_UNREACHABLE: isServerSlow,
    SENTINEL_DOWN: isServerSlow,
    NO_QUORUM: isQuorumSlow,
    NO_MASTER: isQuorumSlow,
    SENTINELS_UNRESPONSIVE: isQuorumSlow,
    HOST_ISOLATED: areHostsSlow,
    HOST_UNREACHABLE: areHostsSlow,
    // The snapshot does not say whether an agent has timed out or refused the connection.
    AGENT_DOWN: true,
  };
  return answers[code] ?? false;
}
