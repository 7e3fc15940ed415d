import { cpSync, mkdtempSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, onTestFinished } from "vitest";
import { getBackupDir, type RuntimeKind } from "../../../src/config/topology.ts";
import { runVedetteAsync } from "../cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

// The recovery of a lost cluster's data, for any runtime.

/** Runs `vedette` for one cluster and returns its trimmed stdout. Throws with its stderr if it fails. */
export type VedetteRunner = (...args: string[]) => Promise<string>;

/** Returns a runner for the built CLI in a directory. */
export const createRunner =
  (dir: string): VedetteRunner =>
  async (...args) => {
    const { code, out, err } = await runVedetteAsync(dir, ...args);
    if (code !== 0) throw new Error(`vedette ${args.join(" ")} exited with ${code}:\n${out}${err}`);
    return out.trim();
  };

/** The `backup` keys that the steps need. */
export const ARCHIVE_SETTINGS = { pointInTime: true, archiveInterval: "5s" };

async function waitUntilArchived(run: VedetteRunner): Promise<void> {
  const now = Date.now() + 1_000;
  const isArchived = async () => {
    const { archive } = JSON.parse(await run("backup", "list", "--json")) as {
      archive: { spans: { until: string }[] };
    };
    return archive.spans.some(({ until }) => Date.parse(until) > now);
  };
  await waitFor("the archive reaches the present", isArchived, { timeoutMs: 120_000, intervalMs: 2_000 });
}

/** Gives the cluster that will be lost a backup, and a later write that only its archive has. */
export async function prepareLostCluster(run: VedetteRunner): Promise<void> {
  await run("connect-master", "--", "SET", "order", "backed-up");
  await run("backup");
  await run("connect-master", "--", "SET", "order", "archived");
  await waitUntilArchived(run);
}

/** Reads the lost cluster's name and the end of its last time range from `backup list`, as an operator does. */
async function findLostCluster(run: VedetteRunner): Promise<{ name: string; time: string }> {
  const listing = await run("backup", "list");
  const [, time = "", name = ""] = [...listing.matchAll(/ to (\S+) \((\S+), other cluster\)/g)].at(-1) ?? [];
  expect(name, listing).not.toBe("");
  return { name, time };
}

async function checkAndCommit(run: VedetteRunner): Promise<void> {
  expect(await run("connect-master", "--", "GET", "order")).toBe("archived");
  await run("restore", "--commit", "--yes");
}

/** Recovers into a cluster that has never been started: local processes and Docker. */
export async function recoverBeforeStart(run: VedetteRunner): Promise<void> {
  const { name, time } = await findLostCluster(run);
  await run("restore", "--to-time", time, "--yes");
  await run("health", "--wait", "60s");
  await checkAndCommit(run);
  await run("backup", "import", name, "--yes");
  expect(await run("backup", "list")).toContain(`(${name}, imported)`);
}

/** Recovers into an empty cluster that is running, and already has its own backup and archive: hosts and Kubernetes. */
export async function recoverAfterStart(run: VedetteRunner): Promise<void> {
  await waitUntilArchived(run);
  await run("backup");
  const { name, time } = await findLostCluster(run);
  await expect(run("restore", "--to-time", time, "--yes")).rejects.toThrow(`--from-cluster ${name}`);
  await expect(run("restore", "--to-time", "latest", "--yes")).rejects.toThrow("unclear which cluster");
  await run("backup", "verify", "--all", "--from-cluster", name);
  await run("restore", "--to-time", "latest", "--from-cluster", name, "--yes");
  await checkAndCommit(run);
  await run("backup", "import", name, "--yes");
  const listing = await run("backup", "list");
  expect(listing).toContain(`${time} (${name}, imported)`);
  expect(listing).toMatch(/Z \(\S+, this cluster\)/);
  await expect(run("restore", "latest", "--yes")).rejects.toThrow("the choice of backup is ambiguous");
  expect(await run("restore", "--to-time", time, "--inspect", "--", "GET", "order")).toBe("archived");
}

/**
 * Destroys a cluster on this host, and calls `recover` for a new directory that has only its `vedette.yaml` and backups.
 *
 * @param yaml additional keys of `vedette.yaml`
 */
export async function testClusterLoss(
  kind: RuntimeKind,
  yaml: string,
  recover: (run: VedetteRunner) => Promise<void>,
): Promise<void> {
  const backupYaml = `backup: ${JSON.stringify(ARCHIVE_SETTINGS)}\n`;
  const lost = await LiveCluster.createAndStart(
    ONE_SENTINEL_YAML + backupYaml + yaml,
    { supervisor: true },
    kind,
  );
  const dir = mkdtempSync(`${lost.dir}-replacement-`);
  try {
    await prepareLostCluster(createRunner(lost.dir));
    await lost.runtime.supervisor.stop(5_000);
    const backups = relative(lost.dir, getBackupDir(lost.topology));
    for (const name of ["vedette.yaml", backups])
      cpSync(join(lost.dir, name), join(dir, name), { recursive: true });
  } finally {
    await lost.destroy();
  }
  onTestFinished(() => LiveCluster.open(dir, kind).destroy());
  await recover(createRunner(dir));
}
