import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { listOpenIncidents, toIncidentJson } from "../../../src/cluster/incident.ts";
import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { INCIDENTS_RECORD } from "../../../src/state/incident-record.ts";
import { AOF_ARCHIVE_POSITION_RECORD, KEY_COUNT_BASELINE_RECORD } from "../../../src/state/state-records.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { asScheduledJob } from "../../support/recovery/scheduled-job.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const KEEP_ONE = { hourly: 1, daily: 0, weekly: 0, monthly: 0 };

async function createCluster(backup: object, options: { supervisor: boolean }) {
  const yaml = `${ONE_SENTINEL_YAML}backup: ${JSON.stringify(backup)}\n`;
  const cluster = await LiveCluster.createAndStart(yaml, options);
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const { store } = cluster.runtime;
  const master = await cluster.getMaster();
  const run = async (...args: string[]) => {
    const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
    expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
    return out;
  };
  const waitForReplicas = () =>
    cluster.waitFor("no replica lags", ({ nodes }) => nodes.every(({ lagBytes }) => !lagBytes));
  const listOpen = async () =>
    listOpenIncidents({ incidents: await store.read(INCIDENTS_RECORD) }).filter(
      ({ kind }) => kind === "mass-deletion",
    );
  const readAdvice = async () => toIncidentJson(cluster.topology, (await listOpen()).at(-1)!).action ?? "";
  return {
    cluster,
    run,
    listOpen,
    readAdvice,
    write: async (prefix: string, count: number) => {
      await cluster.call(master, "EVAL", `for i=1,${count} do redis.call('SET','${prefix}'..i,i) end`, "0");
      await waitForReplicas();
    },
    flush: async () => {
      await cluster.call(master, "FLUSHDB");
      await waitForReplicas();
    },
    countKeys: () => cluster.call(master, "DBSIZE"),
    backUp: async () => JSON.parse(await asScheduledJob(() => run("backup", "--json"))) as BackupManifest,
    waitForIncidents: (count: number) =>
      waitFor(`${count} open incidents`, async () => (await listOpen()).length >= count, {
        timeoutMs: 30_000,
        describeState: listOpen,
      }),
    /** Waits until the supervisor has counted the current keys. The slow log shows its requests. */
    waitForCount: async () => {
      await cluster.call(master, "CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-max-len", "1000");
      await cluster.call(master, "SLOWLOG", "RESET");
      const hasCounted = async () =>
        JSON.stringify(await cluster.call(master, "SLOWLOG", "GET", "-1")).includes(
          '"keyspace","commandstats"',
        );
      await waitFor("the supervisor to count the keys", hasCounted, { timeoutMs: 30_000 });
    },
    /** Runs the commands of the newest incident's advice, without its fallback. */
    followAdvice: async () => {
      const [advice = ""] = (await readAdvice()).split(" to copy the missing keys back");
      for (const command of advice.replace(/^.*?\brun /, "").split(", and then ")) {
        const args = command
          .replaceAll("'", "")
          .split(" ")
          .slice(1)
          .map((arg) => (arg === "FILE" ? join(cluster.dir, "backup.key") : arg));
        await run(...args, ...(args[0] === "restore" ? ["--yes"] : []));
      }
    },
  };
}

it("reports each flush with advice that restores all its keys, with or without an acknowledgment in between", async () => {
  const stage = await createCluster({ pointInTime: true }, { supervisor: true });
  const { run, write, flush, backUp, countKeys, waitForIncidents, waitForCount, followAdvice } = stage;
  await write("a", 200);
  await backUp();
  const flushAndRestore = async (openCount: number, keyCount: number) => {
    await waitForCount();
    await flush();
    await waitForIncidents(openCount);
    await followAdvice();
    expect(await countKeys()).toBe(keyCount);
  };
  await flushAndRestore(1, 200);
  await write("b", 300);
  await flushAndRestore(2, 500);
  await waitForCount();
  await flush();
  await waitForIncidents(3);
  await run("acknowledge", "--all", "--reason", "intended", "--yes");
  await write("c", 50);
  await flushAndRestore(1, 50);
  await waitForCount();
  expect(await stage.listOpen()).toHaveLength(1);
});

it("advises --identity if the archive is encrypted and the cluster has no private key", async () => {
  const identity = await generateIdentity();
  const backup = { pointInTime: true, recipients: [await identityToRecipient(identity)] };
  const stage = await createCluster(backup, { supervisor: true });
  writeFileSync(join(stage.cluster.dir, "backup.key"), identity, { mode: 0o600 });
  await stage.write("a", 200);
  await stage.backUp();
  await stage.waitForCount();
  await stage.flush();
  await stage.waitForIncidents(1);
  await stage.followAdvice();
  expect(await stage.countKeys()).toBe(200);
});

it.each(["the restarted supervisor", "the next backup"])(
  "advises the archive for a flush that %s notices",
  async (witness) => {
    const stage = await createCluster({ pointInTime: true }, { supervisor: false });
    const { cluster, run, write, flush, backUp } = stage;
    await run("backup", "archive");
    await write("a", 100);
    await backUp();
    await write("b", 100);
    await run("backup", "archive");
    // Another compression starts a new chain.
    const file = join(cluster.dir, "vedette.yaml");
    const readChain = async () => (await cluster.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD))?.chain;
    const first = await readChain();
    if (witness === "the next backup") {
      writeFileSync(file, readFileSync(file, "utf8").replace("true}", 'true,"compression":"none"}'));
      await waitFor(
        "a new chain",
        async () => (await run("backup", "archive"), (await readChain()) !== first),
        {
          timeoutMs: 30_000,
        },
      );
    }
    await write("c", 200);
    await flush();
    if (witness === "the next backup") await backUp();
    else await cluster.up({ supervisor: true });
    await stage.waitForIncidents(1);
    await stage.followAdvice();
    expect(await stage.countKeys()).toBe(400);
  },
);

it("advises the newest verified backup, and keeps it even if the incidents are lost", async () => {
  const stage = await createCluster({ keep: KEEP_ONE }, { supervisor: true });
  const { cluster, run, write, backUp, readAdvice } = stage;
  const failVerification = async ({ id, file }: BackupManifest) => {
    const path = join(cluster.topology.backup.dir, file);
    writeFileSync(path, readFileSync(path).toReversed());
    expect((await runVedetteInProcess(cluster.dir, "backup", "verify", id)).code).toBe(1);
  };
  await write("a", 200);
  const [oldest, older, newest] = [await backUp(), await backUp(), await backUp()];
  await failVerification(newest);
  await stage.flush();
  await stage.waitForIncidents(1);
  await waitFor("the advice", async () => (await readAdvice()).includes(`restore ${older.id} `), {
    timeoutMs: 10_000,
    describeState: readAdvice,
  });
  await failVerification(older);
  await stage.followAdvice();
  expect(await stage.countKeys()).toBe(200);

  await cluster.runtime.store.write(INCIDENTS_RECORD, null);
  await cluster.runtime.store.write(KEY_COUNT_BASELINE_RECORD, null);
  await backUp();
  await run("backup", "prune", "--apply", "--yes");
  expect(await run("backup", "show", oldest.id)).toContain(oldest.id);
});
