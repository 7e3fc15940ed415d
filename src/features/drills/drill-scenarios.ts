import {
  createMasterFailureSteps,
  type DrillExpectations,
  type MetricCheckMode,
  type DrillScenario,
} from "./drill-scenario.ts";

const CHECKED: MetricCheckMode = { check: true };

function createReportOnlyMode(reason: string): MetricCheckMode {
  return { check: false, reason };
}

/** The expectations for a clean master change: one promotion, with every metric checked. */
const ONE_MASTER_CHANGE: DrillExpectations = {
  promotions: 1,
  writeGap: CHECKED,
  lostWrites: CHECKED,
  secondMaster: CHECKED,
};

const ONE_FAILOVER: DrillExpectations = { ...ONE_MASTER_CHANGE, lostWrites: { check: "replicated" } };

const NO_FAILOVER: DrillExpectations = { ...ONE_MASTER_CHANGE, promotions: 0 };

const EXPECTED_WRITE_OUTAGE = createReportOnlyMode(
  "nobody can take writes until the fault is over: refusing them is right",
);
/** A node that resumes as master finds a queued demotion command, so it may accept writes only briefly. */
const RESUMED_MASTER = { check: "returning", withinMs: 10 } as const;
/**
 * Clients may reach a reconnected master before the demotion command does. Sentinel alone would take 10 s to
 * demote it.
 */
const RECONNECTED_MASTER = { check: "returning", withinMs: 1_000 } as const;

/** All drill scenarios, in the order in which `drill all` runs them, least disruptive first. */
export const DRILL_SCENARIOS: readonly DrillScenario[] = [
  {
    id: "replica-loss",
    title: "A replica is killed",
    description:
      "Writes go on as if nothing had happened, nobody is promoted, and the replica comes back in sync.",
    requirements: ["replica"],
    steps: [
      { do: "kill", target: "replica" },
      { do: "observe", span: { downAfters: 1, ms: 500 } },
    ],
    expects: NO_FAILOVER,
    alert: "RedisNodeRestarted",
    caveat: null,
  },
  {
    id: "slow-replica",
    title: "A replica stops answering for a while",
    description:
      "A frozen replica holds neither the master nor its clients up, and catches up by itself once it goes on.",
    requirements: ["replica"],
    steps: [
      { do: "hang", target: "replica" },
      { do: "observe", span: { downAfters: 1, ms: 1_500 } },
      { do: "continue", target: "replica" },
    ],
    expects: NO_FAILOVER,
    alert: "RedisReplicaUnresponsive",
    caveat: null,
  },
  {
    id: "hang-short",
    title: "The master freezes for less than down-after",
    description:
      "A hiccup (swap, a slow disk, a long script) moves nothing: the master goes on where it was.",
    requirements: [],
    steps: [
      { do: "hang", target: "master" },
      { do: "observe", span: { downAfters: 0.75, ms: -100 } },
      { do: "continue", target: "master" },
      { do: "observe", span: { downAfters: 1, ms: 500 } },
    ],
    expects: NO_FAILOVER,
    alert: null,
    caveat: null,
  },
  {
    id: "switchover",
    title: "The master is moved on purpose",
    description: "A planned move holds writes back for a moment and loses none.",
    requirements: ["candidate"],
    steps: [{ do: "switchover" }, { do: "await-other-master" }],
    expects: ONE_MASTER_CHANGE,
    alert: null,
    caveat: null,
  },
  {
    id: "kill",
    title: "The master's process is killed",
    description: "The commonest failure: a crash, the OOM killer, kill -9. One replica takes over.",
    requirements: ["candidate"],
    steps: createMasterFailureSteps("kill"),
    expects: ONE_FAILOVER,
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "stop",
    title: "The master's process is stopped politely",
    description: "Somebody ends the process behind Vedette's back (SIGTERM), without a switchover first.",
    requirements: ["candidate"],
    steps: createMasterFailureSteps("stop"),
    expects: ONE_FAILOVER,
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "hang",
    title: "The master freezes for longer than down-after",
    description:
      "Silence is ambiguous, so it takes down-after until the Sentinels agree. The frozen master wakes up later and must step down before it takes a write.",
    requirements: ["candidate"],
    steps: createMasterFailureSteps("hang"),
    expects: { ...ONE_FAILOVER, secondMaster: RESUMED_MASTER },
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "old-master-return",
    title: "The old master comes back under load",
    description: "A node that was master is started again after it was replaced: it must never take a write.",
    requirements: ["candidate"],
    steps: [
      { do: "kill", target: "master" },
      { do: "await-other-master" },
      { do: "start", target: "master" },
      { do: "observe", span: { downAfters: 1, ms: 2_000 } },
    ],
    expects: ONE_FAILOVER,
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "partition",
    title: "The master is cut off, and clients still reach it",
    description:
      "The hardest case: the Sentinels promote a replica while the old master goes on taking writes that nobody will have.",
    requirements: ["candidate"],
    steps: [{ do: "isolate-master" }, { do: "await-other-master" }],
    expects: {
      ...ONE_FAILOVER,
      lostWrites: createReportOnlyMode(
        "writes that a cut-off master acknowledges reach no replica: asynchronous replication cannot save them",
      ),
      secondMaster: createReportOnlyMode("it cannot know that it was replaced"),
    },
    alert: "RedisFailoverHappened",
    caveat:
      "The partition is logical: the master's password is changed and its replicas and Sentinels are disconnected, so that they are locked out while its clients go on. No network was touched.",
  },
  {
    id: "unplugged",
    title: "The master's network is unplugged",
    description:
      "Its host is gone for everybody, clients included: silence, until the Sentinels agree. Plugged in again it must step down.",
    requirements: ["candidate", "network"],
    steps: [{ do: "unplug" }, { do: "await-other-master" }],
    expects: { ...ONE_FAILOVER, secondMaster: RECONNECTED_MASTER },
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "sentinel-loss",
    title: "A Sentinel is lost, then the master",
    description: "With one Sentinel gone the others still reach a majority and move the master.",
    requirements: ["candidate", "spare-sentinel"],
    steps: [
      { do: "kill", target: "sentinel" },
      { do: "observe", span: { downAfters: 1, ms: 0 } },
      { do: "kill", target: "master" },
      { do: "await-other-master" },
    ],
    expects: ONE_FAILOVER,
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "quorum-loss",
    title: "The majority of the Sentinels is lost, then the master",
    description:
      "Without a majority nobody may be promoted. Writes are refused until the Sentinels are back.",
    requirements: ["quorum-to-lose"],
    steps: [
      { do: "kill", target: "quorum" },
      { do: "kill", target: "master" },
      { do: "observe", span: { downAfters: 2, ms: 2_000 } },
    ],
    // The old master may become master again, with only the data on its disk.
    expects: {
      ...NO_FAILOVER,
      promotions: "healed",
      writeGap: EXPECTED_WRITE_OUTAGE,
      lostWrites: { check: "on disk" },
    },
    alert: "RedisSentinelQuorumLost",
    caveat: null,
  },
  {
    id: "supervisor-loss",
    title: "The supervisor is killed, then the master",
    description: "Vedette's own process is expendable: without it Sentinel does the same at its own pace.",
    requirements: ["candidate", "supervisor"],
    steps: [{ do: "kill-supervisor" }, { do: "kill", target: "master" }, { do: "await-other-master" }],
    expects: ONE_FAILOVER,
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "full-restart",
    title: "Every process is killed at once",
    description:
      "A power cut for all processes: everything comes back, the right node is master, the data is there.",
    requirements: ["append-only"],
    steps: [{ do: "kill", target: "everything" }],
    expects: {
      promotions: null,
      writeGap: createReportOnlyMode("everything is down at once, and comes back with its data"),
      lostWrites: { check: "on disk" },
      secondMaster: CHECKED,
    },
    alert: "RedisNodeRestarted",
    caveat:
      "All processes are killed; the machine itself goes on, so what the servers had handed to the operating system is kept.",
  },
  {
    id: "disk-full",
    title: "The master's disk is full",
    description:
      "A master that cannot write to its disk refuses writes rather than losing them, and answers PING with an error: Sentinel takes it for down, and a replica takes over.",
    requirements: ["candidate", "append-only", "small-disk"],
    steps: [{ do: "fill-disk" }, { do: "await-other-master" }],
    expects: { ...ONE_FAILOVER, secondMaster: RESUMED_MASTER },
    alert: "RedisPersistenceFailing",
    caveat: null,
  },
  {
    id: "restore",
    title: "Everything is lost, and comes back from a backup",
    description:
      "A backup that was never restored is a hope. Every data directory is deleted, and the clock runs until clients write again.",
    requirements: ["disposable"],
    steps: [
      { do: "back-up" },
      { do: "observe", span: { downAfters: 0, ms: 500 } },
      { do: "destroy" },
      { do: "restore" },
    ],
    expects: {
      promotions: null,
      writeGap: createReportOnlyMode("everything is down until the data is back"),
      lostWrites: { check: "backed up" },
      secondMaster: CHECKED,
    },
    alert: "RedisNoMaster",
    caveat:
      "Writes made after the backup are lost, as in any disaster: so much is the time between two backups worth.",
  },
];

/** Returns the drill scenario with the given ID, or null if there is none. */
export function findDrillScenario(id: string): DrillScenario | null {
  return DRILL_SCENARIOS.find((scenario) => scenario.id === id) ?? null;
}
