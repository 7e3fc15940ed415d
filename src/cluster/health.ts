import prettyBytes from "pretty-bytes";
import type { Topology } from "../topology/model.ts";
import { FINDINGS, isHealthy, type CheckGroup, type Finding } from "./finding.ts";
import { isGuest } from "./guest.ts";
import { pauseSentence } from "./pause.ts";
import type { RedisSeen, SentinelSeen, Snapshot } from "./snapshot.ts";
import { listed, nameAt, viewOf, type View } from "./view.ts";
import { showBytes } from "../topology/units.ts";

/** One line of `vedette health`. */
export interface HealthCheck {
  /** A stable name: `master`, `redis-slave-1`, `quorum`, … */
  check: string;
  ok: boolean;
  detail: string;
}

/**
 * The findings as a list of checks, each passed or failed.
 *
 * Some check fails exactly when a finding is above `info`. A check whose subject is not well, but only as a
 * consequence of something else that was found, fails too: no line says `ok` of what was not seen to be well.
 */
export function healthChecks(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
): HealthCheck[] {
  const bad = findings.filter((finding) => finding.severity !== "info");
  const place = ({ code, node }: Finding) =>
    FINDINGS[code].group === "node" && node === null ? "cluster" : FINDINGS[code].group;
  const whole = bad.filter((finding) => place(finding) === "cluster");
  if (whole.length > 0) return [failed("cluster", whole)];
  const view = viewOf(topology, snapshot);
  const all = subjects(view);
  // Some subjects have a line only where they are set up, and may have a finding without.
  const unlisted = [...new Set(bad.map(place))].filter((group) => all.every(({ kind }) => kind !== group));
  const more = unlisted.map((kind): Subject => ({ kind, seen: "", well: false }));
  return [...all, ...more].map(({ kind, check = kind, seen, well }) => {
    const mine = bad.filter(
      (finding) => place(finding) === kind && (kind !== "node" || finding.node === check),
    );
    if (mine.length > 0) return failed(check, mine);
    return { check, ok: well || isHealthy(findings), detail: seen };
  });
}

function failed(check: string, findings: Finding[]): HealthCheck {
  return {
    check,
    ok: false,
    detail: findings.map((finding) => `${finding.code}: ${finding.message}`).join("; "),
  };
}

interface Subject {
  kind: CheckGroup;
  /** The name of its line, where that is not its kind: a node's. */
  check?: string;
  /** Its observed state when nothing was found. */
  seen: string;
  well: boolean;
}

function subjects(view: View): Subject[] {
  const { snapshot } = view;
  return [
    masterSubject(view),
    ...snapshot.nodes.map(nodeSubject),
    ...snapshot.sentinels.map(sentinelSubject),
    agreement(view),
    quorumSubject(view),
    persistence(view),
    memory(view),
    versions(view),
    steward(view),
    ...proxy(view),
    ...monitoring(view),
    ...backups(view),
    ...pause(view),
  ];
}

function masterSubject({ topology, snapshot, master }: View): Subject {
  const seen =
    snapshot.master === null
      ? "not known"
      : `${nameAt(topology, snapshot.master)} at ${snapshot.master.host}:${snapshot.master.port}, epoch ${snapshot.epoch ?? "unknown"}`;
  const isAdopted = snapshot.master !== null && isGuest(snapshot, snapshot.master);
  const well = isAdopted || (master?.state === "up" && master.role === "master");
  return { kind: "master", seen, well };
}

function nodeSubject(node: RedisSeen): Subject {
  const common = { check: node.node, kind: "node" } as const;
  if (node.state !== "up") return { ...common, seen: node.reason ?? node.state, well: false };
  if (node.role !== "replica")
    return { ...common, seen: `answers as ${node.role ?? "neither role"}`, well: true };
  const lag = [
    node.lagBytes === null ? null : `${prettyBytes(node.lagBytes)} behind`,
    node.lagSeconds === null ? null : `heard from its master ${node.lagSeconds} s ago`,
  ].filter((part) => part !== null);
  const seen = [`replica, link ${node.link ?? "unknown"}`, ...lag].join(", ");
  return { ...common, seen, well: node.link === "up" };
}

function sentinelSubject(sentinel: SentinelSeen): Subject {
  const seen = sentinel.up ? "answers" : (sentinel.reason ?? "down");
  return { check: sentinel.node, kind: "node", seen, well: sentinel.up };
}

function agreement({ topology, snapshot, reachable }: View): Subject {
  const named = [
    ...new Set(reachable.map(({ master }) => (master === null ? "nobody" : nameAt(topology, master)))),
  ];
  const count = `${reachable.length} of ${snapshot.sentinels.length}`;
  const [only] = named;
  const agree = named.length === 1 && only !== "nobody";
  const seen = agree ? `${count} name ${only}` : `${count} answer and name ${listed(named) || "nobody"}`;
  return { kind: "sentinels", seen, well: agree && snapshot.master !== null };
}

function quorumSubject({ snapshot: { quorum } }: View): Subject {
  const seen = `${quorum.reachable} Sentinels answer, ${quorum.needed} needed`;
  return { kind: "quorum", seen, well: quorum.ok };
}

function persistence({ snapshot }: View): Subject {
  const asked = snapshot.nodes.filter((node) => node.persistence !== null);
  const seen = `no failed save or append-only write on ${asked.length} of ${snapshot.nodes.length} nodes`;
  return { kind: "persistence", seen, well: asked.length > 0 };
}

function memory({ master }: View): Subject {
  if (master === null || master.memoryBytes === null)
    return { kind: "memory", seen: "not known", well: false };
  const limit = master.maxMemoryBytes ? ` of ${showBytes(master.maxMemoryBytes)}` : ", no limit";
  return { kind: "memory", seen: `the master uses ${showBytes(master.memoryBytes)}${limit}`, well: true };
}

function versions({ snapshot }: View): Subject {
  const found = [...new Set(snapshot.nodes.flatMap(({ version }) => version ?? []))];
  const seen = found.length > 0 ? `all answer with ${listed(found)}` : "not known";
  return { kind: "versions", seen, well: found.length > 0 };
}

function steward({ snapshot }: View): Subject {
  const { running, pid } = snapshot.steward;
  return { kind: "steward", seen: `runs${pid === null ? "" : ` (process ${pid})`}`, well: running };
}

function proxy({ snapshot: { companions } }: View): Subject[] {
  const found = companions.filter(({ kind }) => kind === "proxy");
  return found.map(({ url, state }) => ({
    kind: "proxy",
    seen: `runs at ${url}`,
    well: state === "running",
  }));
}

/** A line of its own only where something is to watch the cluster. */
function monitoring({ snapshot }: View): Subject[] {
  const companions = snapshot.companions.filter(({ kind }) => kind !== "proxy");
  if (companions.length === 0) return [];
  const able = companions.filter(({ missing }) => missing === null);
  const running = able.filter(({ state }) => state === "running").length;
  const seen = `${running} of ${companions.length} run`;
  return [{ kind: "monitoring", seen, well: running === able.length }];
}

function backups({ topology, snapshot: { backup, archive, keysKept } }: View): Subject[] {
  const { schedule, drill, pointInTime } = topology.backup;
  const made = keysKept?.id ?? null;
  if (schedule === null && drill === null && !pointInTime)
    return made === null ? [] : [{ kind: "backups", seen: made, well: true }];
  const time = (at: number) => new Date(at).toISOString();
  const last = backup?.tries ? `the last one by schedule: ${time(backup.at)}` : "none was due yet";
  const until = archive?.until
    ? `the archive reaches to ${time(archive.until)}`
    : "the archive has not begun yet";
  const seen = [...(schedule === null ? [] : [last]), ...(pointInTime ? [until] : [])].join(", ");
  return [{ kind: "backups", seen, well: true }];
}

/** A line of its own only while there is something to say: a pause was asked for, so it is no failure. */
function pause({ snapshot: { pause: seen, observedAt } }: View): Subject[] {
  if (seen === null) return [];
  return [{ kind: "failover", seen: pauseSentence(seen, observedAt), well: true }];
}
