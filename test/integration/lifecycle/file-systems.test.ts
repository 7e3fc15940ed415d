import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runVedetteSync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { mountWithoutHardLinks } from "../../support/faults/file-systems.ts";

it("refuses to start with a data directory on a file system without hard links", async ({ skip }) => {
  const cluster = await LiveCluster.create("redis: { port: BASE, replicas: 2, dataDir: disk }\n");
  onTestFinished(() => cluster.destroy());
  const disk = join(cluster.dir, "disk");
  mkdirSync(disk);
  skip(!(await mountWithoutHardLinks(disk)), "mounting a file system requires root");
  for (const args of [["up", "--dry-run"], ["up"], ["start", "redis-master"]]) {
    const { code, out, err } = runVedetteSync(cluster.dir, ...args);
    expect(code, out + err).toBe(1);
    expect(err).toContain(`${disk}/redis-master does not support hard links`);
  }
  expect(readdirSync(disk)).toEqual([]);
  expect((await cluster.runtime.nodes.inspect()).filter(({ pid }) => pid !== null)).toEqual([]);
});
