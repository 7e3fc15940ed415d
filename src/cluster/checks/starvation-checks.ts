import { advise } from "../../base/remedy.ts";
import { OVERLOADED_REASON } from "../availability.ts";
import type { FindingCode } from "../finding-codes/finding-table.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { Snapshot } from "../snapshot.ts";

/** The findings that late replies alone can cause. */
const TIMEOUT_CODES: ReadonlySet<FindingCode> = new Set([
  "HOST_ISOLATED",
  "HOST_UNREACHABLE",
  "AGENT_DOWN",
  "NO_QUORUM",
  "NO_MASTER",
  "MASTER_DOWN",
  "NODE_UNREACHABLE",
  "SENTINELS_UNRESPONSIVE",
  "SENTINEL_DOWN",
  "SENTINEL_SEES_DOWN",
]);

/**
 * Replaces the findings that rest on a starved observer's timeouts with one `HOST_OVERLOADED`. Keeps those about a server
 * that has refused the connection.
 */
export function replaceStarvedFindings(snapshot: Snapshot, findings: Finding[]): Finding[] {
  const servers = [...snapshot.nodes, ...snapshot.sentinels];
  const hasTimeout =
    snapshot.unreachableHosts !== undefined || servers.some(({ queryFailure }) => queryFailure === "timeout");
  if (snapshot.isObserverStarved !== true || !hasTimeout) return findings;
  const isProven = ({ code, node }: Finding) =>
    !TIMEOUT_CODES.has(code) ||
    servers.some((each) => each.node === node && each.queryFailure === "rejected");
  const overloaded = createFinding("HOST_OVERLOADED", "error", null, {
    message: `the state of the cluster is unknown: ${OVERLOADED_REASON}`,
    action: advise`stop other work on this host, or raise its CPU limit; a restart does not help`,
  });
  return [overloaded, ...findings.filter(isProven)];
}
