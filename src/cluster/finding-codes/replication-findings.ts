import { RISK_REDUCED_REDUNDANCY, RISK_WRITES_REFUSED, type FindingTopic } from "./finding-definition.ts";

export const REPLICATION_FINDINGS = {
  NO_MASTER: {
    rank: 100,
    reportedBy: "status",
    group: "master",
    severities: ["error"],
    risk: "clients cannot find a master, so writes fail",
    meaning: "Enough Sentinels are reachable, but no majority of them reports the same master.",
    action:
      "Run `vedette sentinel-status` to see each Sentinel's master and config epoch. After a failover, the Sentinels agree within seconds.",
  },
  MASTER_UNKNOWN: {
    rank: 110,
    reportedBy: "status",
    group: "master",
    severities: ["error"],
    risk: "clients are sent to a server that is not part of this cluster",
    meaning: "The Sentinels report a master that is not a node of this cluster.",
    action:
      "Run the command in the finding. Without authentication, `vedette switchover --to NODE` moves the role back without losing writes. With authentication, the finding suggests `SENTINEL FAILOVER`, which may lose the most recent writes. If no replica is eligible, run `vedette down` and then `vedette up --force-master NODE` with the node whose data you want to keep.",
  },
  MASTER_DOWN: {
    rank: 120,
    reportedBy: "status",
    group: "master",
    severities: ["error"],
    risk: "writes fail until a replica is promoted",
    meaning:
      "The master is not running, does not respond, or is waiting to start. The message says whether a failover will follow.",
    action:
      "Follow the failover with `vedette status --watch`. If no failover is possible, run `vedette start NODE` for a stopped master. For one that times out, see `NODE_UNREACHABLE`. If the master is an adopted server that is permanently stopped, run `vedette adopt --commit`.",
  },
  MASTER_IS_REPLICA: {
    rank: 130,
    reportedBy: "status",
    group: "master",
    severities: ["error"],
    risk: "the Sentinels send clients to a replica, so writes fail",
    meaning:
      "The node that the Sentinels report as master is a replica, so it rejects writes. This happens when old configuration files are restored after a failover.",
    action: "Run `vedette restart NODE`. The node starts in the role that the Sentinels report.",
  },
  TWO_MASTERS: {
    rank: 140,
    reportedBy: "status",
    group: "master",
    severities: ["error"],
    risk: "writes to the master that the Sentinels do not report are lost when it is demoted",
    meaning:
      "Several nodes accept writes as master (split brain). A node loses the writes that it accepted when it is demoted.",
    action:
      "Run `vedette sentinel-status` to see which master the Sentinels report. Treat each other master as described for `STALE_MASTER`.",
  },
  STALE_MASTER: {
    rank: 150,
    reportedBy: "status",
    group: "master",
    severities: ["error"],
    risk: "writes to this node are lost when it is demoted",
    meaning:
      "A node accepts writes as master, but the Sentinels report a different master. These writes will be lost.",
    action:
      "Run `vedette backup --from NODE`, because a restart can discard the writes that only this node has. Then run `vedette restart NODE`, and `vedette backup` so that the latest backup is not the stale one.",
  },
  MASTER_FENCED: {
    rank: 160,
    reportedBy: "status",
    group: "master",
    severities: ["error", "warning"],
    risk: RISK_WRITES_REFUSED,
    meaning:
      "A master rejects writes until the Sentinels confirm its role. It has just started, is isolated from the other nodes, or waits for a late promotion in a switchover. After a start, this normally takes a second. A master whose AOF ended with an incomplete command also stays fenced until an AOF rewrite starts. The finding is a warning if the Sentinels do not report this node as master.",
    action:
      "Wait. If the finding persists, run `vedette logs NODE` to see the Sentinels' replies, or why the rewrite fails.",
  },
  MASTER_PRIORITY_ZERO: {
    rank: 1030,
    reportedBy: "doctor",
    severities: ["warning", "info"],
    risk: "once another node becomes master, no failover will promote this node again",
    meaning:
      "The master has `replica-priority 0`, so no failover will promote it again after it is replaced. The finding is informational if `vedette.yaml` sets this priority.",
    action:
      "Run `vedette doctor --fix` to restore the configured priority, or `vedette switchover` if the node should not be master.",
  },
  TOO_FEW_REPLICAS: {
    rank: 170,
    reportedBy: "status",
    group: "master",
    severities: ["error"],
    risk: RISK_WRITES_REFUSED,
    meaning:
      "The master has fewer healthy replicas than `min-replicas-to-write` requires, and rejects every write with `NOREPLICAS`.",
    action:
      "Run `vedette up` to start missing replicas. For one that times out, see `NODE_UNREACHABLE`. If the setting was raised manually, run `vedette doctor --fix`.",
  },
  NO_WRITE_FENCE: {
    rank: 1300,
    reportedBy: "doctor",
    severities: ["info"],
    risk: "acknowledged writes are lost during a network partition",
    meaning:
      "`min-replicas-to-write` is 0, so an isolated master keeps accepting writes that a failover then discards. On Kubernetes and Linux hosts, an isolated master stops accepting writes before it is replaced.",
    action:
      "If the data must not be lost, set `durability: fenced` or `durability: confirmed` and run `vedette up`.",
  },
  FAILOVER_IN_PROGRESS: {
    rank: 180,
    reportedBy: "status",
    group: "master",
    severities: ["warning"],
    risk: "writes fail until the failover completes",
    meaning: "A Sentinel is running a failover. Writes fail until it completes.",
    action: "Follow it with `vedette status --watch`.",
  },
  NODE_CRASH_LOOP: {
    rank: 260,
    reportedBy: "status",
    group: "node",
    severities: ["error"],
    risk: RISK_REDUCED_REDUNDANCY,
    meaning:
      "A node or Sentinel exited too often within `supervisor.window`, or cannot load its data. The message includes the server's error. The supervisor keeps retrying, with a delay of up to 5 minutes. The finding clears after the process has been up for a full window.",
    action:
      "Follow the advice in the finding, which depends on the error, and then run `vedette start NODE`. Rebuild a replica that has corrupt data with `vedette reinit NODE`. If the data needs a newer server or a module, install that instead.",
  },
  NODE_DOWN: {
    rank: 270,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: RISK_REDUCED_REDUNDANCY,
    meaning:
      "A data node other than the master is not running. The message says whether it was stopped on request or why it exited.",
    action:
      "The supervisor restarts a node that crashed; on Kubernetes, its pod does. Otherwise, run `vedette start NODE` or `vedette up`.",
  },
  NODE_UNREACHABLE: {
    rank: 280,
    reportedBy: "status",
    group: "node",
    severities: ["error", "warning"],
    risk: RISK_REDUCED_REDUNDANCY,
    meaning:
      "A data node other than the master does not respond, because it is frozen, overloaded or running a long script. The finding is a warning while the process is still starting.",
    action:
      "Run `vedette logs NODE`. After a timeout, check the load of its host first, because a restart would add to it. Run `vedette restart NODE` only if its process is suspended, runs an endless script, or stays silent on an idle host.",
  },
  NODE_WAITING: {
    rank: 290,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: RISK_REDUCED_REDUNDANCY,
    meaning:
      "Safe start is delaying a node until its role is certain. The message gives the reason, which is usually that too few Sentinels are reachable or agree.",
    action:
      "Follow the advice in the finding, and check the Sentinels with `vedette sentinel-status`. Force a master only if the cluster has no master.",
  },
  NODE_LOADING: {
    rank: 300,
    reportedBy: "status",
    group: "node",
    severities: ["warning", "error"],
    risk: RISK_REDUCED_REDUNDANCY,
    meaning:
      "A node is loading its data set and cannot serve requests yet. The finding is an error for the master.",
    action: "Follow the progress with `vedette status --watch`.",
  },
  COMMANDS_REJECTED: {
    rank: 305,
    reportedBy: "status",
    group: "node",
    severities: ["error", "warning"],
    risk: "the node may lack writes, although its replication offset is current",
    meaning:
      "A command from the node's master or from its AOF has failed (`unexpected_error_replies` in `INFO`). Typical causes are a lower `databases` setting, a renamed command, a missing module and an older server version. Such a replica gets `replica-priority 0` and is not backed up. On a master, the finding is a warning.",
    action:
      "Run `vedette logs NODE` to see the command, correct the cause, and run `vedette reinit NODE`. To keep the data of a master, run `vedette reinit NODE` for each replica, and then `CONFIG RESETSTAT` on the master.",
  },
  REPLICA_WRONG_MASTER: {
    rank: 310,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "the replica may hold different data and is not a failover candidate",
    meaning: "A replica replicates from a server other than the master that the Sentinels report.",
    action: "Wait for the Sentinels to reconfigure it. If they do not, run `vedette restart NODE`.",
  },
  REPLICA_LINK_DOWN: {
    rank: 320,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "the replica falls behind: its reads are stale, and there is one failover candidate fewer",
    meaning: "A replica is disconnected from the master, although the master is up.",
    action:
      "Run `vedette doctor` and `vedette logs NODE` to find the cause, such as a wrong password, a TLS mismatch or a full disk.",
  },
  REPLICA_SYNCING: {
    rank: 330,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: RISK_REDUCED_REDUNDANCY,
    meaning: "A replica is performing a full resync and cannot be promoted yet.",
    action: "Follow the progress with `vedette status --watch`.",
  },
  SYNC_LOOP: {
    rank: 930,
    reportedBy: "doctor",
    severities: ["error"],
    risk: "the replica never gets in sync, and each attempt costs the master a fork and a transfer of the entire data set",
    meaning:
      "A replica cannot complete a full resync. The writes during the transfer exceed `client-output-buffer-limit`, so the master closes the link and the sync restarts.",
    action:
      "Raise the limit under `redis.config`, for example to `replica 512mb 256mb 120`, and run `vedette up`.",
  },
  REPLICA_LAGS: {
    rank: 340,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "promoting this replica loses the writes that it has not received, and its reads are stale",
    meaning:
      "A replica is more than 10 MB behind the master, or has received nothing from it for more than 10 seconds.",
    action: "Run `vedette doctor` to see the likely cause, and check the replica's log, disk and network.",
  },
  REPLICA_NOT_PROMOTABLE: {
    rank: 350,
    reportedBy: "status",
    group: "node",
    severities: ["error", "warning"],
    risk: "the replica is never promoted in a failover",
    meaning:
      "A replica has completed its sync but still has `replica-priority 0`, so no failover can promote it. With `durability: confirmed`, the finding is an error, because the replica still confirms writes.",
    action: "Run `vedette up` or `vedette doctor --fix` to restore the configured priority.",
  },
  REPLICA_WOULD_EVICT: {
    rank: 360,
    reportedBy: "status",
    group: "memory",
    severities: ["warning", "error"],
    risk: "a failover evicts keys, or has one candidate fewer",
    meaning:
      "As master, a replica would evict keys that the current master keeps, because its `maxmemory` is lower or its `maxmemory-policy` differs. The supervisor sets its `replica-priority` to 0. Until then, the finding is an error.",
    action:
      "Give every node the master's `maxmemory` and `maxmemory-policy` in `vedette.yaml`, and run `vedette up`. If a setting was changed with `CONFIG SET`, also run `vedette doctor --fix`. The supervisor then restores the priority.",
  },
  FOREIGN_REPLICA: {
    rank: 370,
    reportedBy: "status",
    group: "sentinels",
    severities: ["error", "warning", "info"],
    risk: "a failover may promote the unmanaged replica, or lose writes that only it has acknowledged",
    meaning:
      "A server that is not part of this cluster replicates from the master. With `durability: fenced` or `confirmed`, the finding is an error, because the master counts that server's acknowledgments. Otherwise it is a warning if a failover may promote the server, and informational if the server has `replica-priority 0` or is a tool such as `redis-cli --rdb`.",
    action:
      "Stop the server. With `durability: async`, you can set its `replica-priority` to 0 instead. If authentication is enabled and you do not know how it got the password, run `vedette rotate password`. After it has disconnected, run `vedette sentinel reset`.",
  },
  BACKLOG_SMALL: {
    rank: 1060,
    reportedBy: "doctor",
    severities: ["info", "warning"],
    risk: "a replica that is disconnected for longer than the backlog covers needs a full resync, which costs the master a fork and network bandwidth",
    meaning:
      "At the current write rate, the replication backlog holds less than 60 seconds of writes. A replica that is disconnected for longer needs a full resync. The finding is a warning below 10 seconds, or if this caused a full resync in the last hour.",
    action: "Set `repl-backlog-size` under `redis.config` to the value in the finding, and run `vedette up`.",
  },
} satisfies FindingTopic;
