import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { describeError } from "../../../src/base/errors.ts";
import {
  commitRestoreOperation,
  rollBackRestoreOperation,
} from "../../../src/features/restore/finish-restore.ts";
import type { Runtime } from "../../../src/runtimes/runtime.ts";
import { RESTORE_RECORD } from "../../../src/state/restore-record.ts";
import { readAllTypes, writeAllTypes, type CommandClient } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";
import { writeSafetyCopy } from "../../support/recovery/safety-copies.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const [MASTER, FIRST, SECOND] = ["redis-master", "redis-slave-1", "redis-slave-2"];
const neverAborted = new AbortController().signal;

/** Starts a cluster that has every data type, and a backup in which each key has a different value. */
async function createCluster(yaml = "") {
  const cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML + yaml);
  onTestFinished(() => cluster.destroy());
  const createClient = (node: string): CommandClient => ({
    call: (command, ...args) => cluster.call(node, command, ...args.map(String)),
  });
  const tryRun = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const run = async (...args: string[]) => {
    const { code, out, err } = await tryRun(...args);
    expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
    return out + err;
  };
  const write = async (value: string) => {
    await writeAllTypes(createClient(MASTER), value);
    await cluster.writeReplicated("replicated", value);
    return readAllTypes(createClient(MASTER));
  };
  const getDataDir = (node: string) =>
    cluster.topology.redis.nodes.find(({ id }) => id === node)?.dataDir ?? "";
  const listAsideDirs = (node: string) =>
    readdirSync(getDataDir(node))
      .filter((name) => name.startsWith("aside-"))
      .map((name) => join(getDataDir(node), name));

  await cluster.waitForConvergence();
  const backedUp = await write("backed up");
  await run("backup");
  const previous = await write("previous");
  expect(previous).not.toEqual(backedUp);
  return {
    cluster,
    backedUp,
    previous,
    run,
    tryRun,
    getDataDir,
    listAsideDirs,
    /** Commits or rolls back, and returns the safety copies that this has created. */
    finish: async (...args: string[]) => {
      const { code, out, err } = await tryRun("restore", ...args, "--yes", "--json");
      expect(code, err).toBe(0);
      return JSON.parse(out).safetyCopies as { id: string; replacedBy: string }[];
    },
    listNodesWithAsideData: () => cluster.listDataNodeIds().filter((node) => listAsideDirs(node).length > 0),
    /** Replaces the data directories with empty ones, as a new disk would. */
    wipe: (...nodes: string[]) => {
      for (const node of nodes) {
        rmSync(getDataDir(node), { recursive: true });
        mkdirSync(getDataDir(node));
      }
    },
    expectOnEveryNode: async (contents: Record<string, unknown>) => {
      await cluster.waitForConvergence();
      for (const node of cluster.listDataNodeIds())
        expect(await readAllTypes(createClient(node)), node).toEqual(contents);
    },
    /** Runs a rollback or a commit that ends where the replaced methods of `runtime` reject. */
    interrupt: async (mode: "rollback" | "commit", runtime: Runtime) => {
      const ctx = { ...cluster.ctx, runtime };
      const finish = async () => {
        if (mode === "commit") {
          const { plan } = await commitRestoreOperation.propose(ctx, { force: false }, false);
          return commitRestoreOperation.run(ctx, { force: false }, plan, neverAborted);
        }
        const { plan } = await rollBackRestoreOperation.propose(ctx, { node: null }, false);
        return rollBackRestoreOperation.run(ctx, { node: null }, plan, neverAborted);
      };
      await expect(finish()).rejects.toSatisfy((error) => describeError(error).includes("interrupted"));
    },
  };
}

const failInterrupted = () => Promise.reject(new Error("interrupted"));

describe("restore and rollback", () => {
  it("restores every data type, and rolls back to the previous values", async () => {
    const { run, expectOnEveryNode, backedUp, previous, listNodesWithAsideData } = await createCluster();
    await run("restore", "latest", "--yes");
    await expectOnEveryNode(backedUp);
    await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
    expect(listNodesWithAsideData()).toEqual([]);
  });

  it("rolls back from the last intact copy if the previous master and a replica were wiped", async () => {
    const { cluster, run, wipe, expectOnEveryNode, backedUp, previous } = await createCluster();
    await run("restore", "latest", "--yes");
    await expectOnEveryNode(backedUp);
    wipe(MASTER, FIRST);
    const output = await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
    expect(await cluster.getMaster()).toBe(SECOND);
    expect(output).toContain(`${SECOND} loads its copy`);
  });
});

describe("displaced data", () => {
  it("stays in a safety copy after the commit of a backup whose keys have all expired", async () => {
    const { cluster, run, finish, listNodesWithAsideData } = await createCluster();
    await cluster.call(MASTER, "FLUSHALL");
    await cluster.call(MASTER, "SET", "session:old", "1", "PX", "3000");
    await cluster.waitFor("no replica lags", ({ nodes }) => nodes.every(({ lagBytes }) => !lagBytes));
    const { id } = JSON.parse(/^\{[^]*^\}/m.exec(await run("backup", "--json"))?.[0] ?? "");
    await cluster.call(MASTER, "EVAL", "for i = 1, 1000 do redis.call('SET', 'session:' .. i, i) end", "0");
    await waitFor(
      "the key to expire",
      async () => (await cluster.call(MASTER, "EXISTS", "session:old")) === 0,
      {
        timeoutMs: 10_000,
      },
    );
    await run("restore", id, "--yes");
    const copies = await finish("--commit");
    expect(copies).toMatchObject([
      { id: expect.stringContaining(MASTER), replacedBy: "restore" },
      { replacedBy: "restore" },
    ]);
    expect([await cluster.call(MASTER, "DBSIZE"), listNodesWithAsideData()]).toEqual([0, []]);
    await run("restore", copies[0]!.id, "--keys", "*", "--yes");
    expect(await cluster.call(MASTER, "DBSIZE")).toBe(1000);
  });

  it("stays in a safety copy after a rollback, with the writes since a failover, and opens no incident", async () => {
    const { cluster, run, finish, expectOnEveryNode, previous } = await createCluster();
    await run("restore", "latest", "--yes");
    await cluster.forceFailover();
    await cluster.waitForConvergence();
    await cluster.writeReplicated("after the restore", "1");
    const [copy] = await finish("--rollback");
    await expectOnEveryNode(previous);
    await run("lost-writes");
    expect(await run("history", "--incidents")).not.toContain(copy!.id);
    await run("restore", copy!.id, "--keys", "after*", "--yes");
    expect(await cluster.call(await cluster.getMaster(), "GET", "after the restore")).toBe("1");
  });

  it("is named by the last master's copy after the rollback of a stopped cluster", async () => {
    const { cluster, run, finish } = await createCluster();
    await run("restore", "latest", "--yes");
    await run("switchover", "--to", SECOND, "--yes");
    await run("stop", MASTER, "--yes");
    await cluster.call(SECOND, "SET", "late", "1");
    await run("down");
    const [copy] = await finish("--rollback");
    await run("restore", copy!.id, "--keys", "late", "--yes");
    expect(await cluster.call(await cluster.getMaster(), "GET", "late")).toBe("1");
  });

  it("outlasts later restores, like the nodes' own safety copies, and can be restored whole", async () => {
    const { run, finish, getDataDir, expectOnEveryNode, previous } = await createCluster();
    const beforeRestore = writeSafetyCopy(getDataDir(FIRST));
    await run("restore", "latest", "--yes");
    const [copy] = await finish("--commit");
    await run("restore", "latest", "--yes");
    const beforeRollback = writeSafetyCopy(getDataDir(SECOND), 1);
    await finish("--rollback");
    expect([beforeRestore, beforeRollback].map((dir) => existsSync(join(dir, "dump.rdb")))).toEqual([
      true,
      true,
    ]);
    await run("restore", copy!.id, "--yes");
    await expectOnEveryNode(previous);
  });

  it("is deleted by a rollback on a full disk only with --force", async () => {
    const { cluster, run, expectOnEveryNode, previous } = await createCluster();
    await run("restore", "latest", "--yes");
    const { data } = cluster.runtime;
    const getDiskUsage: typeof data.getDiskUsage = async (id) => ({
      ...(await data.getDiskUsage(id)),
      freeBytes: 0,
    });
    const ctx = { ...cluster.ctx, runtime: overrideRuntimePart(cluster.runtime, "data", { getDiskUsage }) };
    await expect(rollBackRestoreOperation.propose(ctx, { node: null }, false)).rejects.toThrow("0 B free");
    const request = { node: null, force: true };
    const { plan, question } = await rollBackRestoreOperation.propose(ctx, request, false);
    expect(question?.text).toContain("with all writes since the restore, is deleted");
    const { safetyCopies } = await rollBackRestoreOperation.run(cluster.ctx, request, plan, neverAborted);
    expect(safetyCopies).toMatchObject([{ replacedBy: "restore" }, { replacedBy: "restore" }]);
    await expectOnEveryNode(previous);
  });
});

describe("rollback with missing or outdated copies", () => {
  it("does not keep the restored data of a previous master that was wiped and has resynced", async () => {
    const { cluster, run, wipe, expectOnEveryNode, backedUp, previous } = await createCluster();
    await run("restore", "latest", "--yes");
    await cluster.forceFailover();
    await cluster.waitForConvergence();
    await run("stop", MASTER, "--yes");
    wipe(MASTER);
    await run("up");
    await expectOnEveryNode(backedUp);
    await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
  });

  it("refuses before it stops a node if no copy is complete, and allows the commit", async () => {
    const { cluster, run, tryRun, listAsideDirs, expectOnEveryNode, backedUp } = await createCluster();
    await run("restore", "latest", "--yes");
    for (const node of [MASTER, FIRST]) rmSync(listAsideDirs(node)[0] ?? "", { recursive: true });
    const aofDir = join(listAsideDirs(SECOND)[0] ?? "", "appendonlydir");
    rmSync(join(aofDir, readdirSync(aofDir).find((name) => name.includes(".incr.")) ?? ""));
    const listPids = async () => (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
    const pids = await listPids();
    expect(await tryRun("restore", "--rollback", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringMatching(/redis-slave-2: .*incr\.aof is missing[^]*vedette restore --commit/),
    });
    expect(await listPids()).toEqual(pids);
    await run("restore", "--commit", "--yes");
    await expectOnEveryNode(backedUp);
  });

  it("uses the copy of a replica that was stopped only if --node names it", async () => {
    const { cluster, run, tryRun, wipe, expectOnEveryNode, previous } = await createCluster();
    await run("stop", SECOND, "--yes");
    await cluster.call(MASTER, "SET", "types:string", "missed by the stopped replica");
    await run("restore", "latest", "--yes");
    wipe(MASTER, FIRST);
    expect(await tryRun("restore", "--rollback", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining(`vedette restore --rollback --node ${SECOND}`),
    });
    await run("restore", "--rollback", "--node", SECOND, "--yes");
    await expectOnEveryNode(previous);
  });

  it("keeps the other nodes' copies if the cluster was stopped before the restore", async () => {
    const { run, expectOnEveryNode, previous, listNodesWithAsideData } = await createCluster();
    await run("down");
    await run("restore", "latest", "--yes");
    await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
    expect(listNodesWithAsideData()).toEqual([FIRST, SECOND]);
  });

  it("refuses if no node had data before the restore", async () => {
    const { run, tryRun } = await createCluster();
    const empty = await LiveCluster.create(ONE_SENTINEL_YAML);
    onTestFinished(() => empty.destroy());
    const into = ["--into", join(empty.dir, "vedette.yaml"), "--yes"];
    await run("restore", "latest", ...into);
    expect(await tryRun("restore", "--rollback", ...into)).toMatchObject({
      code: 1,
      err: expect.stringContaining("had no data files before the restore"),
    });
    expect(await empty.call(await empty.getMaster(), "GET", "replicated")).toBe("backed up");
  });
});

describe("interrupted rollback", () => {
  it("continues from another copy if its master is wiped before it has started", async () => {
    const { cluster, run, wipe, interrupt, expectOnEveryNode, previous } = await createCluster();
    await run("restore", "latest", "--yes");
    await interrupt("rollback", overrideRuntimePart(cluster.runtime, "control", { start: failInterrupted }));
    wipe(MASTER);
    await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
  });

  it("keeps the writes that the cluster has accepted since it started again", async () => {
    const { cluster, run, interrupt, expectOnEveryNode, previous } = await createCluster();
    await run("restore", "latest", "--yes");
    const { store } = cluster.runtime;
    const write: typeof store.write = (record, ...args) =>
      record.name === "run/keys" ? failInterrupted() : store.write(record, ...args);
    await interrupt("rollback", overrideRuntimePart(cluster.runtime, "store", { write }));
    await cluster.writeReplicated("accepted", "1");
    await cluster.call(MASTER, "BGREWRITEAOF");
    await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
    expect(await cluster.call(await cluster.getMaster(), "GET", "accepted")).toBe("1");
  });

  it("keeps every copy if the cluster lacks the previous keys after it has started", async () => {
    const { cluster, run, tryRun, interrupt, expectOnEveryNode, previous, listNodesWithAsideData } =
      await createCluster();
    await run("restore", "latest", "--yes");
    const { store } = cluster.runtime;
    const write: typeof store.write = (record, ...args) =>
      record.name === "run/keys" ? failInterrupted() : store.write(record, ...args);
    await interrupt("rollback", overrideRuntimePart(cluster.runtime, "store", { write }));
    await cluster.call(MASTER, "FLUSHALL");
    expect(await tryRun("restore", "--rollback", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining(`vedette restore --rollback --node ${MASTER}`),
    });
    expect(listNodesWithAsideData()).toEqual([MASTER, FIRST, SECOND]);
    await run("restore", "--rollback", "--node", MASTER, "--yes");
    await expectOnEveryNode(previous);
  });
});

it("restores and rolls back while a worker drains a queue", async () => {
  const { cluster, run, listNodesWithAsideData } = await createCluster(
    // The worker needs time between the start of the master and the resync.
    "redis: { port: BASE, replicas: 2, config: { repl-diskless-sync-delay: 3, repl-diskless-sync-max-replicas: 0 } }\n",
  );
  const runInQueue = (script: string) =>
    cluster.call(MASTER, "EVAL", `redis.call('SELECT', 7) ${script}`, "0");
  await cluster.call(MASTER, "EVAL", "for i = 1, 100 do redis.call('SET', 'order:' .. i, i) end", "0");
  const whileDraining = async (...args: string[]) => {
    const getRunId = async () => /run_id:\w+/.exec(String(await cluster.call(MASTER, "INFO", "server")))?.[0];
    const before = await getRunId();
    const drain = async () =>
      (await getRunId()) !== before &&
      runInQueue("for i = 1, 20 do redis.call('DEL', 'job:' .. i) end return 1");
    await Promise.all([
      run(...args),
      waitFor("the worker to finish the jobs", () => drain().catch(() => false), {
        timeoutMs: 90_000,
        intervalMs: 5,
      }),
    ]);
  };
  await runInQueue("for i = 1, 20 do redis.call('SET', 'job:' .. i, i) end");
  await cluster.writeReplicated("replicated", "jobs");
  await run("backup");
  await whileDraining("restore", "latest", "--yes");
  await whileDraining("restore", "--rollback", "--yes");
  expect(listNodesWithAsideData()).toEqual([]);
});

describe("commit", () => {
  it("refuses while the restored data is gone, so that a rollback remains possible", async () => {
    const { cluster, run, tryRun, getDataDir, expectOnEveryNode, previous } = await createCluster();
    await run("restore", "latest", "--yes");
    const refused = { code: 1, err: expect.stringContaining("vedette restore --commit --force") };
    await cluster.call(MASTER, "FLUSHALL");
    expect(await tryRun("restore", "--commit", "--yes")).toMatchObject(refused);
    await run("down");
    for (const node of cluster.listDataNodeIds())
      rmSync(join(getDataDir(node), "appendonlydir"), { recursive: true });
    expect(await tryRun("restore", "--commit", "--yes")).toMatchObject(refused);
    expect(await tryRun("restore", "latest", "--yes")).toMatchObject({ code: 1 });
    await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
  });

  it("cannot be rolled back once it has started, and deletes only this restore's copies", async () => {
    const { cluster, run, tryRun, interrupt, getDataDir, listAsideDirs } = await createCluster();
    const earlierCopy = (await cluster.runtime.data.linkAside(FIRST, 1)) ?? "";
    await run("restore", "latest", "--yes");
    const { data } = cluster.runtime;
    const deleteAside: typeof data.deleteAside = (node, stamp) =>
      node === MASTER ? data.deleteAside(node, stamp) : failInterrupted();
    await interrupt("commit", overrideRuntimePart(cluster.runtime, "data", { deleteAside }));
    expect(await tryRun("restore", "--rollback", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("vedette restore --commit"),
    });
    await run("restore", "--commit", "--yes");
    expect(cluster.listDataNodeIds().flatMap(listAsideDirs)).toEqual([earlierCopy]);
    expect(existsSync(join(getDataDir(FIRST), "appendonlydir"))).toBe(true);
  });
});

describe("restore", () => {
  it("can be rolled back after it has moved only a part of the data aside", async () => {
    const { cluster, run, wipe, getDataDir, listAsideDirs, expectOnEveryNode, previous } =
      await createCluster();
    await run("restore", "latest", "--yes");
    await run("down");
    await cluster.runtime.store.update(
      RESTORE_RECORD,
      (record) => record && { ...record, phase: "aside" as const },
    );
    wipe(MASTER, FIRST);
    await cluster.runtime.data.deleteCurrent(SECOND);
    renameSync(
      join(listAsideDirs(SECOND)[0] ?? "", "appendonlydir"),
      join(getDataDir(SECOND), "appendonlydir"),
    );
    await run("restore", "--rollback", "--yes");
    await expectOnEveryNode(previous);
  });

  it("does not resume on a wiped master, and can be abandoned if every copy is gone", async () => {
    const { cluster, run, tryRun, wipe, expectOnEveryNode, backedUp } = await createCluster();
    await run("restore", "latest", "--yes");
    await run("down");
    await cluster.runtime.store.update(
      RESTORE_RECORD,
      (record) => record && { ...record, phase: "start" as const },
    );
    wipe(MASTER, FIRST, SECOND);
    expect(await tryRun("restore", "--resume", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining(`the restored data is missing on ${MASTER}`),
    });
    expect(await tryRun("restore", "--rollback", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("vedette restore --commit --force"),
    });
    await run("restore", "--commit", "--force", "--yes");
    await run("restore", "latest", "--yes");
    await expectOnEveryNode(backedUp);
  });

  it("refuses to stop a cluster whose data exists only in memory", async () => {
    const { tryRun, wipe, expectOnEveryNode, previous } = await createCluster();
    wipe(MASTER, FIRST, SECOND);
    expect(await tryRun("restore", "latest", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("exists only in memory"),
    });
    await expectOnEveryNode(previous);
  });
});
