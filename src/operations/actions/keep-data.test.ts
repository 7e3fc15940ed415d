import { expect, it } from "vitest";
import { cluster } from "../../../test/kit/cluster.ts";
import { FakeRedis } from "../../../test/kit/fake-redis.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../runtimes/secrets.ts";
import { context } from "../context.ts";
import { keepData } from "./keep-data.ts";

const WHOLE = {
  aof_enabled: 1,
  aof_last_write_status: "ok",
  aof_last_bgrewrite_status: "ok",
  aof_rewrite_in_progress: 0,
  aof_rewrite_scheduled: 0,
};

interface Node {
  state?: NodeProcess["state"];
  /** Its persistence once it was told to append again. */
  after?: object;
  /** The kind of file that its next start reads. */
  reads?: "appendonly" | "rdb";
  save?: string;
}

/** The commands sent, before its end, to a node that says this of its persistence. */
async function told(
  persistence: object,
  { state = "running", after = WHOLE, reads = "appendonly", save = "60 1" }: Node = {},
): Promise<string[]> {
  const commands: string[] = [];
  let says = persistence;
  const server = await FakeRedis.start((command, args) => {
    commands.push([command, ...args].join(" "));
    if (args.join(" ") === "SET appendonly yes") says = after;
    if (args.join(" ") === "GET save") return ["save", save];
    const lines = Object.entries(says).map(([name, value]) => `${name}:${value}\r\n`);
    return command === "INFO" ? `# Persistence\r\n${lines.join("")}` : "OK";
  });
  try {
    const { topology } = cluster().master("redis-master").sentinels(1);
    const [node] = topology.redis.nodes;
    const runtime = {
      inspect: async () => [{ node: node.id, state }],
      startsFromAppendOnly: async () => reads === "appendonly",
      progress: async () => null,
      // The topology has another address by now.
      inForce: async () => ({
        nodes: new Map([[node.id, { ...server.address, reach: server.address }]]),
        access: { username: null, password: null, tls: null },
      }),
    } as unknown as Runtime;
    await keepData(context(topology, runtime, NO_SECRETS), node.id);
    return commands.filter((command) => /^(CONFIG SET|SAVE)/.test(command));
  } finally {
    await server.stop();
  }
}

it("only a node whose append-only file has everything ends without an RDB", async () => {
  expect(await told(WHOLE)).toEqual(["CONFIG SET save "]);
  const lacking = { aof_last_write_status: "err", aof_rewrite_in_progress: 1, aof_rewrite_scheduled: 1 };
  for (const [name, value] of Object.entries(lacking))
    expect(await told({ ...WHOLE, [name]: value })).toEqual([]);
  expect(await told({})).toEqual([]);
  expect(await told(WHOLE, { state: "stopped" })).toEqual([]);
  expect(await told({ ...WHOLE, loading: 1, aof_enabled: 0 })).toEqual([]);
});

it("one that appends no more does so again, else its next start would read the old file; if it cannot, it goes on", async () => {
  const off = { ...WHOLE, aof_enabled: 0 };
  expect(await told(off)).toEqual(["CONFIG SET appendonly yes", "CONFIG SET save "]);
  const full = { ...WHOLE, aof_last_bgrewrite_status: "err" };
  await expect(told(off, { after: full })).rejects.toThrow(/redis-master, without which .* old data/);
});

it("one that starts from its RDB saves, unless it does so at its end by itself", async () => {
  // Also when it appends at the moment: its next start does not read that.
  for (const persistence of [WHOLE, { ...WHOLE, aof_enabled: 0 }]) {
    expect(await told(persistence, { reads: "rdb" })).toEqual([]);
    expect(await told(persistence, { reads: "rdb", save: "" })).toEqual([
      "CONFIG SET replica-serve-stale-data yes",
      "SAVE",
    ]);
  }
});
