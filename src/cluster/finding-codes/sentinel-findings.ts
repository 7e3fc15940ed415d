import { RISK_NO_FAILOVER, type FindingTopic } from "./finding-definition.ts";

export const SENTINEL_FINDINGS = {
  NO_QUORUM: {
    rank: 90,
    reportedBy: "status",
    group: "quorum",
    severities: ["error"],
    risk: "if the master fails, no replica is promoted",
    meaning:
      "Too few Sentinels are reachable to confirm a master or fail over, or a Sentinel reports that it cannot reach a quorum (`SENTINEL CKQUORUM`).",
    action:
      "Run `vedette up` to start the stopped Sentinels. If all are running, run `vedette sentinel-status` to see which peers each one reaches.",
  },
  QUORUM_UNKNOWN: {
    rank: 245,
    reportedBy: "status",
    group: "quorum",
    severities: ["warning"],
    risk: "Vedette cannot tell whether a failover would succeed",
    meaning:
      "So many Sentinels have reached `maxclients` that Vedette cannot query a majority. They keep their connections to each other and to the data nodes, so a failover can still succeed.",
    action: "Stop the client that `CLIENT_LIMIT_REACHED` names.",
  },
  SENTINELS_UNRESPONSIVE: {
    rank: 480,
    reportedBy: "status",
    group: "sentinels",
    severities: ["error"],
    risk: "writes fail until the Sentinels can run a failover",
    meaning:
      "There is no master, and too many Sentinels are running but unresponsive or in TILT mode. Clients may be flooding them, or the host is overloaded. Reported only with `security.auth: acl`.",
    action: "Stop the clients, or block them with a firewall.",
  },
  SENTINEL_DOWN: {
    rank: 500,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "losing another Sentinel may make failover impossible",
    meaning: "A Sentinel is not running or does not respond.",
    action:
      "Run `vedette up` to start it. If it runs but times out, check the load of its host first. Run `vedette restart NODE` only if its process is suspended, or stays silent on an idle host.",
  },
  SENTINEL_NOT_MONITORING: {
    rank: 510,
    reportedBy: "status",
    group: "sentinels",
    severities: ["error"],
    risk: RISK_NO_FAILOVER,
    meaning:
      "A Sentinel is running but does not monitor this cluster's master. It received `SENTINEL REMOVE`, or lost its configuration.",
    action: "Run `vedette restart NODE`.",
  },
  SENTINELS_DISAGREE: {
    rank: 520,
    reportedBy: "status",
    group: "sentinels",
    severities: ["warning"],
    risk: "clients are sent to different masters, depending on which Sentinel they query",
    meaning:
      "A Sentinel reports a different master or config epoch than the majority. This is normal for a few seconds after a failover.",
    action:
      "If the finding persists, run `vedette connect NODE -- SENTINEL REMOVE NAME` with the cluster's name, then `vedette restart NODE`.",
  },
  SENTINEL_TILT: {
    rank: 530,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "the Sentinel takes no action until it leaves TILT mode",
    meaning:
      "A Sentinel is in TILT mode because its clock jumped or its process stalled. It takes no action for 30 seconds, or 5 seconds with `failover.detection: fast`.",
    action: "Wait. If the finding recurs, check whether the host is overloaded or being suspended.",
  },
  SENTINEL_CLOCK_SET_BACK: {
    rank: 540,
    reportedBy: "status",
    group: "node",
    severities: ["error"],
    risk: "the Sentinel cannot detect a hung master",
    meaning:
      "The clock of a Sentinel was set back by more than 10 seconds. Until the clock catches up, the Sentinel sends no PINGs and cannot detect a frozen master.",
    action:
      "The supervisor restarts the Sentinel. If the supervisor is stopped or paused, run `vedette restart NODE`.",
  },
  SENTINEL_SEES_DOWN: {
    rank: 550,
    reportedBy: "status",
    group: "sentinels",
    severities: ["warning"],
    risk: "a failover may start although the node is healthy",
    meaning:
      "A Sentinel considers a node down although Vedette can reach it. Typical causes are wrong credentials and an address that the Sentinel cannot reach.",
    action:
      "Run `vedette logs NODE` for the Sentinel. If the finding persists, check the load of both hosts and the network between them.",
  },
  SENTINEL_MISSES_REPLICA: {
    rank: 560,
    reportedBy: "status",
    group: "sentinels",
    severities: ["warning"],
    risk: "a failover led by this Sentinel cannot promote the undiscovered replica",
    meaning: "A Sentinel has not discovered a connected replica, so it could not promote that replica.",
    action: "Wait. By default, a Sentinel polls the master for new replicas every 10 seconds.",
  },
  SENTINEL_MISSES_PEER: {
    rank: 570,
    reportedBy: "status",
    group: "sentinels",
    severities: ["warning"],
    risk: RISK_NO_FAILOVER,
    meaning:
      "A Sentinel has not discovered or cannot reach another running Sentinel. A failover may have two leaders.",
    action:
      "If the finding persists, run `vedette logs NODE`, and check for a firewall between the two and for a Sentinel at its client limit.",
  },
  SENTINEL_STALE_ENTRY: {
    rank: 580,
    reportedBy: "status",
    group: "sentinels",
    severities: ["warning"],
    risk: "stale Sentinel entries count as voters, so a failover may not get a majority",
    meaning:
      "A Sentinel lists replicas or Sentinels that are no longer in `vedette.yaml`. A stale Sentinel counts as a voter, so a failover may not get a majority.",
    action: "Run `vedette sentinel reset`.",
  },
  FOREIGN_SENTINEL: {
    rank: 590,
    reportedBy: "status",
    group: "sentinels",
    severities: ["warning"],
    risk: "the unmanaged Sentinel votes in elections and may start a failover based on its own settings",
    meaning:
      "A Sentinel that is not part of this cluster monitors the master. It votes in elections and may start a failover based on its own settings.",
    action:
      "Stop it, or send it the `SENTINEL REMOVE` command in the finding. Then run `vedette sentinel reset`.",
  },
  SENTINEL_TIMING: {
    rank: 600,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "failovers start earlier or later than configured in vedette.yaml",
    meaning:
      "A Sentinel's down-after or periods differ from `vedette.yaml`. It has just restarted, was changed manually, or is older than Redis 7.0.",
    action:
      "The supervisor corrects the values. If it is not running, run `vedette up`. With an older Redis, set `failover.detection: standard`.",
  },
  SENTINEL_QUORUM: {
    rank: 610,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "failovers start too early, or not at all",
    meaning: "A Sentinel's quorum was changed with `SENTINEL SET` and differs from `vedette.yaml`.",
    action: "Run `vedette doctor --fix`, or set `sentinel.quorum` to the new value and run `vedette up`.",
  },
  SENTINEL_SETTING: {
    rank: 1020,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "failovers do not behave as configured in vedette.yaml",
    meaning:
      "A Sentinel's quorum, `failover-timeout`, `parallel-syncs` or announced address differs from `vedette.yaml`.",
    action: "Run `vedette doctor --fix`.",
  },
  SENTINELS_COLOCATED: {
    rank: 850,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "losing one host makes failover impossible",
    meaning:
      "On Kubernetes, one host runs so many Sentinels that its failure would leave no majority for a failover.",
    action:
      "Add a host and run `vedette restart NODE` for one of these Sentinels. If its volume is local to the host, delete its PersistentVolumeClaim first.",
  },
  FEW_SENTINELS: {
    rank: 870,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "losing one Sentinel makes failover impossible",
    meaning: "The cluster has fewer than three Sentinels, so losing one makes failover impossible.",
    action: "Set `sentinel.count` to 3 and run `vedette up`.",
  },
} satisfies FindingTopic;
