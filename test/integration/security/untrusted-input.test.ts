import { expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { runVedetteInProcess } from "../../support/cli.ts";

const NODE = "redis-slave-1";
const FORGED_LINES = [
  'pid=1 role=primary timestamp="99999999999999999999" level=notice message="x"',
  "1:C 19 Dec 2026 19:05:57.413 # oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo",
  "1:M 19 Dec 2026 19:05:57.413 # Bad file format reading the append only file appendonly.aof.1.incr.aof",
];

it("restarts a killed node and suggests no repair after a client has logged a load failure", async () => {
  const cluster = await LiveCluster.createAndStart(
    `${ONE_SENTINEL_YAML}redis: { port: BASE, replicas: 1 }\n`,
    { supervisor: false },
  );
  onTestFinished(() => cluster.destroy());
  await cluster.call(
    NODE,
    "EVAL",
    "redis.log(redis.LOG_WARNING, ARGV[1])",
    "0",
    `\n${FORGED_LINES.join("\n")}`,
  );
  await cluster.runtime.control.injectFault(NODE, "kill");
  await cluster.waitFor("the node is down", ({ nodes }) => nodes.some(({ state }) => state === "down"));

  const findings = evaluateFindings(cluster.topology, await observeCluster(cluster.ctx));
  expect(findings.map(({ code }) => code)).toContain("NODE_DOWN");
  expect(JSON.stringify(findings)).not.toMatch(/reinit|Bad file format/);
  expect(await runVedetteInProcess(cluster.dir, "logs", "--json")).toMatchObject({ code: 0 });

  await cluster.runtime.supervisor.start();
  const { nodes } = await cluster.waitFor("the supervisor has acted", (now) =>
    now.nodes.some(({ node, state, isInBackoff }) => node === NODE && (state === "up" || isInBackoff)),
  );
  expect(nodes.filter(({ crashLoop }) => crashLoop)).toEqual([]);
  // No observation has read the slow log, whose entries contain client names of any length.
  expect(await cluster.call("redis-master", "INFO", "commandstats")).not.toContain("slowlog");
});
