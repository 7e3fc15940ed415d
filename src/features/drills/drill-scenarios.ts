import {
  createMasterFailureSteps,
  type DrillExpectations,
  type DrillThresholdEnforcement,
  type DrillScenario,
} from "./drill-scenario.ts";

const CHECKED: DrillThresholdEnforcement = { check: true };

function createReportOnlyMode(reason: string): DrillThresholdEnforcement {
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
  "there is no master until the fault is reverted, so writes are expected to fail",
);
/** A node that resumes as master finds a queued fence, so it may accept writes only briefly. */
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
      "Writes continue without interruption, no node is promoted, and the replica resyncs after it restarts.",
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
    title: "A replica stops responding temporarily",
    description:
      "A frozen replica does not block the master or its clients, and catches up automatically when it resumes.",
    requirements: ["replica"],
    steps: [
      { do: "hang", target: "replica" },
      { do: "observe", span: { downAfters: 1, ms: 1_500 } },
      { do: "continue", target: "replica" },
    ],
    expects: NO_FAILOVER,
    alert: "RedisNodeDown",
    caveat: null,
  },
  {
    id: "hang-short",
    title: "The master freezes for less than down-after",
    description:
      "A brief stall (swapping, a slow disk, a long script) does not cause a failover: the master resumes in its role.",
    requirements: [],
    steps: [
      { do: "hang", target: "master" },
      // SIGCONT takes about as long to arrive as SIGSTOP did (100 ms in Docker). Subtract that delay from the
      // wait, or the freeze could reach down-after.
      { do: "observe", span: { downAfters: 0.75, ms: -100 }, since: "fault" },
      { do: "continue", target: "master" },
      { do: "observe", span: { downAfters: 1, ms: 500 } },
    ],
    expects: NO_FAILOVER,
    alert: null,
    caveat: null,
  },
  {
    id: "switchover",
    title: "Planned switchover to a replica",
    description: "A switchover pauses writes briefly and does not lose any.",
    requirements: ["candidate"],
    steps: [{ do: "switchover" }, { do: "await-other-master" }],
    expects: ONE_MASTER_CHANGE,
    alert: null,
    caveat: null,
  },
  {
    id: "kill",
    title: "The master's process is killed",
    description: "The most common failure: a crash, the OOM killer or kill -9. One replica is promoted.",
    requirements: ["candidate"],
    steps: createMasterFailureSteps("kill"),
    expects: ONE_FAILOVER,
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "stop",
    title: "The master's process is stopped gracefully",
    description: "The master receives SIGTERM from outside Vedette, without a prior switchover.",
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
      "An unresponsive master may only be slow, so the Sentinels wait for down-after before they fail over. When the frozen master resumes, it must become a replica before it accepts a write.",
    requirements: ["candidate"],
    steps: createMasterFailureSteps("hang"),
    expects: { ...ONE_FAILOVER, secondMaster: RESUMED_MASTER },
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "old-master-return",
    title: "The old master restarts under load",
    description: "The old master is restarted after a failover. It must not accept any writes.",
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
    title: "The master is partitioned, but clients can still reach it",
    description:
      "The hardest case: the Sentinels promote a replica while the old master keeps accepting writes, which are then lost.",
    requirements: ["candidate"],
    steps: [{ do: "isolate-master" }, { do: "await-other-master" }],
    expects: {
      ...ONE_FAILOVER,
      lostWrites: createReportOnlyMode(
        "writes that an isolated master acknowledges never reach a replica, and asynchronous replication cannot prevent their loss",
      ),
      secondMaster: createReportOnlyMode("an isolated master cannot know that it was replaced"),
    },
    alert: "RedisFailoverHappened",
    caveat:
      "The partition is simulated: the master's password is changed and its replicas and Sentinels are disconnected, so they cannot reconnect while its clients keep working. The network is not changed.",
  },
  {
    id: "unplugged",
    title: "The master is disconnected from the network",
    description:
      "The master is unreachable for all nodes and clients, and writes fail until the Sentinels fail over. When it is reconnected, it must become a replica.",
    requirements: ["candidate", "network"],
    steps: [{ do: "unplug" }, { do: "await-other-master" }],
    expects: { ...ONE_FAILOVER, secondMaster: RECONNECTED_MASTER },
    alert: "RedisFailoverHappened",
    caveat: null,
  },
  {
    id: "sentinel-loss",
    title: "A Sentinel is killed, then the master",
    description:
      "With one Sentinel down, the remaining Sentinels still form a majority and complete the failover.",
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
    title: "The Sentinel majority is lost, then the master",
    description:
      "Without a Sentinel majority, no replica may be promoted. Writes fail until the Sentinels are running again.",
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
    description:
      "Failover does not depend on the supervisor: without it, the Sentinels fail over after down-after.",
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
      "Simulates a power failure for all processes: every node restarts with its data, and the correct node becomes master.",
    requirements: ["append-only"],
    steps: [{ do: "kill", target: "everything" }],
    expects: {
      promotions: null,
      writeGap: createReportOnlyMode("all nodes are down until they have restarted and loaded their data"),
      lostWrites: { check: "on disk" },
      secondMaster: CHECKED,
    },
    alert: "RedisNodeRestarted",
    caveat:
      "All processes are killed, but the host keeps running, so data that the servers had written to the page cache is not lost.",
  },
  {
    id: "disk-full",
    title: "The master's disk is full",
    description:
      "A master that cannot write to its disk rejects writes instead of losing them, and replies to PING with an error. The Sentinels mark it as down and promote a replica.",
    requirements: ["candidate", "append-only", "small-disk"],
    steps: [{ do: "fill-disk" }, { do: "await-other-master" }],
    expects: { ...ONE_FAILOVER, secondMaster: RESUMED_MASTER },
    alert: "RedisPersistenceFailing",
    caveat: null,
  },
  {
    id: "memory-full",
    title: "Keys without a TTL fill the master's memory",
    description:
      "A failover would not help, because the replicas have the same data. Vedette must name their prefix, and not the sessions next to it.",
    requirements: ["disposable", "replica", "supervisor", "census"],
    steps: [{ do: "diagnose", cause: "full-memory" }],
    expects: { ...NO_FAILOVER, writeGap: createReportOnlyMode("a full master rejects writes") },
    alert: "RedisWritesFailing",
    caveat: "The drill lowers maxmemory and disables eviction while it runs.",
  },
  {
    id: "overload",
    title: "Clients keep the master's main thread busy",
    description:
      "No single command is slow, but all clients wait. Vedette must name the command and its clients, and no node may be promoted.",
    requirements: ["disposable", "supervisor"],
    steps: [{ do: "diagnose", cause: "busy-master" }],
    expects: NO_FAILOVER,
    alert: "RedisMainThreadBusy",
    caveat: null,
  },
  {
    id: "restore",
    title: "All data is lost and restored from a backup",
    description:
      "Tests that a backup can be restored. Every data directory is deleted, and the drill measures the time until clients can write again.",
    requirements: ["disposable"],
    steps: [
      { do: "back-up" },
      { do: "observe", span: { downAfters: 0, ms: 500 } },
      { do: "destroy" },
      { do: "restore" },
    ],
    expects: {
      promotions: null,
      writeGap: createReportOnlyMode("all nodes are down until the restore completes"),
      lostWrites: { check: "backed up" },
      secondMaster: CHECKED,
    },
    alert: "RedisWritesFailing",
    caveat:
      "Writes made after the backup are lost, as in a real disaster. The backup interval determines how much data you can lose.",
  },
];

/** Returns the drill scenario with the given ID, or null if there is none. */
export function findDrillScenario(id: string): DrillScenario | null {
  return DRILL_SCENARIOS.find((scenario) => scenario.id === id) ?? null;
}
