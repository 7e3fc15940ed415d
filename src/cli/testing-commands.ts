import { JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";

/** The commands that test replication, failover and performance. */
export const TESTING_COMMANDS = defineCommandGroup("Testing", [
  {
    usage: "test-replication",
    summary: "write on the master, read on every replica, say how long each took",
    options: [JSON_OPTION],
    load: async () =>
      (await import("../features/drills/test-replication-command.ts")).runTestReplicationCommand,
  },
  {
    usage: "test-failover",
    summary: "make the master fail and watch the Sentinels move it",
    options: [["--fault <fault>", "kill, stop or hang (default kill)"], JSON_OPTION],
    load: async () => (await import("../features/drills/test-failover-command.ts")).runTestFailoverCommand,
  },
  {
    usage: "drill [scenario]",
    summary: "practise a failure under load, or all of them, and judge what it cost",
    options: [
      ["--list", "list the drills"],
      ["--runs <count>", "so often each, with medians (default 1)"],
      ["--through <route>", "clients find the master by sentinels (default) or by the proxy"],
      ["--sandbox", "on a throw-away copy of the cluster, on free ports"],
      ["--report <file>", "write a report to be looked at: one HTML file"],
      ["--json <file>", "write all figures as JSON, - for standard output (see docs/json-output.md)"],
    ],
    load: async () => (await import("../features/drills/drill-command.ts")).runDrillCommand,
  },
  {
    usage: "benchmark",
    summary: "redis-benchmark on the master, with its own keys, cleaned up afterwards",
    options: [
      ["--replicas", "measure reads on the replicas too"],
      ["-n, --requests <count>", "requests a test (default 100000)"],
      ["-c, --clients <count>", "connections (default 50)"],
      ["-d, --data-size <bytes>", "size of a value (default 64)"],
      ["-P, --pipeline <count>", "commands a round trip (default 1)"],
      ["-t, --tests <names>", "set,get,incr,lpush,rpush,hset,sadd,ping (default set,get)"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/drills/benchmark/benchmark-command.ts")).runBenchmarkCommand,
  },
]);
