import type { Address } from "../cluster/snapshot.ts";
import type { StandbyMarker, StandbyRecord } from "../cluster/standby/standby-status.ts";
import type { FailoverPauseRecord } from "../state/state-records.ts";
import type { InitialMaster, StopMode } from "../runtimes/interface/node-host.ts";
import type { OwnedResource, DesiredNodeState } from "../runtimes/runtime.ts";
import type { FileToInstall } from "../runtimes/interface/node-data.ts";
import type { NodeId } from "../config/topology.ts";
import type { AclUser } from "../config/acl-users.ts";
import { formatDuration } from "../base/units.ts";

/** A cluster condition that an `await` step waits for. */
export type AwaitCondition =
  /** Every Sentinel replies. */
  | "sentinels-reachable"
  /**
   * One master accepts writes, every replica is connected and promotable, and every Sentinel knows all nodes
   * and agrees on the master.
   */
  | "settled"
  /**
   * Like `settled`, except that a Sentinel may lack a quorum: until it is reset, it still counts removed
   * Sentinels.
   */
  | "rediscovered";

/**
 * One change to the cluster, described as data. Steps are planned by pure functions, displayed, journaled,
 * and executed by a single runner.
 *
 * `timeoutMs` is a fixed timeout, for work whose duration does not depend on the data size. `stallTimeoutMs`
 * limits the time without progress, for work that takes longer with more data.
 */
export type Step =
  | { do: "bind-state-dir" }
  | { do: "prepare"; node: NodeId; initialMaster: InitialMaster | null }
  | { do: "set-desired-state"; nodes: NodeId[]; up: DesiredNodeState }
  | { do: "reset-role"; node: NodeId }
  | { do: "start"; node: NodeId; force: boolean }
  | { do: "await-started"; node: NodeId }
  | { do: "stop"; node: NodeId; mode: StopMode; timeoutMs: number }
  /** `isMasterStopped` says that the node will have no master to resume from, because the plan stops that too. */
  | { do: "persist-data"; node: NodeId; isMasterStopped?: true }
  | { do: "archive-writes" }
  | { do: "archive-last-writes" }
  | { do: "restore-save-points"; node: NodeId }
  | { do: "reconfigure"; nodes: NodeId[] }
  | { do: "set-config"; node: NodeId; settings: [name: string, value: string][] }
  | { do: "set-sentinel"; node: NodeId; option: string; value: string }
  /** An optional start waits only briefly, and leaves it to `await-supervisor` to report a failure. */
  | { do: "start-supervisor"; isOptional?: true }
  | { do: "await-supervisor" }
  | { do: "restart-outdated-supervisors" }
  | { do: "stop-supervisor"; timeoutMs: number }
  | { do: "prepare-aux-services" }
  | { do: "start-aux-service"; node: NodeId }
  | { do: "reload-aux-service"; node: NodeId }
  | { do: "await-proxy"; node: NodeId }
  | { do: "drain-proxy" }
  | { do: "await-aux-services"; timeoutMs: number }
  | { do: "shorten-info-period" }
  | { do: "set-periods" }
  | { do: "set-down-after" }
  | { do: "record-pause"; record: FailoverPauseRecord }
  | { do: "start-pause-timer" }
  | { do: "raise-down-after"; ms: number }
  | { do: "expire-pause" }
  | { do: "end-pause" }
  | { do: "reset-sentinel"; node: NodeId }
  | { do: "sleep"; ms: number }
  | { do: "set-aside"; node: NodeId; stamp: number }
  | { do: "link-aside"; node: NodeId; stamp: number }
  | { do: "restore-aside"; node: NodeId; stamp: number }
  | { do: "delete-data"; node: NodeId }
  | { do: "install-data"; node: NodeId; files: FileToInstall[] }
  | { do: "set-initial-master"; node: NodeId; initialMaster: InitialMaster }
  | { do: "mark-standby"; nodes: NodeId[]; marker: StandbyMarker }
  | { do: "record-standby"; record: StandbyRecord }
  | { do: "reset-archive" }
  /** `replicas` continue the history of the new master `node`. */
  | { do: "detach-standby"; node: NodeId; replicas: NodeId[] }
  /** `replicas` have other data than the new master `node`. */
  | { do: "resync-standby"; node: NodeId; replicas: NodeId[] }
  | { do: "await-synced"; node: NodeId; stallTimeoutMs: number }
  /** A null `stamp` deletes all data that was ever set aside. */
  | { do: "delete-aside"; node: NodeId; stamp: number | null }
  | { do: "renew-certificates" }
  | { do: "set-adopted-ca"; isTrusted: boolean }
  | { do: "reload-certificate"; node: NodeId }
  | { do: "accept-passwords"; node: NodeId; users: AclUser[] }
  | { do: "use-passwords"; node: NodeId }
  | { do: "set-users"; nodes: NodeId[] }
  | { do: "retire-passwords"; node: NodeId; users: AclUser[] }
  | { do: "end-sessions"; node: NodeId; users: AclUser[] }
  | { do: "mark-passwords-applied"; node: NodeId }
  | { do: "update-start-credentials"; node: NodeId }
  | { do: "force-promotion"; node: NodeId }
  | { do: "set-replicaof"; node: NodeId; master: Address | null }
  | { do: "prefer-replica"; node: NodeId }
  /**
   * `from` is a node name, or `HOST:PORT` of an external master. Redis ends the write pause by itself after
   * `pauseMs`.
   */
  | { do: "move-master"; from: NodeId; to: NodeId; pauseMs: number }
  | { do: "restore-settings" }
  /** The condition does not apply to the nodes in `except`. */
  | { do: "await"; condition: AwaitCondition; stallTimeoutMs: number; except?: NodeId[] }
  | { do: "delete"; resource: OwnedResource }
  | { do: "flush"; node: NodeId; databases: string[] };

export type StepKind = Step["do"];
export type StepOf<K extends StepKind> = Extract<Step, { do: K }>;

/**
 * Returns true if a step only waits, so that the supervisor may run repairs in the meantime. Waiting for the
 * Sentinels does not count: the data nodes are not started yet at that point, and the supervisor must not
 * start them.
 */
export function isWaitOnlyStep(step: Step): boolean {
  if (step.do === "await") return step.condition !== "sentinels-reachable";
  return ["sleep", "await-started", "await-synced", "await-aux-services", "await-proxy"].includes(step.do);
}

/** Formats a cluster resource for display: a path as it is, anything else as its kind and name. */
export function formatResourceName({ kind, name }: OwnedResource): string {
  if (kind === "logs") return `the cluster's log files in ${name}`;
  return kind === "path" ? name : `${kind} ${name}`;
}

/**
 * Step kinds that only update Vedette's own state. They are not shown, because they do not affect the user's
 * decision.
 */
const HIDDEN_STEP_KINDS: readonly StepKind[] = ["bind-state-dir", "set-desired-state", "record-standby"];

/** Describes the steps of a plan for a user who reviews it. */
export function describeVisibleSteps(steps: readonly Step[]): string[] {
  return steps.filter((step) => !HIDDEN_STEP_KINDS.includes(step.do)).map(describeStep);
}

/** Describes a step in one sentence, for `--dry-run`, progress output and the journal. */
export function describeStep(step: Step): string {
  switch (step.do) {
    case "bind-state-dir":
      return "assign the state directory to this cluster";
    case "prepare":
      return step.initialMaster === null
        ? `update the configuration of ${step.node}`
        : `create the configuration of ${step.node} (master ${step.initialMaster.master.host}:${step.initialMaster.master.port})`;
    case "set-desired-state":
      return `set the desired state of ${step.nodes.join(", ")} to ${step.up === true ? "running" : step.up === false ? "stopped" : "stopped until this operation ends"}`;
    case "reset-role":
      return `discard the role and config epoch that ${step.node} recorded at its last start`;
    case "start":
      return step.force ? `start ${step.node} as master, overriding the Sentinels` : `start ${step.node}`;
    case "await-started":
      return `check that ${step.node} has started`;
    case "stop":
      return step.mode === "kill" ? `kill ${step.node}` : `stop ${step.node}`;
    case "persist-data":
      return `persist all data of ${step.node} to disk`;
    case "archive-writes":
      return "archive the latest writes while clients can still write";
    case "archive-last-writes":
      return "reject writes on every data node, archive the last writes, and mark the archive as final";
    case "restore-save-points":
      return `restore the save points of ${step.node}, if an interrupted shutdown has removed them`;
    case "reconfigure":
      return `apply the changed configuration to ${step.nodes.join(", ")} without a restart`;
    case "set-config":
      return `set ${step.settings.map(([name, value]) => `${name} ${value === "" ? '""' : value}`).join(", ")} on ${step.node}`;
    case "set-sentinel":
      return `set ${step.option} ${step.value} on ${step.node}`;
    case "start-supervisor":
      return "start the supervisor";
    case "await-supervisor":
      return "wait until the supervisor is running";
    case "restart-outdated-supervisors":
      return "restart the supervisors that have outdated secrets";
    case "stop-supervisor":
      return "stop the supervisor";
    case "prepare-aux-services":
      return "update the configuration of monitoring, proxy and console, where enabled";
    case "start-aux-service":
      return `start ${step.node}`;
    case "await-proxy":
      return `wait until ${step.node} routes to the master`;
    case "drain-proxy":
      return "drain the proxy: stop accepting new connections and keep the existing ones for a few seconds";
    case "reload-aux-service":
      return `reload the configuration of ${step.node}`;
    case "await-aux-services":
      return "wait until monitoring, proxy and console respond, where enabled";
    case "shorten-info-period":
      return "temporarily shorten the Sentinels' INFO polling interval";
    case "set-periods":
      return "restore the Sentinels' configured polling intervals";
    case "set-down-after":
      return "apply the effective down-after-milliseconds to every Sentinel";
    case "record-pause":
      return `record a failover pause of ${formatDuration(step.record.until - step.record.since)} by ${step.record.by}`;
    case "start-pause-timer":
      return "start the timer that ends the failover pause";
    case "raise-down-after":
      return `raise down-after-milliseconds to ${formatDuration(step.ms)} on every Sentinel`;
    case "expire-pause":
      return "mark the failover pause as expired";
    case "end-pause":
      return "restore down-after-milliseconds from vedette.yaml on every Sentinel";
    case "reset-sentinel":
      return `reset ${step.node} (SENTINEL RESET) so that it rediscovers the running replicas and Sentinels`;
    case "sleep":
      return `wait ${formatDuration(step.ms)}`;
    case "set-aside":
      return `move the current data of ${step.node} aside`;
    case "link-aside":
      return `keep a copy of the current data of ${step.node} before it resyncs from another node`;
    case "restore-aside":
      return `restore the previous data of ${step.node}, replacing its current data`;
    case "delete-data":
      return `delete the current data of ${step.node}`;
    case "install-data":
      return `install the data on ${step.node}`;
    case "set-initial-master":
      return `configure ${step.node} to start with master ${step.initialMaster.master.host}:${step.initialMaster.master.port} at config epoch ${step.initialMaster.epoch}`;
    case "mark-standby":
      return `configure ${step.nodes.join(", ")} to start as ${step.marker.state === "following" ? "a standby" : "an ordinary cluster"}`;
    case "record-standby":
      return `record the standby of ${step.record.source} as ${step.record.phase}`;
    case "reset-archive":
      return "end the cluster's own archive, which stays in the backup store";
    case "detach-standby":
      return `make ${step.node} the master, with the other nodes as its replicas`;
    case "resync-standby":
      return `replace the data of ${step.replicas.join(", ")} with that of ${step.node}, and keep it as safety copies`;
    case "await-synced":
      return `wait until ${step.node} is in sync with its master and eligible for promotion`;
    case "delete-aside":
      return `delete the previous data of ${step.node}`;
    case "renew-certificates":
      return "generate new certificates for every node, Sentinel and client, or check the supplied one";
    case "set-adopted-ca":
      return `${step.isTrusted ? "add the old servers' CA to" : "remove the old servers' CA from"} the CAs that the cluster trusts`;
    case "reload-certificate":
      return `reload the certificate of ${step.node} without a restart`;
    case "accept-passwords":
      return `configure ${step.node} to accept both the old and the new password of ${step.users.join(", ")}`;
    case "use-passwords":
      return `configure ${step.node} to authenticate to other nodes with the current passwords`;
    case "set-users":
      return `apply the ACL users and passwords from vedette.yaml to ${step.nodes.join(", ")}`;
    case "retire-passwords":
      return `revoke the old password of ${step.users.join(", ")} on ${step.node}`;
    case "end-sessions":
      return `close the connections of ${step.users.join(", ")} to ${step.node}`;
    case "mark-passwords-applied":
      return `record that ${step.node} is running with the current passwords`;
    case "update-start-credentials":
      return `update the credentials that the start script of ${step.node} uses`;
    case "force-promotion":
      return `request a Sentinel failover to ${step.node}`;
    case "set-replicaof":
      return step.master === null
        ? `stop replication on ${step.node} (REPLICAOF NO ONE)`
        : `configure ${step.node} to replicate from ${step.master.host}:${step.master.port}`;
    case "prefer-replica":
      return `temporarily change replica-priority so that the Sentinels prefer ${step.node}`;
    case "move-master":
      return `pause writes on ${step.from} for up to ${step.pauseMs / 1000} s, let Sentinel promote ${step.to} once it has caught up, and make ${step.from} a replica`;
    case "restore-settings":
      return "restore the node settings that the switchover changed";
    case "await":
      return step.condition !== "sentinels-reachable"
        ? "wait until every replica is in sync and all Sentinels agree"
        : "wait until every Sentinel responds";
    case "delete":
      return `delete ${formatResourceName(step.resource)}`;
    case "flush":
      return `delete all keys in ${step.databases.join(", ")} on ${step.node}`;
  }
}
