import { toSuggestedAction } from "../../../base/remedy.ts";
import type { NodeId, RedisNode, Topology } from "../../../config/topology.ts";
import type { Finding, FindingText } from "../../../cluster/finding.ts";
import type { AnyFindingCode, DoctorFindingCode } from "../../../cluster/finding-codes/finding-table.ts";
import { toInContainerTopology } from "../../../config/container-view.ts";
import type { ClusterDiagnostics, NodeDiagnostics } from "../../../cluster/status/diagnostic-data.ts";
import type { RedisStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { createSnapshotWithTopology, type SnapshotWithTopology } from "../../../cluster/cluster-view.ts";
import type { Severity } from "../../../cluster/finding-codes/finding-definition.ts";

/** A fix that `doctor --fix` applies automatically. Every fix is reversible and loses no data. */
export type DoctorFix =
  | { do: "set-config"; node: NodeId; settings: [name: string, value: string][] }
  | { do: "use-passwords"; node: NodeId }
  | { do: "set-users"; nodes: NodeId[] }
  | { do: "set-sentinel"; node: NodeId; option: string; value: string }
  | { do: "start-supervisor" };

/**
 * A finding extended with what an on-call engineer needs: the risk, the evidence and an automatic fix if
 * there is one.
 */
export interface Diagnosis extends Finding<AnyFindingCode> {
  /** The risk of ignoring the problem. */
  risk: string;
  /** The measured values, by names that include the unit. Empty if the message contains them all. */
  evidence: Record<string, number | string>;
  fix: DoctorFix | null;
}

/** A diagnosis as a doctor check returns it. A check sets `risk` only to be more specific than the table of codes. */
export type DoctorFinding = Omit<Diagnosis, "risk" | "evidence" | "fix"> & Partial<Diagnosis>;

/** Creates a finding that only `vedette doctor` reports. */
export function createDoctorFinding(
  code: DoctorFindingCode,
  severity: Severity,
  node: NodeId | null,
  { message, action, ...details }: FindingText & Pick<DoctorFinding, "risk" | "evidence" | "fix">,
): DoctorFinding {
  return { code, severity, node, message, ...toSuggestedAction(action), ...details };
}

/**
 * The details that `vedette doctor` can add to a regular finding: text to append to its message, and a fix.
 */
export interface FindingCause {
  cause?: string;
  fix?: DoctorFix | null;
}

/** The input of all doctor checks: the topology, the snapshot and the collected diagnostics. */
export interface DoctorContext {
  topology: Topology;
  snapshot: Snapshot;
  diagnostics: ClusterDiagnostics;
  view: SnapshotWithTopology;
  /** When the diagnostics were collected (wall clock ms). */
  now: number;
  nodes: DoctorNodeContext[];
}

/** The configuration, status and collected diagnostics of one reachable data node. */
export interface DoctorNodeContext {
  id: string;
  node: RedisNode;
  /**
   * The configuration that the node is started with. In a container network, its bind and announced addresses
   * differ from those in the topology.
   */
  launchConfig: RedisNode;
  status: RedisStatus;
  diagnostics: NodeDiagnostics;
}

/** Builds the input for the doctor checks. Omits data nodes for which no diagnostics were collected. */
export function createDoctorContext(
  topology: Topology,
  snapshot: Snapshot,
  diagnostics: ClusterDiagnostics,
): DoctorContext {
  const launchConfigs = toInContainerTopology(topology).redis.nodes;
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
    view: createSnapshotWithTopology(topology, snapshot),
    now: diagnostics.collectedAt,
    nodes,
  };
}

/** Returns the node that the Sentinels report as master if it also has the master role, or null otherwise. */
export function findMasterDoctorContext({ nodes, view }: DoctorContext): DoctorNodeContext | null {
  return nodes.find(({ id, status }) => id === view.master?.node && status.role === "master") ?? null;
}
