import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { listOpenIncidents, toIncidentJson } from "../../../src/cluster/incident.ts";
import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { INCIDENTS_RECORD } from "../../../src/state/incident-record.ts";
import { getScheduledRunRecord } from "../../../src/state/state-records.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const WRITE_ORDERS = "for i=1,100 do redis.call('SET','order:'..i,i) end";

async function startCluster(prepareDir?: (dir: string) => void) {
  const yaml = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}backup: {}\n`;
  const cluster = await LiveCluster.create(yaml, 10, "local", prepareDir);
  onTestFinished(() => cluster.destroy());
  await cluster.up({ supervisor: true });
  const master = await cluster.getMaster();
  await cluster.call(master, "EVAL", WRITE_ORDERS, "0");
  const { store } = cluster.runtime;
  const run = async (...args: string[]) => {
    const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
    expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
    return out;
  };
  await waitFor("the first backup has run", () => store.read(getScheduledRunRecord("prune")), {
    timeoutMs: 40_000,
  });
  const flushAndGetAdvice = async () => {
    await cluster.call(master, "FLUSHALL");
    const listOpen = async () => listOpenIncidents({ incidents: await store.read(INCIDENTS_RECORD) });
    await waitFor("an incident opens", async () => (await listOpen()).length > 0, { timeoutMs: 30_000 });
    const incidents = await listOpen();
    expect(incidents).toMatchObject([{ kind: "mass-deletion", amount: "100 keys in database 0" }]);
    return toIncidentJson(cluster.topology, incidents[0]!).action;
  };
  return { cluster, master, run, flushAndGetAdvice };
}

it("restores the first orders of a cluster without backup settings after FLUSHALL", async () => {
  const { cluster, master, run, flushAndGetAdvice } = await startCluster();
  await run("health");
  const { id } = JSON.parse(await run("backup", "show", "latest", "--json")) as BackupManifest;
  expect(await flushAndGetAdvice()).toContain(`restore ${id} --keys`);
  await run("restore", id, "--keys", "*", "--yes");
  expect(await cluster.call(master, "DBSIZE")).toBe(100);
}, 120_000);

it("stays healthy if the default backup fails, and still reports a flush", async () => {
  const { run, flushAndGetAdvice } = await startCluster((dir) => writeFileSync(join(dir, "backups"), ""));
  expect(await run("health", "--json")).toContain("which failed");
  expect(await run("status", "--json")).toContain("BACKUP_FAILED");
  await run("up");
  expect(await flushAndGetAdvice()).toContain("no usable backup");
}, 120_000);
