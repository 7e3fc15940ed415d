import { listAllNodes, type NodeId, type Topology } from "../../topology/model.ts";
import type { AclUser } from "../../topology/users.ts";
import type { Step } from "../steps.ts";
import type { AuxServiceStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { AuxServiceChange, AuxServiceHost } from "../../runtimes/companion-host.ts";
import { SETTLE_TIMEOUT_MS } from "./plan-up.ts";
import { planAuxServiceUpdate, NODE_STOP_TIMEOUT_MS, createStopStep } from "./plan-down.ts";

/** All nodes before any Sentinel: who goes to others with a new password must find it known there. */
const listNodeIds = (topology: Topology): NodeId[] => listAllNodes(topology).map(({ id }) => id);

/** From then on both passwords are valid everywhere. */
export function planAcceptNewPasswords(topology: Topology, users: readonly AclUser[]): Step[] {
  return listNodeIds(topology).flatMap((node): Step[] => [
    { do: "accept-passwords", node, users: [...users] },
    ...planMarkConfigApplied(topology, node),
  ]);
}

/**
 * Every part that is Vedette's own goes over to the new passwords: nodes (as replicas), Sentinels, what the start script asks with,
 * exporters, the steward.
 */
export function planUseNewPasswords(
  topology: Topology,
  users: readonly AclUser[],
  consumers: SecretConsumers,
): Step[] {
  return [
    ...listNodeIds(topology).flatMap((node): Step[] => [
      { do: "use-passwords", node },
      // Said again: for a node that restarted from an older configuration, and for `requirepass`, which knows one only.
      { do: "accept-passwords", node, users: [...users] },
      ...planMarkConfigApplied(topology, node),
    ]),
    // The credentials that the start script asks with.
    ...topology.redis.nodes.map(({ id }): Step => ({ do: "prepare", node: id, first: null })),
    // Redis takes one whole second from another for the age of a connection (catClientInfoString), which may be a second off
    // either way: those made from now on are plainly younger than the change.
    { do: "rest", ms: 2_000 },
    ...planSecretConsumerRestart(consumers),
  ];
}

export function planRetireOldPasswords(topology: Topology, users: readonly AclUser[]): Step[] {
  return listNodeIds(topology).map((node): Step => ({ do: "retire-passwords", node, users: [...users] }));
}

/**
 * With one password for all a Sentinel keeps the `requirepass` that it was started with (it has no CONFIG), which its next
 * start would let in again: its configuration is brought up to date by a restart, at the end.
 */
function planMarkConfigApplied({ security, sentinel }: Topology, node: NodeId): Step[] {
  const needsRestart = security.auth === "password" && sentinel.nodes.some(({ id }) => id === node);
  return needsRestart ? [] : [{ do: "settle-configuration", node }];
}

/**
 * The steps for the old passwords still in the files, and for a steward that would write them into a node's configuration again. Users are set
 * once more before that is called settled: somebody may have written another password into the application's file meanwhile.
 */
export function planRotationCleanup(topology: Topology, hasSupervisor: boolean): Step[] {
  const { redis, sentinel, security } = topology;
  const createSettleStep = (id: NodeId): Step => ({ do: "settle-configuration", node: id });
  const nodeSteps =
    security.auth === "acl"
      ? listNodeIds(topology).flatMap((id): Step[] => [
          { do: "set-users", nodes: [id] },
          createSettleStep(id),
        ])
      : [
          ...redis.nodes.map(({ id }) => createSettleStep(id)),
          ...sentinel.nodes.flatMap(({ id }) => planSentinelRestart(id, topology)),
        ];
  return [...nodeSteps, ...planSecretConsumerRestart({ auxServices: [], supervisor: hasSupervisor })];
}

/** The running processes that read secrets at their start only. */
export interface SecretConsumers {
  /** Exporters, the proxy and the console. */
  auxServices: readonly AuxServiceChange[];
  supervisor: boolean;
}

/**
 * New certificates without an outage: data nodes read them while they run; Sentinels, which have no CONFIG, are restarted
 * one after the other, so that a majority is always there; then those that only watch.
 */
export function planCertificateRenewal(
  topology: Topology,
  snapshot: Snapshot,
  consumers: SecretConsumers,
): Step[] {
  const running = new Set(snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node));
  const sentinels = snapshot.sentinels.filter(({ up }) => up).map(({ node }) => node);
  return [
    { do: "renew-certificates" },
    ...[...running].map((node): Step => ({ do: "read-certificate", node })),
    ...sentinels.flatMap((node) => planSentinelRestart(node, topology)),
    ...planSecretConsumerRestart(consumers),
  ];
}

/** Companions that run and go to nodes: with what, they read at their start. Prometheus and Alertmanager read theirs for each connection. */
export function listSecretConsumers(
  auxServices: readonly AuxServiceStatus[],
  renewal: AuxServiceHost["getRenewalAction"],
): AuxServiceChange[] {
  return auxServices
    .filter(({ kind, pid }) => pid !== null && ["exporter", "proxy", "console"].includes(kind))
    .map(({ node, kind }) => ({ id: node, how: renewal(kind) }));
}

/** Those that take no part in the cluster, started anew with the secrets that there are now. */
export function planSecretConsumerRestart({ auxServices, supervisor }: SecretConsumers): Step[] {
  return [
    ...(auxServices.length > 0 ? [{ do: "prepare-companions" } as const] : []),
    ...auxServices.flatMap(planAuxServiceUpdate),
    ...(supervisor
      ? ([{ do: "stop-steward", deadlineMs: NODE_STOP_TIMEOUT_MS }, { do: "start-steward" }] as const)
      : []),
  ];
}

/** A Sentinel. It is wanted all the while: should we be killed in between, the steward starts it. */
function planSentinelRestart(node: NodeId, { sentinel }: Topology): Step[] {
  const hasPeers = sentinel.nodes.length > 1;
  return [
    createStopStep(node),
    { do: "prepare", node, first: null },
    { do: "start", node, force: false },
    { do: "await", condition: hasPeers ? "settled" : "sentinels-answer", patienceMs: SETTLE_TIMEOUT_MS },
    { do: "set-periods" },
  ];
}
