import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../../base/remedy.ts";
import { toInContainerTopology } from "../../../config/container-view.ts";
import type { Topology } from "../../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import { checkSettingDrift } from "./setting-drift.ts";
import type { SentinelDiagnostics } from "../../../cluster/status/diagnostic-data.ts";

/** Checks that the effective settings of the data nodes and Sentinels match the topology. */
export function diagnoseSettings(ctx: DoctorContext): DoctorFinding[] {
  // Operations change settings temporarily, for example to pause writes, fence a node or change how it saves.
  if (ctx.snapshot.operation !== null) return [];
  return [
    ...ctx.nodes.flatMap((node) => [checkSettingDrift(ctx, node), checkMasterPriority(ctx, node)]),
    ...ctx.diagnostics.sentinels.flatMap((sentinel) => checkSentinelSettings(ctx, sentinel)),
    checkWriteFence(ctx),
  ].filter((each) => each !== null);
}

/**
 * Reports a master with `replica-priority` 0, which was either forced to be master or changed manually.
 * `evaluateFindings` covers replicas.
 */
function checkMasterPriority(
  { view }: DoctorContext,
  { id, node, diagnostics }: DoctorNodeContext,
): DoctorFinding | null {
  if (view.master?.node !== id || diagnostics.settings["replica-priority"] !== "0") return null;
  const isDrift = node.priority > 0;
  return createDoctorFinding("MASTER_PRIORITY_ZERO", isDrift ? "warning" : "info", id, {
    message: `${id} is master with replica-priority 0${isDrift ? `, expected ${node.priority}` : ", as configured"}`,
    action: isDrift
      ? vedette`doctor --fix`
      : advise`run ${vedette`switchover`} if ${id} should not be master; otherwise set a priority for it in ${CONFIG_FILE}`,
    evidence: { priority: 0 },
    fix: isDrift
      ? { do: "set-config", node: id, settings: [["replica-priority", String(node.priority)]] }
      : null,
  });
}

function checkSentinelSettings({ topology }: DoctorContext, reported: SentinelDiagnostics): DoctorFinding[] {
  const { sentinel } = topology;
  const comparisons: [option: string, is: number | string | null, wanted: number | string][] = [
    ["quorum", reported.quorum, sentinel.quorum],
    ["failover-timeout", reported.failoverTimeoutMs, sentinel.failoverTimeoutMs],
    ["parallel-syncs", reported.parallelSyncs, sentinel.parallelSyncs],
    ...compareAnnouncedAddress(topology, reported),
  ];
  return comparisons
    .filter(([, actual, value]) => actual !== null && actual !== value)
    .map(([option, actual, value]) =>
      createDoctorFinding("SENTINEL_SETTING", "warning", reported.node, {
        message: `${reported.node} is running with ${option} ${actual === "" ? '""' : actual}, expected ${value}`,
        action: vedette`doctor --fix`,
        risk: describeSettingRisk(option),
        evidence: { [option]: actual ?? "", expected: value },
        fix: { do: "set-sentinel", node: reported.node, option, value: String(value) },
      }),
    );
}

/**
 * Returns the actual and expected `announce-ip` and `announce-port` of a Sentinel.
 *
 * The expected address is never empty. Unlike in the configuration file, an empty value set at runtime is
 * announced to peers as is (sentinelSendHello in sentinel.c). The Sentinel's own address is equivalent to
 * leaving it unset.
 */
function compareAnnouncedAddress(
  topology: Topology,
  { node: id, announced }: SentinelDiagnostics,
): [option: string, is: number | string, wanted: number | string][] {
  const node = toInContainerTopology(topology).sentinel.nodes.find((each) => each.id === id);
  if (announced === null || node === undefined) return [];
  const canBeUnset = node.announceOrigin === null;
  return [
    ["announce-ip", canBeUnset && announced.host === "" ? node.host : announced.host, node.host],
    ["announce-port", canBeUnset && announced.port === 0 ? node.port : announced.port, node.port],
  ];
}

function describeSettingRisk(option: string): string {
  if (option === "quorum")
    return "Sentinels with different quorums disagree on when a master is down, so a failover can start too early or not at all";
  return option.startsWith("announce-")
    ? "the other Sentinels try to reach this Sentinel at the wrong address and do not get its vote"
    : "a failover led by this Sentinel behaves differently from the tested configuration";
}

function checkWriteFence({ topology }: DoctorContext): DoctorFinding | null {
  const { nodes } = topology.redis;
  if (nodes.length < 2 || nodes.some(({ minReplicas }) => minReplicas.toWrite > 0)) return null;
  return createDoctorFinding("NO_WRITE_FENCE", "info", null, {
    message:
      "min-replicas-to-write is 0: an isolated master keeps accepting writes, which are lost after a failover",
    action: advise`if the data must not be lost, set ${setting("durability", "fenced")} (or confirmed) in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    risk: `acknowledged writes are lost during a network partition, ${RUNTIME_TRAITS[topology.runtime].fencesIsolatedMaster ? "for the few seconds until the master detects it" : "for as long as the partition lasts"}`,
    evidence: { "min-replicas-to-write": 0 },
  });
}
