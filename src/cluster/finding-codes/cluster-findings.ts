import type { FindingTopic } from "./finding-definition.ts";

export const CLUSTER_FINDINGS = {
  NOT_STARTED: {
    rank: 50,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "clients cannot read or write",
    meaning: "The cluster was stopped or has never been started.",
    action: "Run `vedette up`.",
  },
  ALL_DOWN: {
    rank: 60,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "clients cannot read or write",
    meaning:
      "The cluster should be running, but all of its processes are down. The host rebooted, or the processes were killed.",
    action: "Run `vedette up`. To start the cluster at boot, run `vedette service install`.",
  },
  ALL_UNREACHABLE: {
    rank: 67,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "the servers may be healthy, and Vedette cannot tell",
    meaning:
      "The nodes and Sentinels are running, but none of them answers Vedette. Servers rarely fail all at once, so the cause is probably the host, the network or the certificates that Vedette uses. All other checks are skipped.",
    action:
      "Check whether your applications still work. Then check the host's load, its firewall and the error in the message. Do not restart the servers for this finding.",
  },
  FOREIGN_LISTENER: {
    rank: 10,
    reportedBy: "status",
    group: "node",
    severities: ["error"],
    risk: "commands intended for the node reach the other process, and vice versa",
    meaning:
      "A process that is not part of this cluster listens on the address of a node or Sentinel, for example another cluster with the same ports. The message identifies the process.",
    action:
      "Stop the process, or set other ports (`redis.port`, `sentinel.port`) and run `vedette up`. Act immediately if the message says that the Sentinels mistake it for a replica, because they will overwrite its data. If it has received passwords, run `vedette rotate password` after you stop it.",
  },
  ADDRESS_MISMATCH: {
    rank: 20,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "a command may be sent to the wrong node",
    meaning:
      "The running nodes do not match the configured addresses, authentication or TLS settings, usually because `vedette.yaml` was edited. All other checks are skipped, because a query could reach the wrong node.",
    action: "Run `vedette restart --all-at-once`, or undo the edit.",
  },
  SERVICE_ADDRESS_CHANGED: {
    rank: 25,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "new connections to the node fail, and the Sentinels may not notice it",
    meaning:
      "On Kubernetes, a node's own Service was deleted or recreated, and running pods still use its former address. Only certificates, backups and restores are still checked, because the other checks identify nodes by their addresses.",
    action:
      "Recreate a missing Service, then delete all of the cluster's pods at once. With ephemeral storage, that erases the data.",
  },
  STATE_RECORD_DAMAGED: {
    rank: 27,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "operations are refused, and the supervisor may be unable to repair the cluster",
    meaning:
      "A file in the state directory cannot be read, and records something that Vedette cannot observe again, such as a pause, a switchover or an adoption. Redis and Sentinel are not affected.",
    action: "Restore the file from a copy, or follow the finding's advice for that file.",
  },
  CONFIG_NOT_APPLIED: {
    rank: 30,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "operations that change the cluster are blocked until vedette.yaml is applied",
    meaning:
      "Addresses, ports, authentication or TLS were changed in `vedette.yaml`, but the cluster still runs with the previous settings. Most operations are blocked until the change is applied.",
    action: "Run `vedette restart --all-at-once`, or undo the edit.",
  },
  SETTING_DRIFT: {
    rank: 1040,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "the cluster behaves differently after a failover, and the next restart may revert the changed settings",
    meaning:
      "A Redis setting on a node differs from `vedette.yaml` or, if the file does not set it, from all other nodes. The setting was changed with `CONFIG SET`, or the file was edited and not applied.",
    action:
      "Run `vedette doctor --fix` to restore the configured values. It skips changes that would evict keys, and settings that need `vedette restart NODE`. To keep the node's value, add it to `redis.config` and run `vedette up`.",
  },
  CONFIG_UNSAVED: {
    rank: 980,
    reportedBy: "doctor",
    severities: ["error"],
    risk: "after a restart, it uses an outdated configuration, such as a former master or an old config epoch",
    meaning:
      "A node or Sentinel failed to save its configuration in the last 10 minutes. After a restart, it would use an outdated master or config epoch.",
    action: "Make its configuration directory writable, free up disk space, and run `vedette restart NODE`.",
  },
  PAUSED: {
    rank: 790,
    reportedBy: "status",
    group: "failover",
    severities: ["info"],
    risk: "if the master fails, no replica is promoted until the pause is over",
    meaning:
      "An operator has paused automatic failover and restarts. The pause expires at the time in the message.",
    action: "Run `vedette resume` when the maintenance is complete.",
  },
  ADOPTING: {
    rank: 210,
    reportedBy: "status",
    group: "cluster",
    severities: ["info", "warning"],
    risk: "the data exists in two deployments, and clients may still use the old server",
    meaning:
      "A migration with `vedette adopt` is in progress. The finding is a warning if the migration was interrupted, or if the old server was replaced and does not replicate from the new master. Writes to that server are then lost.",
    action:
      "Run `vedette switchover` to promote a node of this cluster. When no client uses the old server, stop it and run `vedette adopt --commit`. To go back, run `vedette adopt --rollback`.",
  },
  VERSION_MIX: {
    rank: 460,
    reportedBy: "status",
    group: "versions",
    severities: ["warning"],
    risk: "after a failover, older replicas may be unable to replicate from the new master",
    meaning:
      "The data nodes run different server versions. A replica that is older than its master may be unable to load the master's data.",
    action: "Run `vedette upgrade`.",
  },
  UPGRADE_DUE: {
    rank: 1210,
    reportedBy: "doctor",
    severities: ["info"],
    risk: "a node that restarts will run a different server version than the others; fixes in the installed version, including security fixes, do not apply until the nodes restart",
    meaning:
      "The installed server or the configured image has a different version or build than the running nodes. Its fixes do not apply until the nodes restart.",
    action: "Run `vedette upgrade`.",
  },
  ONE_HOST: {
    rank: 840,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "if the host fails, the entire cluster is lost",
    meaning: "All data nodes are on one host. The cluster survives process failures, but not a host failure.",
    action:
      "To survive a host failure, run replicas and Sentinels on several hosts, with the `hosts` or the Kubernetes runtime.",
  },
  NODES_COLOCATED: {
    rank: 860,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "losing one host blocks writes",
    meaning:
      "On Kubernetes, one host runs so many data nodes that its failure would leave too few replicas to accept writes.",
    action:
      "Lower `redis.replicas` to at most one data node per host. Alternatively, add a host and run `vedette restart NODE` for one of the nodes. If its volume is local to the host, delete its PersistentVolumeClaim first.",
  },
  NO_REPLICAS: {
    rank: 880,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "if the master fails, writes fail until it restarts, and only the data on its disk survives",
    meaning: "The cluster has no replicas, so no failover is possible.",
    action: "Set `redis.replicas` to 1 or more and run `vedette up`.",
  },
} satisfies FindingTopic;
