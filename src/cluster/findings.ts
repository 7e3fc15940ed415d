import type { Topology } from "../topology/model.ts";
import { FINDING_CODES, worstFirst, type Finding, type FindingCode, type Severity } from "./finding.ts";
import { judgeAccess, judgeScripts, judgeShut, judgeOldWay } from "./judge/access.ts";
import { judgeCluster } from "./judge/advice.ts";
import { checkApplicationLoad } from "./judge/application.ts";
import { judgeBackups } from "./judge/backups.ts";
import { judgeCertificates, judgeExpired } from "./judge/certificates.ts";
import { judgeClocks, judgeTiming } from "./judge/timing.ts";
import { judgeCompanions, judgeDeliveries } from "./judge/companions.ts";
import { judgeFailing } from "./judge/absence.ts";
import {
  judgeElsewhere,
  judgeForeign,
  judgeForeignSentinels,
  judgeUnapplied,
  judgeForeignReplicas,
} from "./judge/foreign.ts";
import { judgeCrowds } from "./judge/full.ts";
import { judgeLostWrites } from "./judge/lost-writes.ts";
import { judgeMaster } from "./judge/master.ts";
import { judgeNodes } from "./judge/nodes.ts";
import { judgeRestore, judgeRotation } from "./judge/unfinished.ts";
import { judgeSentinels } from "./judge/sentinels.ts";
import type { Snapshot } from "./snapshot.ts";
import { listed, viewOf, type View } from "./view.ts";

/**
 * Judges a snapshot: everything that is not as it should be, the worst first.
 *
 * The only place where that is decided; commands, console, metrics and exit codes print what it says. A
 * finding that merely follows from another is left out: a node that is down has no link to report.
 */
export function findings(topology: Topology, snapshot: Snapshot): Finding[] {
  const view = viewOf(topology, snapshot);
  const elsewhere = judgeElsewhere(view);
  if (elsewhere !== null) return [elsewhere];
  const restore = judgeRestore(view);
  if (restore?.severity === "error") return [...judgeForeign(view), restore];
  const whole = nothingRuns(view) ?? judgeShut(view) ?? judgeExpired(view);
  if (whole !== null) return [...judgeForeign(view), whole];
  const found = [
    ...judgeForeign(view),
    ...judgeMaster(view),
    ...judgeAccess(view),
    judgeScripts(view),
    ...checkApplicationLoad(view),
    ...judgeCertificates(view),
    ...judgeNodes(view),
    ...judgeFailing(view),
    ...judgeCrowds(view),
    ...judgeForeignReplicas(view),
    ...judgeSentinels(view),
    ...judgeForeignSentinels(view),
    ...judgeClocks(view),
    ...judgeTiming(view),
    ...judgeCompanions(view),
    judgeDeliveries(view),
    ...judgeBackups(view),
    ...judgeLostWrites(view),
    restore,
    judgeRotation(view),
    judgeOldWay(view),
    judgeUnapplied(view),
    ...judgeCluster(view),
  ].filter((finding) => finding !== null);
  return onePerCause(found)
    .filter((finding) => isTold(snapshot, finding))
    .sort(worstFirst(FINDING_CODES));
}

/** Only advice can be dismissed: what hurts somebody is told whatever was said of it once. */
export function isTold(
  { dismissed }: Snapshot,
  { code, severity }: { code: string; severity: Severity },
): boolean {
  return severity !== "info" || dismissed?.[code] === undefined;
}

/** The findings that Sentinels have alike when they have them, and that one command mends for all. */
const SHARED: ReadonlySet<FindingCode> = new Set([
  "SENTINEL_MISSES_REPLICA",
  "SENTINEL_STALE_ENTRY",
  "SENTINEL_TILT",
  "SENTINEL_TIMING",
]);

/** Three Sentinels that remember the same replica are one finding, as they are one thing to do. */
function onePerCause(found: readonly Finding[]): Finding[] {
  const alike = new Map<string, [Finding, ...Finding[]]>();
  for (const [at, finding] of found.entries()) {
    const { code, node, message, action } = finding;
    const said = message.replaceAll(node ?? "", "");
    const cause = SHARED.has(code) ? JSON.stringify([code, said, action]) : `${at}`;
    const others = alike.get(cause);
    if (others === undefined) alike.set(cause, [finding]);
    else others.push(finding);
  }
  return [...alike.values()].map(([first, ...others]) => {
    const nodes = others.flatMap(({ node }) => node ?? []);
    if (nodes.length === 0) return first;
    return { ...first, node: null, message: `${first.message}; the same with ${listed(nodes)}` };
  });
}

/** Instead of one finding a node. A node that was given up is worth its own. */
function nothingRuns({ snapshot: { nodes, sentinels } }: View): Finding | null {
  const dead =
    nodes.every((node) => node.state === "down" && !node.gaveUp) &&
    sentinels.every(
      (sentinel) => !sentinel.up && !sentinel.authError && sentinel.pid === null && !sentinel.gaveUp,
    );
  if (!dead) return null;
  const wanted = [...nodes, ...sentinels].some((node) => node.wanted);
  return {
    code: wanted ? "ALL_DOWN" : "NOT_STARTED",
    severity: "error",
    node: null,
    message: wanted
      ? "nothing runs, though it was started and nobody stopped it: a reboot, or all processes were killed"
      : "nothing runs: the cluster has not been started, or was taken down",
    action: "vedette up",
  };
}
