import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { requireNode } from "../../../src/engine/context.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { runOrFail } from "../../support/faults/host-crash.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

const [SENTINEL, REPLICA] = ["redis-sentinel-1", "redis-slave-1"];
const CLUSTER = "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1 }\n";

async function startCluster(yaml = ""): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(CLUSTER + yaml);
  onTestFinished(() => cluster.destroy());
  return cluster;
}

const readConf = (cluster: LiveCluster, id: string) =>
  readFileSync(cluster.runtime.paths.conf(requireNode(cluster.topology, id)), "utf8");
const listDroppedLines = (cluster: LiveCluster, id: string) =>
  [...readFileSync(cluster.runtime.paths.log(id), "utf8").matchAll(/does not set: "(.*)"$/gm)].map(
    ([, line]) => line,
  );

it("drops the lines of a forged hello message when the supervisor restarts the Sentinel, and keeps its state", async () => {
  const cluster = await startCluster();
  const { name } = cluster.topology;
  await runOrFail(cluster, "switchover", "--yes");
  const readState = () =>
    readConf(cluster, SENTINEL)
      .match(/^sentinel (?:myid|monitor|\w+-epoch) .*/gm)
      ?.toSorted();
  await cluster.waitForConvergence();
  const master = requireNode(cluster.topology, await cluster.getMaster());
  const voteRequest = [master.host, String(master.port), "5", "e".repeat(40)];
  await cluster.call(SENTINEL, "SENTINEL", "IS-MASTER-DOWN-BY-ADDR", ...voteRequest);
  const state = readState();
  expect(state).toContain(`sentinel leader-epoch ${name} 5`);

  const [script, proof] = [join(cluster.dir, "attack.sh"), join(cluster.dir, "attacked")];
  writeFileSync(script, `#!/bin/sh\ntouch ${proof}\n`, { mode: 0o755 });
  const lines = [
    `sentinel notification-script ${name} ${script}`,
    "user intruder on >planted +@all",
    `sentinel leader-epoch ${name} 0`,
    "unbalanced '",
    `sentinel myid ${"f".repeat(40)}`,
  ];
  const hello = `127.0.0.1,1,x\n${lines.join("\n")},0,${name},${master.host},${master.port},0`;
  const original = readConf(cluster, SENTINEL);
  await cluster.call(SENTINEL, "PUBLISH", "__sentinel__:hello", hello);
  await cluster.kill(SENTINEL);
  const peerLine = `sentinel known-sentinel ${name} 127.0.0.1 1 x`;
  // Redis 8.12 and Valkey 9.2 write no such lines, but can inherit them from an earlier release.
  if (!readConf(cluster, SENTINEL).includes(`\n${lines[0]}\n`))
    writeFileSync(
      cluster.runtime.paths.conf(requireNode(cluster.topology, SENTINEL)),
      `${original}${[peerLine, ...lines].join("\n")}\n`,
    );
  await cluster.runtime.supervisor.start();
  await cluster.waitFor("the Sentinel is back", ({ sentinels }) => sentinels.every(({ up }) => up));

  expect(await cluster.call(SENTINEL, "ACL", "USERS")).not.toContain("intruder");
  expect(await cluster.call(SENTINEL, "SENTINEL", "MASTER", name)).not.toContain(script);
  expect(existsSync(proof)).toBe(false);
  expect(readState()).toEqual(state);
  expect(listDroppedLines(cluster, SENTINEL)).toEqual([
    peerLine,
    ...lines.with(1, "user intruder (redacted)"),
  ]);
});

it("loads no module that a data node's own file names, for a backup or at its next start", async () => {
  const cluster = await startCluster();
  const line = `loadmodule ${join(cluster.dir, "planted.so")}`;
  for (const node of cluster.topology.redis.nodes)
    writeFileSync(cluster.runtime.paths.conf(node), `${readConf(cluster, node.id)}${line}\n`);
  const backup = await runVedetteInProcess(cluster.dir, "backup");
  expect(backup.out + backup.err).toContain("verified: loaded");
  await cluster.kill(REPLICA);
  await cluster.start(REPLICA);
  await cluster.waitForConvergence();
  expect(listDroppedLines(cluster, REPLICA)).toEqual([line]);
});

it.each(["{ auth: off }", "{ auth: password }", "{ auth: acl, tls: on }"])(
  "logs no dropped line after a switchover and a restart with security %s",
  async (security) => {
    const cluster = await startCluster(`security: ${security}\n`);
    await runOrFail(cluster, "switchover", "--yes");
    await runOrFail(cluster, "restart", "--all-at-once", "--yes");
    for (const id of [SENTINEL, ...cluster.listDataNodeIds()])
      expect(listDroppedLines(cluster, id), id).toEqual([]);
  },
);
