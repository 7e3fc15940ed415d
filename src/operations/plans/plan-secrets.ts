import { allNodes, type NodeId, type Topology } from "../../topology/model.ts";
import type { User } from "../../topology/users.ts";
import type { Step } from "../steps.ts";
import type { CompanionSeen, Snapshot } from "../../cluster/snapshot.ts";
import type { CompanionChange, CompanionHost } from "../../runtimes/companion-host.ts";
import { SETTLE_DEADLINE_MS } from "./plan-up.ts";
import { afterChange, STOP_DEADLINE_MS, stopStep } from "./plan-down.ts";

/** All nodes before any Sentinel: who goes to others with a new password must find it known there. */
const all = (topology: Topology): NodeId[] => allNodes(topology).map(({ id }) => id);

/** From then on both passwords are valid everywhere. */
export function planAccept(topology: Topology, users: readonly User[]): Step[] {
  return all(topology).flatMap((node): Step[] => [
    { do: "accept-passwords", node, users: [...users] },
    ...settle(topology, node),
  ]);
}

/**
 * Every part that is Vedette's own goes over to the new passwords: nodes (as replicas), Sentinels, what the start script asks with,
 * exporters, the steward.
 */
export function planUse(topology: Topology, users: readonly User[], readers: Readers): Step[] {
  return [
    ...all(topology).flatMap((node): Step[] => [
      { do: "use-passwords", node },
      // Said again: for a node that restarted from an older configuration, and for `requirepass`, which knows one only.
      { do: "accept-passwords", node, users: [...users] },
      ...settle(topology, node),
    ]),
    // The credentials that the start script asks with.
    ...topology.redis.nodes.map(({ id }): Step => ({ do: "prepare", node: id, first: null })),
    // Redis takes one whole second from another for the age of a connection (catClientInfoString), which may be a second off
    // either way: those made from now on are plainly younger than the change.
    { do: "rest", ms: 2_000 },
    ...restartSecretReaders(readers),
  ];
}

export function planRetire(topology: Topology, users: readonly User[]): Step[] {
  return all(topology).map((node): Step => ({ do: "retire-passwords", node, users: [...users] }));
}

/**
 * With one password for all a Sentinel keeps the `requirepass` that it was started with (it has no CONFIG), which its next
 * start would let in again: its configuration is brought up to date by a restart, at the end.
 */
function settle({ security, sentinel }: Topology, node: NodeId): Step[] {
  const keepsOld = security.auth === "password" && sentinel.nodes.some(({ id }) => id === node);
  return keepsOld ? [] : [{ do: "settle-configuration", node }];
}

/**
 * The steps for the old passwords still in the files, and for a steward that would write them into a node's configuration again. Users are set
 * once more before that is called settled: somebody may have written another password into the application's file meanwhile.
 */
export function planSettle(topology: Topology, steward: boolean): Step[] {
  const { redis, sentinel, security } = topology;
  const settled = (id: NodeId): Step => ({ do: "settle-configuration", node: id });
  const nodes =
    security.auth === "acl"
      ? all(topology).flatMap((id): Step[] => [{ do: "set-users", nodes: [id] }, settled(id)])
      : [
          ...redis.nodes.map(({ id }) => settled(id)),
          ...sentinel.nodes.flatMap(({ id }) => restartSentinel(id, topology)),
        ];
  return [...nodes, ...restartSecretReaders({ companions: [], steward })];
}

/** The running processes that read secrets at their start only. */
export interface Readers {
  /** Exporters, the proxy and the console. */
  companions: readonly CompanionChange[];
  steward: boolean;
}

/**
 * New certificates without an outage: data nodes read them while they run; Sentinels, which have no CONFIG, are restarted
 * one after the other, so that a majority is always there; then those that only watch.
 */
export function planRenew(topology: Topology, snapshot: Snapshot, readers: Readers): Step[] {
  const running = new Set(snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node));
  const sentinels = snapshot.sentinels.filter(({ up }) => up).map(({ node }) => node);
  return [
    { do: "renew-certificates" },
    ...[...running].map((node): Step => ({ do: "read-certificate", node })),
    ...sentinels.flatMap((node) => restartSentinel(node, topology)),
    ...restartSecretReaders(readers),
  ];
}

/** Companions that run and go to nodes: with what, they read at their start. Prometheus and Alertmanager read theirs for each connection. */
export function secretReaders(
  companions: readonly CompanionSeen[],
  renewal: CompanionHost["renewal"],
): CompanionChange[] {
  return companions
    .filter(({ kind, pid }) => pid !== null && ["exporter", "proxy", "console"].includes(kind))
    .map(({ node, kind }) => ({ id: node, how: renewal(kind) }));
}

/** Those that take no part in the cluster, started anew with the secrets that there are now. */
export function restartSecretReaders({ companions, steward }: Readers): Step[] {
  return [
    ...(companions.length > 0 ? [{ do: "prepare-companions" } as const] : []),
    ...companions.flatMap(afterChange),
    ...(steward
      ? ([{ do: "stop-steward", deadlineMs: STOP_DEADLINE_MS }, { do: "start-steward" }] as const)
      : []),
  ];
}

/** A Sentinel. It is wanted all the while: should we be killed in between, the steward starts it. */
function restartSentinel(node: NodeId, { sentinel }: Topology): Step[] {
  const others = sentinel.nodes.length > 1;
  return [
    stopStep(node),
    { do: "prepare", node, first: null },
    { do: "start", node, force: false },
    { do: "await", condition: others ? "settled" : "sentinels-answer", patienceMs: SETTLE_DEADLINE_MS },
    { do: "set-periods" },
  ];
}
