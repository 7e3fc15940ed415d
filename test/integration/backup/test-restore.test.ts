import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { getScheduledRunRecord, RESTORE_TEST_RECORD } from "../../../src/state/state-records.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { isCommandField, readDocumentedFields } from "../../support/pages/documented-fields.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const WEEKLY = 'drill: "0 4 * * 0"';

async function runJson({ dir }: { dir: string }, ...args: string[]) {
  const { code, out } = await runVedetteInProcess(dir, ...args, "--json");
  return { code, ...JSON.parse(out) };
}

async function getChecklistResult(cluster: LiveCluster): Promise<string> {
  const { items } = await runJson(cluster, "doctor", "--production");
  return items.find(({ item }: { item: string }) => item === "restore-tested").result;
}

async function listTestFindings(cluster: LiveCluster): Promise<string[]> {
  const { findings } = await runJson(cluster, "status");
  return findings
    .map(({ code }: { code: string }) => code)
    .filter((code: string) => /DRILL|_TEST/.test(code));
}

/** Returns the paths of the store's files whose names match, in the order of their names. */
function listStoredFiles({ topology: { backup } }: LiveCluster, pattern: RegExp): string[] {
  const getId = (name: string) => name.replace(/\.(?:rdb|json).*/, "");
  const names = readdirSync(backup.dir).filter((name) => pattern.test(name));
  return names.toSorted((a, b) => getId(a).localeCompare(getId(b))).map((name) => join(backup.dir, name));
}

/** Deletes or alters a file until the test ends. */
function damageFile(file: string, damage: "delete" | "alter"): void {
  const content = readFileSync(file);
  onTestFinished(() => writeFileSync(file, content));
  if (damage === "delete") rmSync(file);
  else
    writeFileSync(
      file,
      content.map((byte, index) => (index === content.length - 5 ? ~byte : byte)),
    );
}

async function archiveUpToNow(cluster: LiveCluster): Promise<void> {
  const now = Date.now();
  const isArchived = async () =>
    Date.parse((await runJson(cluster, "backup", "archive")).spans?.at(-1)?.until) > now;
  await waitFor("the archive to reach the present", isArchived, { timeoutMs: 30_000, intervalMs: 500 });
}

/** Makes the supervisor run the scheduled test now, and returns the record of that run. */
async function runScheduledTest({ runtime: { store } }: LiveCluster) {
  const record = getScheduledRunRecord("drill");
  const before = await waitFor("the schedule", () => store.read(record), { timeoutMs: 30_000 });
  await store.write(record, { ...before, isRequested: true });
  const readFinished = async () => {
    const run = await store.read(record);
    return run?.at !== before.at && run?.running === false ? run : null;
  };
  return waitFor("the scheduled test", readFinished, { timeoutMs: 60_000 });
}

describe("an encrypted archive in a cluster without the private key", () => {
  const shared = useSharedCluster(async () => {
    const identity = await generateIdentity();
    const backup = `{ pointInTime: true, ${WEEKLY}, recipients: [${await identityToRecipient(identity)}] }`;
    const cluster = await LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}backup: ${backup}\n`);
    writeFileSync(join(cluster.dir, "key"), identity);
    writeFileSync(join(cluster.dir, "other-key"), await generateIdentity());
    for (const key of ["a", "b", "c"]) {
      await cluster.writeReplicated(key, "1");
      await archiveUpToNow(cluster);
    }
    return cluster;
  });
  const testWithKey = (...args: string[]) => runJson(shared(), "test-restore", "--identity", "key", ...args);

  it("passes with the key, satisfies the checklist, and changes neither the store nor the cluster", async () => {
    const cluster = shared();
    await cluster.runtime.store.write(RESTORE_TEST_RECORD, null);
    expect(await listTestFindings(cluster)).toEqual(["RESTORE_TEST_DUE"]);
    expect(await getChecklistResult(cluster)).toBe("fail");
    const readState = async () => [
      listStoredFiles(cluster, /./).map((file) => [file, readFileSync(file, "hex")]),
      String(await cluster.call(await cluster.getMaster(), "INFO", "persistence")).match(
        /^(rdb_changes|aof_current_size).*/gm,
      ),
    ];
    const before = await readState();
    // Neither a running archive run nor a backup blocks the test.
    for (const task of ["archive", "backup"] as const) {
      const lock = await cluster.runtime.store.acquireLock(task);
      onTestFinished(() => lock.release());
    }
    const { code, ...result } = await testWithKey();
    expect({ code, ...result }).toMatchObject({
      code: 0,
      result: "passed",
      source: "archive",
      keys: { db0: 3 },
    });
    expect(Object.keys(result).filter(isCommandField).toSorted()).toEqual(
      readDocumentedFields("test-restore").toSorted(),
    );
    expect(await readState()).toEqual(before);
    expect(await listTestFindings(cluster)).toEqual([]);
    expect(await getChecklistResult(cluster)).toBe("pass");
  });

  it("passes on a machine without the cluster, and records nothing there", async () => {
    const { dir, topology } = shared();
    const workstation = join(dir, "workstation");
    mkdirSync(workstation);
    const source = ["--store", topology.backup.dir, "--from-cluster", topology.name];
    expect(
      await runJson({ dir: workstation }, "test-restore", "--identity", "../key", ...source),
    ).toMatchObject({
      code: 0,
      cluster: topology.name,
      keys: { db0: 3 },
      recorded: false,
    });
    expect(readdirSync(workstation)).toEqual([]);
  });

  it.each([
    ["no key", [], /encrypted/],
    ["a wrong key", ["--identity", "other-key"], /wrong key/],
  ])("has an unknown result with %s, which raises no alert", async (_, args, problem) => {
    expect(await runJson(shared(), "test-restore", ...args)).toMatchObject({
      code: 1,
      result: "unknown",
      problem: expect.stringMatching(problem),
      recorded: false,
    });
  });

  it.each(["delete", "alter"] as const)("fails and names a segment after a %s", async (damage) => {
    const cluster = shared();
    const segment = listStoredFiles(cluster, /\.aof\./).at(-2)!;
    damageFile(segment, damage);
    expect(await testWithKey()).toMatchObject({
      code: 1,
      result: "failed",
      problem: expect.stringContaining(segment.split("/").at(-1)!),
    });
    expect(await listTestFindings(cluster)).toEqual(["DRILL_FAILED"]);
    expect(await getChecklistResult(cluster)).toBe("fail");
  });

  it.each(["delete", "alter"] as const)("fails after a %s of the chain's manifest", async (damage) => {
    damageFile(listStoredFiles(shared(), /^chain-[\w-]+\.json$/).at(-1)!, damage);
    expect(await testWithKey()).toMatchObject({
      code: 1,
      result: "failed",
      problem: expect.stringContaining(".json is"),
    });
  });

  it("passes again after the runbook's commands have replaced a damaged chain", async () => {
    const cluster = shared();
    rmSync(listStoredFiles(cluster, /\.aof\./).at(-2)!);
    expect(await testWithKey()).toMatchObject({ result: "failed" });
    await runJson(cluster, "backup", "verify", "--all", "--identity", "key");
    await archiveUpToNow(cluster);
    expect(await testWithKey()).toMatchObject({ result: "passed", keys: { db0: 3 } });
  });
});

it("passes for an empty data set, without the advice to choose another time", async () => {
  const cluster = await LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}backup: { pointInTime: true }\n`);
  onTestFinished(() => cluster.destroy());
  await cluster.writeReplicated("a", "1");
  await archiveUpToNow(cluster);
  await cluster.call(await cluster.getMaster(), "DEL", "a");
  await cluster.waitForConvergence();
  const testRestore = async () => {
    await archiveUpToNow(cluster);
    const run = await runVedetteInProcess(cluster.dir, "test-restore");
    return run.out.includes("restored 0 keys") ? run : null;
  };
  const { code, err } = await waitFor("an empty archive", testRestore, { timeoutMs: 30_000 });
  expect(code).toBe(0);
  expect(err).toMatch(/ends at .* ago\)/);
  expect(err).not.toContain("has no keys");
});

describe("a cluster without an archive", () => {
  const shared = useSharedCluster(async () => {
    const yaml = `${ONE_SENTINEL_YAML}backup: { ${WEEKLY} }\n`;
    const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
    for (const key of ["a", "b"]) {
      await cluster.writeReplicated(key, "1");
      expect(await runJson(cluster, "backup")).toMatchObject({ code: 0 });
    }
    return cluster;
  });

  it("reports a damaged backup at the scheduled test, until a test passes", async () => {
    const cluster = shared();
    const file = listStoredFiles(cluster, /\.rdb/).at(-1)!;
    const content = readFileSync(file);
    damageFile(file, "alter");
    expect((await runScheduledTest(cluster)).error).toContain(file.split("/").at(-1));
    expect(await listTestFindings(cluster)).toEqual(["DRILL_FAILED"]);
    writeFileSync(file, content);
    const { out } = await runVedetteInProcess(cluster.dir, "test-restore");
    expect(out).toMatch(/^the restore test passed: restored 2 keys as of .* from dump-/);
    expect(await listTestFindings(cluster)).toEqual([]);
  });

  it.each([/\.rdb/, /^dump.*\.json$/])(
    "does not use an older backup if the newest lacks %s",
    async (pattern) => {
      damageFile(listStoredFiles(shared(), pattern).at(-1)!, "delete");
      expect(await runJson(shared(), "test-restore")).toMatchObject({
        code: 1,
        result: "failed",
        source: null,
      });
    },
  );

  it("has an unknown result if the store cannot be read", async () => {
    const { dir } = shared().topology.backup;
    renameSync(dir, `${dir}.moved`);
    writeFileSync(dir, "");
    onTestFinished(() => (rmSync(dir), renameSync(`${dir}.moved`, dir)));
    expect(await runJson(shared(), "test-restore")).toMatchObject({ code: 1, result: "unknown" });
  });
});
