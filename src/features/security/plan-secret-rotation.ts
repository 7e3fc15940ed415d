import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import type { AclUser } from "../../config/acl-users.ts";
import type { Step } from "../../engine/steps.ts";
import type { AuxServiceStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { PendingAuxServiceChange, AuxServiceHost } from "../../runtimes/interface/aux-service-host.ts";
import {
  planAuxServiceUpdate,
  NODE_STOP_TIMEOUT_MS,
  createStopStep,
  SETTLE_TIMEOUT_MS,
} from "../../engine/common-steps.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

/**
 * Lists all data nodes before any Sentinel, so that a server accepts a new password before its clients start
 * to use it.
 */
const listNodeIds = (topology: Topology): NodeId[] => listAllNodes(topology).map(({ id }) => id);

/**
 * Plans the first phase of a password rotation, after which every server accepts both the old and the new
 * passwords.
 */
export function planAcceptNewPasswords(topology: Topology, users: readonly AclUser[]): Step[] {
  return listNodeIds(topology).flatMap((node): Step[] => [
    { do: "accept-passwords", node, users: [...users] },
    { do: "mark-passwords-applied", node },
  ]);
}

/**
 * Plans the second phase of a password rotation, which switches all of Vedette's components to the new
 * passwords: replicas, Sentinels, the start script, exporters and the supervisor.
 */
export function planUseNewPasswords(
  topology: Topology,
  users: readonly AclUser[],
  consumers: SecretConsumers,
): Step[] {
  return [
    ...listNodeIds(topology).flatMap((node): Step[] => [
      { do: "use-passwords", node },
      // Repeat this step for a node that restarted with an older configuration, and for `requirepass`, which
      // holds only one password.
      { do: "accept-passwords", node, users: [...users] },
      { do: "mark-passwords-applied", node },
    ]),
    ...topology.redis.nodes.map(({ id }): Step => ({ do: "update-start-credentials", node: id })),
    // Wait so that new connections are clearly younger than the change. Redis computes a connection's age
    // from whole seconds (catClientInfoString), so it can be off by one second either way.
    { do: "sleep", ms: 2_000 },
    ...planSecretConsumerRestart(topology, consumers),
  ];
}

/** Plans the phase of a password rotation that disables the old passwords on every node and Sentinel. */
export function planRetireOldPasswords(topology: Topology, users: readonly AclUser[]): Step[] {
  return listNodeIds(topology).map((node): Step => ({ do: "retire-passwords", node, users: [...users] }));
}

/** Plans closing the application's connections to every node and Sentinel. Use it only with `auth: acl`. */
export function planEndApplicationSessions(topology: Topology): Step[] {
  return listNodeIds(topology).map((node): Step => ({ do: "end-sessions", node, users: ["application"] }));
}

/**
 * Plans closing the connections of users with which Vedette's own components authenticate. It pauses between the servers:
 * a master whose isolation fence lost all its probes at once could stop accepting writes.
 */
export function planEndInternalSessions(topology: Topology, users: readonly AclUser[]): Step[] {
  if (users.length === 0) return [];
  return listNodeIds(topology).flatMap((node): Step[] => [
    { do: "end-sessions", node, users: [...users] },
    { do: "sleep", ms: 1_000 },
  ]);
}

/**
 * Plans the final phase of a password rotation: removes the old passwords from the files, and restarts the
 * supervisor, which would otherwise write them back into a node's configuration.
 *
 * Users are set once more first, because the application's password file may have been changed in the
 * meantime. With `auth: password`, the Sentinels restart, because they have no `CONFIG` command to change `requirepass`.
 */
export function planPasswordRotationCleanup(topology: Topology, hasSupervisor: boolean): Step[] {
  const { redis, sentinel, security } = topology;
  const createSettleStep = (id: NodeId): Step => ({ do: "mark-passwords-applied", node: id });
  const nodeSteps: Step[] =
    security.auth === "acl"
      ? [{ do: "set-users", nodes: listNodeIds(topology) }, ...listNodeIds(topology).map(createSettleStep)]
      : [
          ...redis.nodes.map(({ id }) => createSettleStep(id)),
          ...sentinel.nodes.flatMap(({ id }) => planSentinelRestart(id, topology)),
        ];
  return [
    ...nodeSteps,
    ...planSecretConsumerRestart(topology, { auxServices: [], supervisor: hasSupervisor }),
  ];
}

/** The running processes that read secrets only at startup. */
export interface SecretConsumers {
  /** Exporters, the proxy and the console. */
  auxServices: readonly PendingAuxServiceChange[];
  supervisor: boolean;
}

/**
 * Plans a certificate renewal without downtime. Data nodes reload their certificates online. Sentinels have
 * no `CONFIG` command and restart one at a time, so that a majority stays available. Auxiliary services and
 * the supervisor come last.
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
    ...[...running].map((node): Step => ({ do: "reload-certificate", node })),
    ...sentinels.flatMap((node) => planSentinelRestart(node, topology)),
    ...planSecretConsumerRestart(topology, consumers),
  ];
}

/**
 * Lists the running auxiliary services that read their node credentials at startup, and how each picks up new
 * ones. Prometheus and Alertmanager are excluded, because they read theirs for each connection.
 */
export function listSecretConsumers(
  auxServices: readonly AuxServiceStatus[],
  renewal: AuxServiceHost["getRenewalAction"],
): PendingAuxServiceChange[] {
  return auxServices
    .filter(({ kind, pid }) => pid !== null && ["exporter", "proxy", "console"].includes(kind))
    .map(({ node, kind }) => ({ id: node, action: renewal(kind) }));
}

/**
 * Plans reloading or restarting the auxiliary services and the supervisor, so that they use the current
 * secrets.
 */
export function planSecretConsumerRestart(
  topology: Topology,
  { auxServices, supervisor }: SecretConsumers,
): Step[] {
  return [
    ...(auxServices.length > 0 ? [{ do: "prepare-aux-services" } as const] : []),
    ...auxServices.flatMap(planAuxServiceUpdate),
    ...planSupervisorRestart(topology, supervisor),
  ];
}

function planSupervisorRestart({ runtime }: Topology, isRunning: boolean): Step[] {
  // Each agent completes this step by itself, so no supervisor stays stopped if the command is killed.
  if (RUNTIME_TRAITS[runtime].hasHostAgents) return [{ do: "restart-outdated-supervisors" }];
  return isRunning
    ? [{ do: "stop-supervisor", timeoutMs: NODE_STOP_TIMEOUT_MS }, { do: "start-supervisor" }]
    : [];
}

/**
 * Plans the restart of a Sentinel. Its desired state stays "up", so the supervisor starts it if this process
 * is killed midway.
 */
export function planSentinelRestart(node: NodeId, { sentinel }: Topology): Step[] {
  const hasPeers = sentinel.nodes.length > 1;
  return [
    createStopStep(node),
    { do: "prepare", node, initialMaster: null },
    { do: "start", node, force: false },
    {
      do: "await",
      condition: hasPeers ? "settled" : "sentinels-reachable",
      stallTimeoutMs: SETTLE_TIMEOUT_MS,
    },
    { do: "set-periods" },
  ];
}
