// Runs random commands beside two model servers, one of which never sees the selected writes, and then undoes those.
import { expect, it, onTestFinished } from "vitest";
import { connectNode, requireNode } from "../../../src/engine/context.ts";
import type { UndoResult } from "../../../src/features/undo/undo-writes.ts";
import type { RedisCommand, RedisConnection } from "../../../src/redis/connection.ts";
import { runVedetteAsync, runVedetteInProcess } from "../../support/cli.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster } from "../../support/live-cluster.ts";
import { waitForNextSecond } from "../../support/recovery/next-second.ts";
import { KEY_NAMES, RandomWrites, type RandomWrite } from "../../support/undo/random-writes.ts";
import { readKey } from "../../support/recovery/read-key.ts";
import { StandaloneServer } from "../../support/servers/standalone-server.ts";
import { runInOwnSeconds } from "../../support/undo/undo-period.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const FIRST_SEED = Number(process.env["TEST_SEED"] ?? 1);

/** Each case has its own seed and two databases, so all of them share the same seconds. */
const CASES = [
  { prefix: "", commands: null, flushes: false },
  { prefix: "a:", commands: null, flushes: false },
  { prefix: "a:", commands: null, flushes: true },
  { prefix: "", commands: ["hset", "rpush", "sadd", "zadd", "incrby", "xadd", "rename"], flushes: false },
];

/** Reports after each command whether it has changed anything, because only then does the archive have it. */
const SCRIPT = `
local replies = {redis.call('INFO', 'persistence')}
for _, command in ipairs(cjson.decode(ARGV[1])) do
  redis.pcall(unpack(command))
  replies[#replies + 1] = redis.call('INFO', 'persistence')
end
return replies`;

/** Runs a command, transaction or script on the master, and returns the commands that have changed something. */
async function runOnMaster(master: RedisConnection, { db, kind, steps }: RandomWrite) {
  const info: RedisCommand = ["INFO", "persistence"];
  const commands = steps.map(({ command }) => command);
  const replies = await master.callPipelined([
    ["SELECT", db],
    ...(kind === "script"
      ? [["EVAL", SCRIPT, 0, JSON.stringify(commands.map((each) => each.map(String)))] as RedisCommand]
      : ([["MULTI"], info, ...commands.flatMap((each) => [each, info]), ["EXEC"]] as RedisCommand[])),
  ]);
  const changes = (replies.at(-1) as unknown[]).flatMap(
    (reply) => /rdb_changes_since_last_save:(\d+)/.exec(String(reply))?.[1] ?? [],
  );
  expect(changes).toHaveLength(steps.length + 1);
  return steps.filter((_, index) => changes[index] !== changes[index + 1]);
}

it("gives each key the value of a model that never saw the selected writes, or lists it and leaves it unchanged", async () => {
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1 }\n${FORCED_FAILOVERS_YAML}backup: { pointInTime: true }\n`,
  );
  onTestFinished(() => cluster.destroy());
  const servers = [await StandaloneServer.start(), await StandaloneServer.start()] as const;
  onTestFinished(async () => void (await Promise.all(servers.map((server) => server.stop()))));
  const [withAll, withoutSelected] = [await servers[0].connect(), await servers[1].connect()];
  const master = await connectNode(
    cluster.ctx,
    requireNode(cluster.topology, await cluster.getMaster()),
    30_000,
  );
  onTestFinished(() => [master, withAll, withoutSelected].forEach((redis) => redis.close()));
  const archived = await runVedetteInProcess(cluster.dir, "backup", "archive");
  expect(archived.code, archived.err).toBe(0);
  await waitForNextSecond();

  // Short TTLs all end at one time. No write runs close to it, so the three servers agree on what has expired.
  const expiry = Date.now() + 4_000;
  const waitForExpiry = () =>
    waitFor("the short TTLs to end", async () => Date.now() > expiry + 50, {
      timeoutMs: 10_000,
      intervalMs: 20,
    });
  const supported = new Set((await master.call("COMMAND", "LIST")) as string[]);
  const cases = CASES.map((each, index) => {
    const [seed, databases] = [FIRST_SEED + index, [2 * index, 2 * index + 1] as const];
    return { ...each, seed, databases, writes: new RandomWrites(seed, { databases, expiry, supported }) };
  });
  type Case = (typeof cases)[number];

  const run = async ({ prefix, commands }: Case, write: RandomWrite, isInPeriod = false) => {
    if (Date.now() > expiry - 700) await waitForExpiry();
    const effective = await runOnMaster(master, write);
    for (const { command, written } of effective) {
      const isNamed = isInPeriod && (commands?.includes(command[0].toLowerCase()) ?? true);
      const select: RedisCommand = ["SELECT", write.db];
      await withAll.callPipelined([select, command]);
      if (isNamed && command[0] === "FLUSHDB") {
        const others = KEY_NAMES.filter((key) => !key.startsWith(prefix));
        await withoutSelected.callPipelined([select, ["DEL", "none", ...others]]);
      } else if (!isNamed || !written.every((key) => key.startsWith(prefix)))
        await withoutSelected.callPipelined([select, command]);
    }
  };
  const runAll = async (count: number, isInPeriod = false) => {
    for (const each of cases)
      for (let step = 0; step < count; step++) {
        const isFlush = each.flushes && isInPeriod && step === count / 2;
        await run(each, isFlush ? each.writes.createFlush() : each.writes.next(), isInPeriod);
      }
  };

  await runAll(300);
  const period = await runInOwnSeconds(master, () => runAll(80, true));
  await runAll(40);
  await waitForExpiry();
  await runAll(40);

  for (const each of cases) {
    const { prefix, commands, databases, seed, writes } = each;
    const selection = ["--keys", `${prefix}*`, "--db", databases.join(",")];
    if (commands !== null) selection.push("--command", commands.join(","));
    let isRunning = true;
    const undo = runVedetteAsync(cluster.dir, "restore", "--undo", period, ...selection, "--yes", "--json");
    void undo.finally(() => (isRunning = false));
    const writeOnce = async () => {
      await run(each, writes.nextOnOneKey());
      return !isRunning;
    };
    await waitFor("the undo to end", writeOnce, { timeoutMs: 120_000, intervalMs: 10, maxIntervalMs: 10 });
    const { code, out, err } = await undo;
    expect(out, err).toContain("skippedKeys");
    const result = JSON.parse(out) as UndoResult;
    expect([result.stopped, code]).toEqual([null, result.skipped === 0 ? 0 : 1]);

    for (const db of databases)
      for (const key of KEY_NAMES) {
        const listed = result.skippedKeys.find((entry) => entry.db === db && entry.key === key);
        expect(await readKey(master, db, key), `seed ${seed}, db${db} ${key}, ${listed?.reason}`).toEqual(
          await readKey(listed === undefined ? withoutSelected : withAll, db, key),
        );
      }
    // Listing every key would pass the comparison too.
    expect(result.created + result.replaced + result.deleted, `seed ${seed}`).toBeGreaterThanOrEqual(3);
  }
}, 180_000);
