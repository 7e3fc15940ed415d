import prettyMs from "pretty-ms";
import { finding, type Finding, type FindingCode } from "../finding.ts";
import type {
  CompanionSeen,
  Failing,
  NodeProcess,
  Snapshot,
  Progress,
  RedisSeen,
  SentinelSeen,
} from "../snapshot.ts";
import type { View } from "../view.ts";
import { cureOfWayIn } from "./access.ts";
import { percent } from "../progress.ts";
import { isFull, NOT_YET } from "../trouble.ts";
import { because, cureOf, cureOfWaiting } from "./cure.ts";
import { nodeFull } from "./full.ts";

/** Why a node is not `up`. A master that is down or silent is MASTER_DOWN already. */
export function nodeAbsence(view: View, node: RedisSeen): Finding | null {
  const isMaster = view.master?.node === node.node;
  if (node.authError) return rejectsUs(view, node, "NODE_AUTH");
  if (isFull(node)) return nodeFull(view, node.node);
  if (node.state === "loading") return nodeLoading(node, isMaster);
  if (node.state === "up") return null;
  if (node.gaveUp) return nodeGaveUp(view, node);
  if (isMaster) return null;
  if (node.state === "waiting") return nodeWaiting(view, node);
  if (node.state === "unreachable") return nodeUnreachable(view, node);
  return notRunning(view, node, "NODE_DOWN", "it was stopped on request, or never started");
}

/** Why a Sentinel does not answer. */
export function sentinelAbsence(view: View, sentinel: SentinelSeen): Finding {
  if (sentinel.authError) return rejectsUs(view, sentinel, "SENTINEL_AUTH");
  if (isFull(sentinel)) return nodeFull(view, sentinel.node);
  if (sentinel.gaveUp) return nodeGaveUp(view, sentinel);
  if (sentinel.pid !== null) return sentinelSilent(sentinel);
  return notRunning(view, sentinel, "SENTINEL_DOWN", "it was stopped on request");
}

function rejectsUs(view: View, { node, reason }: RedisSeen | SentinelSeen, code: FindingCode): Finding {
  return finding(code, "error", node, {
    message: `${node} rejects our password${because(reason)}`,
    action: cureOfWayIn(view, node),
  });
}

function nodeLoading({ node, progress }: RedisSeen, isMaster: boolean): Finding {
  return finding("NODE_LOADING", isMaster ? "error" : "warning", node, {
    message: `${node} reads its data set${farOf(progress)} and answers nothing else yet`,
    action: "vedette status --watch",
  });
}

function farOf(progress: Progress | null): string {
  return progress === null || progress.total === null ? "" : ` (${percent(progress)})`;
}

function nodeGaveUp(view: View, seen: RedisSeen | SentinelSeen): Finding {
  const { node } = seen;
  return finding("NODE_GAVE_UP", "error", node, {
    message: keepsEnding(seen, view.snapshot),
    action: cureOf(view, seen) ?? `vedette logs ${node}, then vedette start ${node}`,
  });
}

function nodeWaiting(view: View, seen: RedisSeen): Finding {
  const { node, reason } = seen;
  return finding("NODE_WAITING", "warning", node, {
    message: `${node} waits to be started safely${because(reason)}`,
    action: cureOfWaiting(view, seen),
  });
}

function nodeUnreachable(view: View, seen: RedisSeen): Finding {
  const { node, reason, pid } = seen;
  const who = pid === null ? node : `${node} (process ${pid})`;
  const message = `${who} does not answer${because(reason)}`;
  if (reason === NOT_YET)
    return finding("NODE_UNREACHABLE", "warning", node, { message, action: "vedette status --watch" });
  const busy = reason?.includes("BUSY ") === true;
  return finding("NODE_UNREACHABLE", "error", node, {
    message,
    action: busy
      ? `vedette restart ${node}, which ends the script, or the server where the script has written`
      : (cureOf(view, seen) ?? `vedette logs ${node}, then vedette restart ${node}`),
  });
}

function sentinelSilent({ node, reason, pid }: SentinelSeen): Finding {
  return finding("SENTINEL_DOWN", "warning", node, {
    message: `${node} (process ${pid}) does not answer${because(reason)}`,
    action:
      reason === NOT_YET ? "vedette status --watch" : `vedette logs ${node}, then vedette restart ${node}`,
  });
}

/** @param unwanted why, of one that is not meant to be up */
function notRunning(
  view: View,
  seen: RedisSeen | SentinelSeen,
  code: FindingCode,
  unwanted: string,
): Finding {
  const { node, reason, wanted } = seen;
  const { snapshot } = view;
  const why = because(wanted ? reason : unwanted);
  const restarted = wanted && snapshot.steward.running && snapshot.pause === null;
  return finding(code, "warning", node, {
    message: `${node} is not running${why}${restarted ? "; the steward restarts it" : ""}`,
    action:
      cureOf(view, seen) ??
      (restarted ? `vedette logs ${node}` : wanted ? "vedette up" : `vedette start ${node}`),
  });
}

type Seen = Pick<NodeProcess, "node" | "pid" | "reason" | "failing">;
type Verdict = Pick<Finding, "code" | "severity">;

/** A node or companion that ended again and again and runs now: it may end again, so that whoever was told of it is not told yet that it is over. */
export function judgeFailing({ topology, snapshot: { nodes, sentinels, companions } }: View): Finding[] {
  const runsAgain = ({ node, pid, failing }: Seen, verdict: Verdict): Finding[] => {
    if (pid === null || !failing) return [];
    const message = `${node} runs again, and did not stay up before (${failing.why}): this is told until it has run for ${prettyMs(topology.supervise.windowMs)}`;
    return [{ node, message, action: "vedette status --watch", ...verdict }];
  };
  return [
    ...[...nodes, ...sentinels].flatMap((seen) =>
      runsAgain(seen, { code: "NODE_GAVE_UP", severity: "error" }),
    ),
    ...companions.flatMap((seen) => runsAgain(seen, ofCompanion(seen))),
  ];
}

/** Without a proxy its clients reach nothing; without any other companion nobody is harmed yet. */
export function ofCompanion({ kind }: CompanionSeen): Verdict {
  return kind === "proxy"
    ? { code: "PROXY_DOWN", severity: "error" }
    : { code: "COMPANION_DOWN", severity: "warning" };
}

/** Of one that is down and keeps ending: why, and when it is tried again. */
export function keepsEnding({ node, reason, failing }: Seen, snapshot: Snapshot): string {
  const why = failing?.why ?? reason;
  return `${node} does not stay up${why === null ? "" : `: ${why}`}; ${nextTry(failing ?? null, snapshot)}`;
}

function nextTry(failing: Failing | null, { steward, pause, observedAt }: Snapshot): string {
  if (!steward.running) return "nobody tries again, as the steward is not running";
  if (pause !== null) return "the steward tries again after the pause";
  const left = (failing?.nextTryAt ?? observedAt) - observedAt;
  return left < 1_000
    ? "the steward tries again now"
    : `the steward tries again in ${prettyMs(Math.round(left / 1_000) * 1_000)}`;
}
