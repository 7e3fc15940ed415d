import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { DAY_MS } from "../../../src/base/units.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const KEEP_NOTHING = "keep: { hourly: 0, daily: 0, weekly: 0, monthly: 0 }";

async function startCluster(): Promise<LiveCluster> {
  const yaml = `redis: { port: BASE, replicas: 0 }\n${ONE_SENTINEL_YAML}backup: { ${KEEP_NOTHING} }\n`;
  const cluster = await LiveCluster.createAndStart(yaml);
  onTestFinished(() => cluster.destroy());
  return cluster;
}

async function run({ dir }: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteAsync(dir, ...args);
  expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
  return out;
}

it("does not prune what the same state directory has stored in a shared store from another machine", async () => {
  const cluster = await startCluster();
  const { dir } = cluster.topology.backup;
  const { id } = JSON.parse(await run(cluster, "backup", "--json"));
  const manifest = JSON.parse(readFileSync(join(dir, `${id}.json`), "utf8"));
  const time = new Date(Date.now() - 30 * DAY_MS).toISOString();
  const origin = { ...manifest.origin, host: "the-original" };
  writeFileSync(join(dir, `${id}.json`), JSON.stringify({ ...manifest, time, origin }));
  await run(cluster, "backup");
  // A store in the project's directory was moved or copied along with it.
  const { backups } = JSON.parse(await run(cluster, "backup", "prune", "--json"));
  expect(backups).toContainEqual({ id, keepReasons: [] });

  const other = await LiveCluster.create();
  onTestFinished(() => other.destroy());
  const shared = join(other.dir, "shared");
  renameSync(dir, shared);
  expect(await run(cluster, "backup", "prune", "--apply", "--yes", "--store", shared)).toContain(
    "the-original",
  );
  expect(readdirSync(shared)).toContain(`${id}.json`);
  await run(cluster, "backup", "delete", id, "--yes", "--store", shared);
});

it.each(["", "2026-01"])(
  "does not take the corrupt heartbeat '%s' for silence at an import",
  async (text) => {
    const live = await startCluster();
    const { dir } = live.topology.backup;
    const { origin } = JSON.parse(await run(live, "backup", "--json"));
    const heartbeat = join(dir, `cluster-${origin.id}.heartbeat`);
    writeFileSync(heartbeat, text);
    const rehearsal = await LiveCluster.create(`backup: { dir: ${dir} }\n`);
    onTestFinished(() => rehearsal.destroy());
    const importing = runVedetteAsync(rehearsal.dir, "backup", "import", live.topology.name, "--yes");
    // The live cluster's next heartbeats come after the import has read the corrupt one.
    const resumeAt = Date.now() + 5_000;
    const beat = async (): Promise<null> => {
      if (Date.now() > resumeAt) writeFileSync(heartbeat, new Date().toISOString());
      return null;
    };
    const hasEnded = () => Promise.race([importing, beat()]);
    expect(
      await waitFor("the import to end", hasEnded, { timeoutMs: 90_000, intervalMs: 500 }),
    ).toMatchObject({
      code: 1,
      err: expect.stringContaining("still writes to"),
    });
  },
);
