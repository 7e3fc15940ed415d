import { execFile } from "node:child_process";
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { copyPackageTo, runVedetteInProcess, waitForHealthSuccess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

async function startCluster(yaml: string): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
  onTestFinished(() => cluster.destroy());
  return cluster;
}

it("says in `up` that the nodes need a restart after an upgrade has changed their scripts", async () => {
  const cluster = await startCluster(ONE_SENTINEL_YAML);
  const cli = copyPackageTo(cluster.dir);
  const run = async (...args: string[]) =>
    (await promisify(execFile)(process.execPath, [cli, ...args], { cwd: cluster.dir })).stderr;
  const script = join(cluster.dir, "package/assets/lib/safety-copies.sh");
  appendFileSync(script, "# A comment needs no restart.\n");
  expect(await run("up")).not.toContain("requires a restart");
  appendFileSync(script, "max_copies=4\n");
  for (const _ of [1, 2])
    expect(await run("up")).toMatch(/scripts on redis-master.* requires a restart .*vedette\S* restart/);
  await run("restart", "--yes");
  expect(await run("up")).not.toContain("requires a restart");
});

it("ends a production cluster's backups only with consent, and warns once", async () => {
  const schedule = 'backup: { schedule: "0 2 * * *" }\n';
  const cluster = await startCluster(`${ONE_SENTINEL_YAML}production: true\n${schedule}`);
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(schedule, "backup: { schedule: off }\n"));
  for (const command of ["up", "restart"])
    expect(await runVedetteInProcess(cluster.dir, command, "--yes")).toMatchObject({
      code: 2,
      err: expect.stringMatching(/still selects production\s+nothing was changed[^]*up --accept backups/),
    });
  const listWarnings = async (...flags: string[]) => {
    const { code, err } = await runVedetteInProcess(cluster.dir, "up", ...flags);
    expect(code, err).toBe(0);
    return err.match(/warning: .*protections.*/g) ?? [];
  };
  for (const flags of [["--dry-run"], ["--accept", "backups"]])
    expect(await listWarnings(...flags)).toEqual([expect.stringContaining("scheduled backups")]);
  expect(await listWarnings("--yes")).toEqual([]);
});

it("logs no errors on an idle cluster with TLS", async () => {
  const cluster = await startCluster(`${ONE_SENTINEL_YAML}security: on\n`);
  await waitForHealthSuccess(cluster.dir);
  const { logs } = cluster.runtime.paths;
  const listErrors = () =>
    readdirSync(logs).flatMap((name) => readFileSync(join(logs, name), "utf8").match(/.*error.*/gi) ?? []);
  const before = listErrors();
  await sleep(15_000); // allow-sleep: nothing may happen during this time
  for (const command of ["status", "doctor"]) await runVedetteInProcess(cluster.dir, command);
  expect(listErrors()).toEqual(before);
});
