import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { tryOrNull } from "../../../src/base/errors.ts";
import { tryReadText } from "../../../src/base/file-reads.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import { listAllNodes } from "../../../src/config/topology.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";

let hosts: LoopbackHosts;

beforeAll(async () => {
  hosts = await LoopbackHosts.create("security: on\nsentinel: { downAfter: 2m, failoverTimeout: 2m }\n");
  expect(await hosts.run("a", "up")).toMatchObject({ code: 0 });
});
afterAll(() => hosts.destroy());

it("logs no errors while idle, and asks for no restart", async () => {
  const listErrors = () =>
    hosts.names.flatMap((name) => {
      const topology = hosts.getTopology(name);
      return listAllNodes(topology)
        .filter(({ hostName }) => hostName === name)
        .flatMap(
          ({ id }) => readFileSync(getStatePaths(topology).log(id), "utf8").match(/.*error.*/gi) ?? [],
        );
    });
  const before = listErrors();
  await sleep(15_000); // allow-sleep: nothing may happen during this time
  expect(await hosts.run("a", "up")).toMatchObject({ code: 0, err: expect.not.stringContaining("restart") });
  expect(listErrors()).toEqual(before);
});

it(
  "reports a killed isolation fence on every host, until the node restarts",
  { timeout: 300_000 },
  async () => {
    const { dataDir } = hosts.getTopology("b").redis.nodes.find(({ id }) => id === "redis-b")!;
    const nodeDir = getStatePaths(hosts.getTopology("b")).redis("redis-b");
    expect(readdirSync(join(dataDir, "held/current")).join()).toContain("fence.");
    const readProcFile = (pid: string, name: string) => tryReadText(`/proc/${pid}/${name}`) ?? "";
    const runners = readdirSync("/proc").filter((pid) =>
      readProcFile(pid, "cmdline").endsWith(`\0${nodeDir}\0serve\0`),
    );
    // The fence consists of the runner's subshells.
    const subshells = runners.filter((pid) =>
      runners.includes(/^PPid:\s+(\d+)/m.exec(readProcFile(pid, "status"))?.[1] ?? ""),
    );
    for (const pid of subshells) tryOrNull(() => process.kill(Number(pid), "SIGKILL"));

    const listStopped = async (host: string) =>
      (JSON.parse((await hosts.run(host, "status", "--json")).out).findings as Finding[]).filter(({ code }) =>
        code.startsWith("NODE_SCRIPT"),
      );
    for (const host of hosts.names)
      await expect
        .poll(() => listStopped(host), { timeout: 150_000, interval: 3_000 })
        .toMatchObject([
          { node: "redis-b", message: expect.stringMatching(/but its isolation fence has stopped/) },
        ]);
    expect(await hosts.run("a", "restart", "redis-b", "--yes")).toMatchObject({ code: 0 });
    expect(await listStopped("a")).toEqual([]);
  },
);
