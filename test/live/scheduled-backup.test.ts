import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { parseManifest } from "../../src/operations/backup/manifest.ts";
import { readText } from "../../src/runtimes/state/files.ts";
import { vedetteInline } from "../kit/cli.ts";
import { LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { scheduled } from "../../src/runtimes/notes.ts";

// Once a year: whatever happens here is made up for, and nothing begins by itself.
const YEARLY =
  'backup: { schedule: "0 0 1 1 *", jitter: 1ms, keep: { hourly: 1, daily: 0, weekly: 0, monthly: 0 } }\n';

const shared = sharedCluster(() => LiveCluster.started(ONE_SENTINEL + YEARLY, { steward: true }));
let cluster: LiveCluster;
beforeEach(async () => {
  cluster = shared();
  await cluster.settled();
});

const note = () => cluster.runtime.store.read(scheduled("backup"));

function ids(): string[] {
  const { backupDir } = cluster.topology;
  const names = readdirSync(backupDir).filter((name) => name.endsWith(".json"));
  const texts = names.flatMap((name) => readText(join(backupDir, name)) ?? []); // one may be pruned meanwhile
  return texts.map((text) => parseManifest(text)?.id ?? text);
}

it("a steward makes none for what was due before it knew of the schedule", async () => {
  const known = await until(note, { deadlineMs: 20_000 });
  expect(known).toMatchObject({ running: false, tries: 0, failed: null });
  expect(known?.handled).toBeGreaterThan(Date.now() - 367 * 86_400_000);
  expect(existsSync(cluster.topology.backupDir)).toBe(false);
});

const missed = { handled: 0, at: 0, running: false, tries: 0, failed: null };

it("it makes up for one that was missed, which goes on should the steward end", async () => {
  for (const node of cluster.redis())
    await cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", "30000");
  const script = "for i=1,40 do redis.call('SET',i,i) end";
  await cluster.call(await cluster.master(), "EVAL", script, "0");
  await cluster.runtime.store.write(scheduled("backup"), missed);
  const saving = async () => existsSync(join(cluster.topology.stateDir, "work"));
  expect(await until(saving, { deadlineMs: 20_000, everyMs: 5 })).toBe(true);
  await cluster.runtime.killSteward();
  expect(
    await until(async () => existsSync(cluster.topology.backupDir) && ids().length === 1, {
      deadlineMs: 30_000,
    }),
  ).toBe(true);
  expect(await until(async () => (await note())?.running === false, { deadlineMs: 10_000 })).toBe(true);
  expect(await note()).toMatchObject({ failed: null, tries: 1 });
  for (const node of cluster.redis()) await cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", "0");
});

it("one by hand does not make good what the schedule could not do, and the steward is asked to try again", async () => {
  const told = async () => (await vedetteInline(cluster.dir, "status")).out.includes("BACKUP_FAILED");
  const failed = { handled: Date.now(), at: Date.now(), running: false, tries: 4, failed: "no credentials" };
  await cluster.runtime.startSteward();
  await cluster.runtime.store.write(scheduled("backup"), failed);
  expect((await vedetteInline(cluster.dir, "backup")).code).toBe(0);
  expect(await told()).toBe(true);
  const done = await vedetteInline(cluster.dir, "backup", "--scheduled", "--json");
  expect(done, done.err).toMatchObject({ code: 0 });
  expect(JSON.parse(done.out)).toMatchObject({ failed: null });
  expect(await told()).toBe(false);
  expect(await vedetteInline(cluster.dir, "backup", "--scheduled", "--full")).toMatchObject({ code: 2 });
  await cluster.runtime.killSteward();
  const alone = await vedetteInline(cluster.dir, "backup", "--scheduled");
  expect(alone).toMatchObject({ code: 1, err: expect.stringContaining("does not run") });
});

it("it lets old ones go then, and keeps as many as wished", async () => {
  const first = await vedetteInline(cluster.dir, "backup", "--json");
  expect(first.code, first.err).toBe(0);
  const known = ids();
  await cluster.runtime.startSteward();
  await cluster.runtime.store.write(scheduled("backup"), missed);
  const pruned = async () => ids().length === 1 && !known.includes(ids()[0] ?? "");
  expect(await until(pruned, { deadlineMs: 30_000 })).toBe(true);
});
