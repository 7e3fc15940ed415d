import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { systemClock } from "../../base/clock.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { createContext } from "../context.ts";
import { persistBeforeStop, waitForCompleteAof } from "./persist-before-stop.ts";

const COMPLETE_AOF = {
  aof_enabled: 1,
  aof_last_write_status: "ok",
  aof_last_bgrewrite_status: "ok",
  aof_rewrite_in_progress: 0,
  aof_rewrite_scheduled: 0,
};

interface FakeNodeOptions {
  state?: NodeProcess["state"];
  /** The `INFO persistence` fields after `CONFIG SET appendonly yes` or `BGREWRITEAOF`. */
  after?: object;
  /** The `INFO persistence` fields after the first query. */
  later?: object;
  /** The kind of file that the node's next start loads. */
  loads?: "appendonly" | "rdb";
  save?: string;
  /** The value of `shutdown-on-sigterm`. */
  onSigterm?: string;
  role?: "master" | "slave";
  link?: "up" | "down";
  freeBytes?: number;
  isMasterStopped?: boolean;
}

/**
 * Returns the `CONFIG SET`, `SAVE` and `CLIENT PAUSE` commands sent before stopping a node that reports the given
 * `INFO persistence` fields.
 */
async function getSentCommands(
  persistence: object,
  {
    state = "running",
    after = COMPLETE_AOF,
    later,
    loads = "appendonly",
    save = "60 1",
    onSigterm = "default",
    role = "slave",
    link = "down",
    freeBytes = 2000,
    isMasterStopped = false,
  }: FakeNodeOptions = {},
): Promise<string[]> {
  const commands: string[] = [];
  let infoFields = persistence;
  const server = await FakeRedis.start((command, args) => {
    commands.push([command, ...args].join(" "));
    if (args.join(" ") === "SET appendonly yes" || command === "BGREWRITEAOF") infoFields = after;
    if (args.join(" ") === "GET save") return ["save", save];
    if (args.join(" ") === "GET shutdown-on-sigterm") return ["shutdown-on-sigterm", onSigterm];
    const lines = Object.entries(infoFields).map(([name, value]) => `${name}:${value}\r\n`);
    if (args[0] === "persistence" && later !== undefined) infoFields = later;
    const otherSections = `# Memory\r\nused_memory:1000\r\n# Replication\r\nrole:${role}\r\nmaster_link_status:${link}\r\n`;
    return command === "INFO" ? `# Persistence\r\n${lines.join("")}${otherSections}` : "OK";
  });
  try {
    const { topology } = createClusterBuilder().master("redis-master").sentinels(1);
    const [node] = topology.redis.nodes;
    const runtime = {
      nodes: { inspect: async () => [{ node: node.id, state }] },
      processMonitor: null,
      data: {
        getDiskUsage: async () => ({ freeBytes }),
        listFileSizes: async () => ({ "appendonlydir/temp-appendonly.aof.incr": 0 }),
      },
      effectiveConfig: {
        startsFromAof: async () => loads === "appendonly",
        // The running node's address differs from the one in the topology.
        getAccess: async () => ({
          nodes: new Map([[node.id, { ...server.address, connectAddress: server.address }]]),
          access: { username: null, password: null, tls: null },
        }),
      },
    } as unknown as Runtime;
    await persistBeforeStop(createContext(topology, runtime, NO_SECRETS), node.id, isMasterStopped);
    return commands.filter((command) => /^(CONFIG SET|SAVE|CLIENT PAUSE)/.test(command));
  } finally {
    await server.stop();
  }
}

it("skips the shutdown RDB only if the AOF is complete", async () => {
  expect(await getSentCommands(COMPLETE_AOF)).toEqual(["CONFIG SET save "]);
  const lacking = { aof_last_write_status: "err", aof_rewrite_in_progress: 1, aof_rewrite_scheduled: 1 };
  for (const [name, value] of Object.entries(lacking))
    expect(await getSentCommands({ ...COMPLETE_AOF, [name]: value })).toEqual([]);
  expect(await getSentCommands({})).toEqual([]);
  expect(await getSentCommands(COMPLETE_AOF, { state: "stopped" })).toEqual([]);
  expect(await getSentCommands({ ...COMPLETE_AOF, loading: 1, aof_enabled: 0 })).toEqual([]);
});

it("keeps the shutdown RDB of a connected replica, unless the save might fail", async () => {
  const saving = { ...COMPLETE_AOF, rdb_last_bgsave_status: "ok" };
  const skipped = ["CONFIG SET save "];
  expect(await getSentCommands(saving, { link: "up" })).toEqual([]);
  expect(await getSentCommands(saving, { link: "up", isMasterStopped: true })).toEqual(skipped);
  expect(await getSentCommands(saving, { link: "down" })).toEqual(skipped);
  expect(await getSentCommands(saving, { link: "up", freeBytes: 500 })).toEqual(skipped);
  expect(await getSentCommands({ ...saving, rdb_last_bgsave_status: "err" }, { link: "up" })).toEqual(
    skipped,
  );
});

it("re-enables a disabled AOF before the stop, and throws if the rewrite fails", async () => {
  const off = { ...COMPLETE_AOF, aof_enabled: 0 };
  expect(await getSentCommands(off)).toEqual(["CONFIG SET appendonly yes", "CONFIG SET save "]);
  const rewriteFailed = { ...COMPLETE_AOF, aof_last_bgrewrite_status: "err" };
  await expect(getSentCommands(off, { after: rewriteFailed })).rejects.toThrow(
    /redis-master so that it does not restart with stale data/,
  );
});

it("waits for a replica's first AOF rewrite after a start from the RDB, unless it has failed", async () => {
  const pending = { ...COMPLETE_AOF, aof_base_size: 0, aof_rewrite_scheduled: 1 };
  const failed = { ...COMPLETE_AOF, aof_last_bgrewrite_status: "err" };
  await expect(getSentCommands(pending, { later: failed })).rejects.toThrow("the AOF rewrite failed");
  expect(await getSentCommands({ ...pending, aof_base_size: 88 }, { later: failed })).toEqual([]);
  expect(await getSentCommands({ ...pending, aof_last_bgrewrite_status: "err" })).toEqual([]);
});

it("repeats a master's failed first AOF rewrite, and throws if it fails again", async () => {
  const failed = {
    ...COMPLETE_AOF,
    aof_base_size: 0,
    aof_rewrite_scheduled: 1,
    aof_last_bgrewrite_status: "err",
  };
  expect(await getSentCommands(failed, { role: "master" })).toEqual(["CONFIG SET save "]);
  await expect(getSentCommands(failed, { role: "master", after: failed })).rejects.toThrow(
    "the AOF rewrite failed",
  );
});

it("makes a node that starts from its RDB save at its shutdown, without pausing writes", async () => {
  // This also applies if AOF is currently enabled, because the next start does not load it.
  for (const persistence of [COMPLETE_AOF, { ...COMPLETE_AOF, aof_enabled: 0 }]) {
    expect(await getSentCommands(persistence, { loads: "rdb" })).toEqual([]);
    for (const settings of [{ save: "" }, { onSigterm: "nosave" }, { onSigterm: "now force" }])
      expect(await getSentCommands(persistence, { loads: "rdb", ...settings })).toEqual([
        "CONFIG SET shutdown-on-sigterm save",
      ]);
  }
});

/** Waits for the AOF of a node that reports each of the given states once, and then the last one forever. */
async function waitForAofStates(...states: object[]): Promise<boolean> {
  const server = await FakeRedis.start(() => {
    const fields = { ...COMPLETE_AOF, ...(states.length > 1 ? states.shift() : states[0]) };
    const lines = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`);
    return `# Persistence\r\n${lines.join("")}`;
  });
  try {
    const { topology } = createClusterBuilder().master("redis-master").sentinels(1);
    Object.assign(topology.redis.nodes[0], server.address, { connectAddress: server.address });
    const runtime = { effectiveConfig: { startsFromAof: async () => true } } as unknown as Runtime;
    let now = 0;
    const clock = { ...systemClock, monotonic: () => now, sleep: async () => void (now += 30_000) };
    const ctx = { ...createContext(topology, runtime, NO_SECRETS), clock };
    return await waitForCompleteAof(ctx, "redis-master", new AbortController().signal);
  } finally {
    await server.stop();
  }
}

it("waits for a restarted node's AOF for as long as the rewrite makes progress", async () => {
  const rewriting = Array.from({ length: 10 }, (_, keys) => ({
    aof_rewrite_in_progress: 1,
    current_save_keys_processed: keys,
  }));
  expect(await waitForAofStates({})).toBe(false);
  expect(await waitForAofStates({ aof_enabled: 0 }, ...rewriting, {})).toBe(true);
  const failing = rewriting.map((state) => ({ ...state, aof_last_bgrewrite_status: "err" }));
  await expect(waitForAofStates(...failing, {})).rejects.toThrow("no progress for 120 s");
  await expect(waitForAofStates({ aof_enabled: 0 })).rejects.toThrow("no progress for 120 s");
});
