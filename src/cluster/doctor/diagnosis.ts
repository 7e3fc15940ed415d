import type { NodeId, RedisNode, Topology } from "../../topology/model.ts";
import type { Finding, FindingCode, Severity } from "../finding.ts";
import { toContainerView } from "../../topology/container-view.ts";
import type { ClusterDiagnostics, NodeDiagnostics } from "./examination.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";
import { createClusterView, type ClusterView } from "../view.ts";

/** The remedies that `doctor --fix` applies by itself: steps that lose nothing, and that can be taken back. */
export type DoctorFix =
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
  remedy: DoctorFix | null;
}

/** A diagnosis as a closer look makes it: without figures, or without a remedy, where it has none. */
export type DoctorFinding = Omit<Diagnosis, "evidence" | "remedy"> & Partial<Diagnosis>;

/** As `finding`, of what only `doctor` sees. */
export function createDoctorFinding(
  code: DoctorCode,
  severity: Severity,
  node: NodeId | null,
  details: Omit<DoctorFinding, "code" | "severity" | "node">,
): DoctorFinding {
  return { code, severity, node, ...details };
}

/** The details that a closer look adds to a finding, if anything: the end of its message, and a remedy. */
export interface FindingCause {
  cause?: string;
  remedy?: DoctorFix | null;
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
export interface DoctorContext {
  topology: Topology;
  snapshot: Snapshot;
  diagnostics: ClusterDiagnostics;
  view: ClusterView;
  /** Wall clock ms. */
  now: number;
  nodes: DoctorNodeContext[];
}

/** One data node that answered: what the topology wants of it, what was seen, and what was found on a closer look. */
export interface DoctorNodeContext {
  id: string;
  node: RedisNode;
  /** As it is started: in a container's network it listens, and is announced, in another way than the topology says. */
  launchConfig: RedisNode;
  status: RedisStatus;
  diagnostics: NodeDiagnostics;
}

export function createDoctorContext(
  topology: Topology,
  snapshot: Snapshot,
  diagnostics: ClusterDiagnostics,
): DoctorContext {
  const launchConfigs = toContainerView(topology).redis.nodes;
  const nodes = topology.redis.nodes.flatMap((node, index): DoctorNodeContext[] => {
    const status = snapshot.nodes.find((each) => each.node === node.id);
    const nodeDiagnostics = diagnostics.nodes.find((each) => each.node === node.id);
    if (status === undefined || nodeDiagnostics === undefined) return [];
    return [
      { id: node.id, node, launchConfig: launchConfigs[index] ?? node, status, diagnostics: nodeDiagnostics },
    ];
  });
  return {
    topology,
    snapshot,
    diagnostics,
    view: createClusterView(topology, snapshot),
    now: diagnostics.examinedAt,
    nodes,
  };
}

/** The node that is master, by the Sentinels and by itself. */
export function findMasterContext({ nodes, view }: DoctorContext): DoctorNodeContext | null {
  return nodes.find(({ id, status }) => id === view.master?.node && status.role === "master") ?? null;
}
