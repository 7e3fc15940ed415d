import type { NodeId, RedisNode, Topology } from "../../topology/model.ts";
import type { Finding, FindingCode, Severity } from "../finding.ts";
import { containerView } from "../../topology/container-view.ts";
import type { Examination, NodeExamined } from "./examination.ts";
import type { RedisSeen, Snapshot } from "../snapshot.ts";
import { viewOf, type View } from "../view.ts";

/** The remedies that `doctor --fix` applies by itself: steps that lose nothing, and that can be taken back. */
export type Remedy =
  | { do: "set-config"; node: NodeId; settings: [name: string, value: string][] }
  | { do: "use-passwords"; node: NodeId }
  | { do: "set-users"; nodes: NodeId[] }
  | { do: "set-sentinel"; node: NodeId; option: string; value: string }
  | { do: "start-steward" };

/** A finding with what a person wants to know at three in the morning. */
export interface Diagnosis extends Omit<Finding, "code"> {
  code: FindingCode | DoctorCode;
  /** The risk if nothing is done. */
  risk: string;
  /** The figures behind it, by name; units are in the names. Empty where the message has them all. */
  evidence: Record<string, number | string>;
  remedy: Remedy | null;
}

/** A diagnosis as a closer look makes it: without figures, or without a remedy, where it has none. */
export type Symptom = Omit<Diagnosis, "evidence" | "remedy"> & Partial<Diagnosis>;

/** As `finding`, of what only `doctor` sees. */
export function symptom(
  code: DoctorCode,
  severity: Severity,
  node: NodeId | null,
  told: Omit<Symptom, "code" | "severity" | "node">,
): Symptom {
  return { code, severity, node, ...told };
}

/** The details that a closer look adds to a finding, if anything: the end of its message, and a remedy. */
export interface Cause {
  cause?: string;
  remedy?: Remedy | null;
}

/** The codes of the findings that only `doctor` sees, worst subjects first. As with other findings the codes are a contract. */
export const DOCTOR_CODES = [
  "PLAIN_TEXT_OPEN",
  "FILES_GONE",
  "SYNC_LOOP",
  "MASTER_LOGIN_WRONG",
  "PASSWORD_NOT_IN_FORCE",
  "USERS_DIFFER",
  "USER_UNMANAGED",
  "CONFIG_UNSAVED",
  "DISK_SPACE",
  "ADDRESS_UNREACHABLE",
  "PROXY_LEADS_NOWHERE",
  "SENTINEL_SETTING",
  "MASTER_PRIORITY_ZERO",
  "SETTING_DRIFT",
  "WRITES_AT_REPLICA",
  "BACKLOG_SMALL",
  "MEMORY_OVERCOMMITTED",
  "FRAGMENTED",
  "EVICTING",
  "CLIENTS_ENDED",
  "CONNECTION_CHURN",
  "SLOW_COMMANDS",
  "BIG_KEYS",
  "LOGINS_REFUSED",
  "DISK_SLOW",
  "CLOCK_SKEW",
  "FILE_LIMIT",
  "HEALTH_CHECK_BLIND",
  "VERSION_OUTDATED",
  "VERSION_UNVERIFIED",
  "UPGRADE_DUE",
  "SERVICE_BROKEN",
  "OUTSIDE_SERVICE",
  "BACKUP_IN_FUTURE",
  "BACKUP_UNVERIFIED",
  "BACKUP_OLD",
  "NO_BACKUP",
  "NO_WRITE_FENCE",
  "OVERCOMMIT_OFF",
  "HUGE_PAGES",
  "SOMAXCONN_LOW",
] as const;

export type DoctorCode = (typeof DOCTOR_CODES)[number];

/** All that is known when a diagnosis is made. */
export interface Case {
  topology: Topology;
  snapshot: Snapshot;
  examination: Examination;
  view: View;
  /** Wall clock ms. */
  now: number;
  nodes: NodeCase[];
}

/** One data node that answered: what the topology wants of it, what was seen, and what was found on a closer look. */
export interface NodeCase {
  id: string;
  node: RedisNode;
  /** As it is started: in a container's network it listens, and is announced, in another way than the topology says. */
  started: RedisNode;
  seen: RedisSeen;
  examined: NodeExamined;
}

export function caseOf(topology: Topology, snapshot: Snapshot, examination: Examination): Case {
  const started = containerView(topology).redis.nodes;
  const nodes = topology.redis.nodes.flatMap((node, at): NodeCase[] => {
    const seen = snapshot.nodes.find((each) => each.node === node.id);
    const found = examination.nodes.find((each) => each.node === node.id);
    if (seen === undefined || found === undefined) return [];
    return [{ id: node.id, node, started: started[at] ?? node, seen, examined: found }];
  });
  return {
    topology,
    snapshot,
    examination,
    view: viewOf(topology, snapshot),
    now: examination.examinedAt,
    nodes,
  };
}

/** The node that is master, by the Sentinels and by itself. */
export function masterOf({ nodes, view }: Case): NodeCase | null {
  return nodes.find(({ id, seen }) => id === view.master?.node && seen.role === "master") ?? null;
}
