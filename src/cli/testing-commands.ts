import { JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";
import { DRILL_ROUTES, IN_CLUSTER } from "./command-routes.ts";

/** The commands that test replication, failover and performance. */
export const TESTING_COMMANDS = defineCommandGroup("Testing", [
  {
    usage: "test-replication",
    summary: "write to the master and measure how long each replica takes to receive the write",
    options: [JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () =>
      (await import("../features/drills/test-replication-command.ts")).runTestReplicationCommand,
  },
  {
    usage: "test-failover",
    summary: "kill the master and measure the failover; an alias of `drill kill`",
    options: [JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/drills/drill-command.ts")).runTestFailoverCommand,
  },
  {
    usage: "drill [scenario]",
    summary: "run one or all failure scenarios under load, and evaluate the impact",
    argument: "scenario from --list, or `all`",
    options: [
      ["--list", "list the drills"],
      ["--runs <count>", "run each drill this many times and report medians (default 1)"],
      ["--through <route>", "how clients find the master: sentinels (default) or proxy"],
      ["--sandbox", "run on a temporary copy of the cluster, on free ports"],
      ["--report <file>", "write a report as a single HTML file"],
      JSON_OPTION,
    ],
    runs: DRILL_ROUTES,
    load: async () => (await import("../features/drills/drill-command.ts")).runDrillCommand,
  },
  {
    usage: "benchmark",
    summary: "run redis-benchmark on the master, and delete its test keys afterwards",
    options: [
      ["--read-replicas", "measure reads on the replicas too"],
      ["--requests <count>", "requests per test (default 100000)"],
      ["-c, --clients <count>", "number of connections (default 50)"],
      ["-d, --data-size <bytes>", "value size (default 64)"],
      ["-P, --pipeline <count>", "commands per round trip (default 1)"],
      ["-t, --tests <names>", "set,get,incr,lpush,rpush,hset,sadd,ping (default set,get)"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/drills/benchmark/benchmark-command.ts")).runBenchmarkCommand,
  },
]);
