import type { FindingTopic } from "./finding-description.ts";

export const CLUSTER_FINDINGS = {
  NOT_STARTED: {
    severities: ["error"],
    meaning: "The cluster was stopped or has never been started.",
    action: "Run `vedette up`.",
  },
  ALL_DOWN: {
    severities: ["error"],
    meaning:
      "The cluster should be running, but all of its processes are down. The host rebooted, or the processes were killed.",
    action: "Run `vedette up`. To start the cluster at boot, run `vedette service install`.",
  },
  FOREIGN_LISTENER: {
    severities: ["error"],
    meaning:
      "A process that is not part of this cluster listens on the address of a node or Sentinel, for example another cluster with the same ports. The message identifies the process.",
    action:
      "Stop the process, or set other ports (`redis.port`, `sentinel.port`) and run `vedette up`. Act immediately if the message says that the Sentinels mistake it for a replica, because they will overwrite its data. If it has received passwords, run `vedette rotate password` after you stop it.",
  },
  ADDRESS_MISMATCH: {
    severities: ["error"],
    meaning:
      "The running nodes do not match the configured addresses, authentication or TLS settings, usually because a change is in progress or was interrupted. All other checks are skipped, because a query could reach the wrong node.",
    action: "Run the command in the finding. `vedette up` continues an interrupted change.",
  },
  CONFIG_NOT_APPLIED: {
    severities: ["info"],
    meaning:
      "Addresses, ports, authentication or TLS were changed in `vedette.yaml`, but the cluster still runs with the previous settings. Most operations are blocked until the change is applied.",
    action:
      "Run `vedette up`, or undo the edit. A change of `bind`, `announce` or a container address requires `vedette restart --all-at-once` instead.",
  },
  SETTING_DRIFT: {
    severities: ["warning"],
    meaning:
      "A Redis setting on a node differs from `vedette.yaml` or, if the file does not set it, from all other nodes. The setting was changed with `CONFIG SET`, or the file was edited and not applied.",
    action:
      "Run `vedette doctor --fix` to restore the configured values. It skips changes that would evict keys, and settings that need `vedette restart NODE`. To keep the node's value, add it to `redis.config` and run `vedette up`.",
  },
  CONFIG_UNSAVED: {
    severities: ["error"],
    meaning:
      "A node or Sentinel failed to save its configuration in the last 10 minutes. After a restart, it would use an outdated master or config epoch.",
    action: "Make its configuration directory writable, free up disk space, and run `vedette restart NODE`.",
  },
  PAUSED: {
    severities: ["info"],
    meaning:
      "An operator has paused automatic failover and restarts. The pause expires at the time in the message.",
    action: "Run `vedette resume` when the maintenance is complete.",
  },
  SCHEDULED_SWITCHOVER_FAILED: {
    severities: ["info", "warning"],
    meaning:
      "A switchover that was scheduled with `vedette switchover --at TIME` was dropped or failed, and is not repeated. The finding is a warning until the master changes.",
    action:
      "Check which node is master before you start any maintenance. Fix the cause in the message, then switch over or schedule again. Run `vedette switchover --cancel` to clear the finding.",
  },
  ADOPTING: {
    severities: ["info", "warning"],
    meaning:
      "A migration with `vedette adopt` is in progress. The finding is a warning if the migration was interrupted, or if the old server was replaced and does not replicate from the new master. Writes to that server are then lost.",
    action:
      "Run `vedette switchover` to promote a node of this cluster. When no client uses the old server, stop it and run `vedette adopt --commit`. To go back, run `vedette adopt --rollback`.",
  },
  VERSION_MIX: {
    severities: ["warning"],
    meaning:
      "The data nodes run different server versions. A replica that is older than its master may be unable to load the master's data.",
    action: "Run `vedette upgrade`.",
  },
  UPGRADE_DUE: {
    severities: ["info"],
    meaning:
      "The installed server or the configured image has a different version or build than the running nodes. Its fixes do not apply until the nodes restart.",
    action: "Run `vedette upgrade`.",
  },
  ONE_HOST: {
    severities: ["info"],
    meaning: "All data nodes are on one host. The cluster survives process failures, but not a host failure.",
    action:
      "To survive a host failure, run replicas and Sentinels on several hosts, with the `hosts` or the Kubernetes runtime.",
  },
  NODES_COLOCATED: {
    severities: ["info"],
    meaning:
      "On Kubernetes, one host runs so many data nodes that its failure would leave too few replicas to accept writes, or that an isolated master on it would keep accepting writes.",
    action:
      "Lower `redis.replicas` to at most one data node per host. Alternatively, add a host and run `vedette restart NODE` for one of the nodes. If its volume is local to the host, delete its PersistentVolumeClaim first.",
  },
  NO_REPLICAS: {
    severities: ["info"],
    meaning: "The cluster has no replicas, so no failover is possible.",
    action: "Set `redis.replicas` to 1 or more and run `vedette up`.",
  },
} satisfies FindingTopic;
