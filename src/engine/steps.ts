import type { Address } from "../cluster/snapshot.ts";
import type { PauseRecord } from "../state/state-records.ts";
import type { LegacyAccess } from "../state/legacy-access-record.ts";
import type { InitialMaster, StopMode } from "../runtimes/node-host.ts";
import type { OwnedResource, DesiredNodeState } from "../runtimes/runtime.ts";
import type { FileToInstall } from "../runtimes/node-data.ts";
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
  | { do: "persist-data"; node: NodeId }
  | { do: "reconfigure"; nodes: NodeId[] }
  | { do: "set-config"; node: NodeId; settings: [name: string, value: string][] }
  | { do: "set-sentinel"; node: NodeId; option: string; value: string }
  | { do: "start-supervisor" }
  | { do: "stop-supervisor"; timeoutMs: number }
  | { do: "prepare-aux-services" }
  | { do: "start-aux-service"; node: NodeId }
  | { do: "reload-aux-service"; node: NodeId }
  | { do: "drain-proxy" }
  | { do: "hold-proxy" }
  | { do: "release-proxy" }
  | { do: "await-aux-services"; timeoutMs: number }
  | { do: "shorten-info-period" }
  | { do: "set-periods" }
  | { do: "set-down-after" }
  | { do: "record-pause"; record: PauseRecord }
  | { do: "start-pause-timer" }
  | { do: "raise-down-after"; ms: number }
  | { do: "expire-pause" }
  | { do: "end-pause" }
  | { do: "reset-sentinel"; node: NodeId }
  | { do: "sleep"; ms: number }
  | { do: "set-aside"; node: NodeId; stamp: number }
  | { do: "link-aside"; node: NodeId; stamp: number }
  | { do: "restore-aside"; node: NodeId; stamp: number; merge: boolean }
  | { do: "install-data"; node: NodeId; files: FileToInstall[] }
  | { do: "set-initial-master"; node: NodeId; initialMaster: InitialMaster }
  | { do: "await-synced"; node: NodeId; stallTimeoutMs: number }
  | { do: "delete-aside"; node: NodeId }
  | { do: "renew-certificates" }
  | { do: "reload-certificate"; node: NodeId }
  | { do: "accept-passwords"; node: NodeId; users: AclUser[] }
  | { do: "use-passwords"; node: NodeId }
  | { do: "set-users"; nodes: NodeId[] }
  | { do: "retire-passwords"; node: NodeId; users: AclUser[] }
  | { do: "mark-config-applied"; node: NodeId }
  | { do: "begin-access-migration"; legacyAccess: LegacyAccess | null }
  /**
   * `batches` groups the data nodes into batches, for when one node takes over another's port. `timeoutMs` is
   * the timeout for stopping the processes in `stoppedNodes`.
   */
  | { do: "migrate-access"; stoppedNodes: NodeId[]; batches: NodeId[][]; timeoutMs: number }
  | { do: "start-nodes"; nodes: NodeId[] }
  | { do: "record-addresses" }
  | { do: "end-access-migration" }
  | { do: "mark-legacy-access-closing" }
  | { do: "close-legacy-access" }
  | { do: "force-promotion"; node: NodeId }
  | { do: "set-replicaof"; node: NodeId; master: Address | null }
  | { do: "prefer-replica"; node: NodeId }
  /**
   * `from` is a node name, or `HOST:PORT` of an external master. Redis ends the write pause by itself after
   * `pauseMs`.
   */
  | { do: "move-master"; from: NodeId; to: NodeId; pauseMs: number }
  | { do: "restore-settings" }
  | { do: "await"; condition: AwaitCondition; stallTimeoutMs: number }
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
  return ["sleep", "await-started", "await-synced", "await-aux-services"].includes(step.do);
}

/** Formats a cluster resource for display: a path as it is, anything else as its kind and name. */
export function formatResourceName({ kind, name }: OwnedResource): string {
  return kind === "path" ? name : `${kind} ${name}`;
}

/** Describes a step in one sentence, for `--dry-run`, progress output and the journal. */
export function describeStep(step: Step): string {
  switch (step.do) {
    case "bind-state-dir":
      return "mark the state directory as this cluster's";
    case "prepare":
      return step.initialMaster === null
        ? `bring the configuration of ${step.node} up to date`
        : `make the configuration of ${step.node} (master ${step.initialMaster.master.host}:${step.initialMaster.master.port})`;
    case "set-desired-state":
      return `note that ${step.nodes.join(", ")} ${step.nodes.length === 1 ? "is" : "are"} meant to be ${step.up === true ? "up" : step.up === false ? "down" : "down as long as this lasts"}`;
    case "reset-role":
      return `have ${step.node} forget which failovers it has lived through`;
    case "start":
      return step.force ? `start ${step.node} as master, whatever the Sentinels say` : `start ${step.node}`;
    case "await-started":
      return `see whether ${step.node} starts`;
    case "stop":
      return step.mode === "kill" ? `kill ${step.node}` : `stop ${step.node}`;
    case "persist-data":
      return `see that all data of ${step.node} is on disk`;
    case "reconfigure":
      return `apply the changed configuration to ${step.nodes.join(", ")}, which run on`;
    case "set-config":
      return `set ${step.settings.map(([name, value]) => `${name} ${value === "" ? '""' : value}`).join(", ")} at ${step.node}`;
    case "set-sentinel":
      return `set ${step.option} ${step.value} at ${step.node}`;
    case "start-supervisor":
      return "start Vedette's supervisor";
    case "stop-supervisor":
      return "stop the supervisor";
    case "prepare-aux-services":
      return "update the configuration of monitoring, proxy and console, where enabled";
    case "start-aux-service":
      return `start ${step.node}`;
    case "drain-proxy":
      return "have the proxy take no new clients, and leave those that it has where they are for some seconds";
    case "hold-proxy":
      return "have the proxy keep its clients while no Sentinel runs";
    case "release-proxy":
      return "have the proxy ask the Sentinels again";
    case "reload-aux-service":
      return `have ${step.node} read its configuration again`;
    case "await-aux-services":
      return "wait until monitoring, proxy and console answer, where enabled";
    case "shorten-info-period":
      return "let the Sentinels look more often for a moment";
    case "set-periods":
      return "set the Sentinels' periods back";
    case "set-down-after":
      return "have every Sentinel wait as long as it should before it takes a node for down";
    case "record-pause":
      return `note that ${step.record.by} pauses for ${formatDuration(step.record.until - step.record.since)}`;
    case "start-pause-timer":
      return "start the timer that ends the pause";
    case "raise-down-after":
      return `have every Sentinel wait ${formatDuration(step.ms)} before it takes a node for down`;
    case "expire-pause":
      return "note that the pause is over";
    case "end-pause":
      return "have every Sentinel wait as long as vedette.yaml says before it takes a node for down";
    case "reset-sentinel":
      return `have ${step.node} forget all replicas and Sentinels, and find again those that are there`;
    case "sleep":
      return `wait ${formatDuration(step.ms)}`;
    case "set-aside":
      return `set the data of ${step.node} aside`;
    case "link-aside":
      return `keep what ${step.node} holds now, before it copies another node`;
    case "restore-aside":
      return `put the old data of ${step.node} back${step.merge ? "" : ", in place of what it holds now"}`;
    case "install-data":
      return `put the data into ${step.node}, as ${step.files.map(({ path }) => path).join(" and ")}`;
    case "set-initial-master":
      return `have ${step.node} start from ${step.initialMaster.master.host}:${step.initialMaster.master.port} as master at config epoch ${step.initialMaster.epoch}`;
    case "await-synced":
      return `wait until ${step.node} has copied the data of its master and may be promoted`;
    case "delete-aside":
      return `delete the old data of ${step.node}`;
    case "renew-certificates":
      return "make new certificates for every node, Sentinel and client";
    case "reload-certificate":
      return `have ${step.node} read its certificate again, while it runs`;
    case "accept-passwords":
      return `have ${step.node} let in the other password of ${step.users.join(", ")} as well`;
    case "use-passwords":
      return `have ${step.node} go to others with the passwords in use`;
    case "set-users":
      return `give the users of vedette.yaml their passwords and rules at ${step.nodes.join(", ")}`;
    case "retire-passwords":
      return `have ${step.node} let in the old password of ${step.users.join(", ")} no more`;
    case "mark-config-applied":
      return `note that ${step.node} runs with what its configuration says now`;
    case "begin-access-migration":
      return step.legacyAccess === null || step.legacyAccess.isClosing
        ? "let clients come in the new way alone from now on"
        : "let clients come in the old way as well, for as long as some do";
    case "start-nodes":
      return `start ${step.nodes.join(", ")} again`;
    case "migrate-access":
      return `stop ${step.stoppedNodes.join(", ")} for a moment, and have ${step.batches.flat().join(", ")} listen, let in and follow as vedette.yaml says, while running`;
    case "record-addresses":
      return "note where the nodes are now";
    case "end-access-migration":
      return "note that they have taken all that";
    case "mark-legacy-access-closing":
      return "record that legacy access is being disabled";
    case "close-legacy-access":
      return "let clients come in the old way no more";
    case "force-promotion":
      return `ask the Sentinels to fail over to ${step.node}`;
    case "set-replicaof":
      return step.master === null
        ? `have ${step.node} copy nobody any more`
        : `have ${step.node} copy ${step.master.host}:${step.master.port}`;
    case "prefer-replica":
      return `have the Sentinels prefer ${step.node} (its replica-priority, set back afterwards)`;
    case "move-master":
      return `pause writes on ${step.from} for ${step.pauseMs / 1000} s at most, wait until ${step.to} has every byte, ask a Sentinel for the failover, and have ${step.from} follow`;
    case "restore-settings":
      return "give every node its own settings back";
    case "await":
      return step.condition !== "sentinels-reachable"
        ? "wait until every replica is in sync and all Sentinels agree"
        : "wait until every Sentinel answers";
    case "delete":
      return `delete ${formatResourceName(step.resource)}`;
    case "flush":
      return `delete all keys of ${step.databases.join(", ")} through ${step.node}`;
  }
}
