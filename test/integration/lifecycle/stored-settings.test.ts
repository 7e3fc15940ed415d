import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

// Each test edits a key that says where the cluster's data or backups are.

let cluster: LiveCluster;

beforeEach(async () => {
  cluster = await LiveCluster.createAndStart(`redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}`);
  await cluster.writeReplicated("kept", "yes");
});
afterEach(() => cluster.destroy());

/** Runs a command that must exit with `expectedCode`, and returns its output. */
async function run(expectedCode: number, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteAsync(cluster.dir, ...args);
  expect(code, `${args.join(" ")}\n${out}${err}`).toBe(expectedCode);
  return out + err;
}

function editConfig(from: string | RegExp, to: string): void {
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
}

async function expectDataKept(): Promise<void> {
  cluster.disconnect();
  cluster = LiveCluster.open(cluster.dir);
  expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("yes");
}

it("refuses a new name instead of starting an empty cluster, and moves the data as advised", async () => {
  const { name, stateDir } = cluster.topology;
  const { id } = JSON.parse((await runVedetteAsync(cluster.dir, "backup", "--json")).out);
  editConfig(name, "renamed");
  expect(await run(1, "up", "--yes")).toContain(`name: ${name}`);
  editConfig("renamed", name);
  await run(0, "down");
  editConfig(name, "renamed");
  expect(await run(1, "up", "--yes")).toContain(stateDir);
  expect(existsSync(join(dirname(stateDir), "renamed", "cluster.json"))).toBe(false);
  await run(0, "restore", id, "--yes");
  await run(0, "restore", "--commit", "--yes");
  await run(0, "up");
  await expectDataKept();
});

it("refuses a new dataDir on a running cluster, and then stops it so that the data can be moved", async () => {
  editConfig("replicas: 1", "replicas: 1, dataDir: data");
  const refusal = await run(2, "up", "--no-supervisor");
  await run(0, "down");
  for (const [, from = "", to = ""] of refusal.matchAll(
    /is in (\S+), but it would load data from (\S+)$/gm,
  )) {
    mkdirSync(dirname(to), { recursive: true });
    renameSync(from, to);
  }
  await run(0, "up", "--no-supervisor");
  await expectDataKept();
});

it.each(["databases: 4", "appendfilename: other.aof"])(
  "refuses %s instead of advising a restart that would be refused",
  async (directive) => {
    editConfig("replicas: 1", `replicas: 1, config: { ${directive} }`);
    expect(await run(2, "up", "--no-supervisor")).toContain("would not load their existing data");
  },
);

it("says where the earlier backups are after backup.dir has changed", async () => {
  await run(0, "backup");
  editConfig(/^backup: \{/m, "backup: { dir: elsewhere,");
  const earlier = cluster.topology.backup.dir;
  expect(await run(0, "up", "--no-supervisor")).toContain(`--store ${earlier}`);
  expect(await run(0, "backup", "list", "--store", earlier)).toContain("verified");
  await run(0, "backup");
  expect(await run(0, "up", "--no-supervisor")).not.toContain("--store");
});
