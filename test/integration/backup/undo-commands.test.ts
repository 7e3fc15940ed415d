// Runs every write command of the server after a bad write, beside a model that never saw the bad write.
import { expect, it } from "vitest";
import { ACCEPTANCES } from "../../../src/features/undo/skip-reasons.ts";
import { isDataWrite, readRedisCommandTable } from "../../../src/redis/command-table.ts";
import { readKey } from "../../support/recovery/read-key.ts";
import { listReasons, toCommand, useUndoCluster } from "../../support/undo/undo-cluster.ts";
import { runInOwnSeconds } from "../../support/undo/undo-period.ts";
import { getServerInfo } from "../../../src/redis/info.ts";
import { queryInfo } from "../../../src/redis/connection.ts";

const { getMaster, send, undo } = useUndoCluster();

const FAR = 4_102_444_800;
const ENTRIES = [1, 2, 3, 4].map((id) => `XADD K ${id}-0 f v`).join(";");

/**
 * Each case has its own damaged key K, and an intact key O with the same setup. It names the later commands, by what must
 * happen to K: `exact` if it gets the model's value, or else the reason for which it is listed and unchanged.
 */
const FIXTURES: { setup: string; damage: string; cases: Record<string, string[]> }[] = [
  {
    setup: "SET K 100",
    damage: "SET K 130",
    cases: {
      exact: [
        "APPEND K 1",
        "INCR K",
        "DECR K",
        "INCRBY K 5",
        "DECRBY K 5",
        "SETBIT K 40 1",
        "SETBIT K 2 0",
        "SETRANGE K 0 2",

        "SET K 1",
        "SET K 1 XX GET",
        "GETSET K 1",
        "MSET K 1 O 1",
        `SET K 1 EXAT ${FAR}`,
        `MSETEX 2 K 1 O 1 EXAT ${FAR}`,
        `EXPIREAT K ${FAR}`,
        `PEXPIREAT K ${FAR}000 NX`,
        `GETEX K EXAT ${FAR}`,
        "EXPIRE K 900;PERSIST K",
        "PEXPIRE K 900000;PERSIST K",
        "SETEX K 900 1;PERSIST K",
        "PSETEX K 900000 1;PERSIST K",
        "RENAME O K",
        "COPY O K REPLACE",
        "SELECT 5;SET K 1;MOVE K HOME REPLACE",
        "BITOP NOT K O",
        "RESTORE K 0 PAYLOAD REPLACE",
      ],
      overwritten: [
        "INCRBYFLOAT K 1.5",
        "INCREX K BYINT 1",
        "SET K 1 KEEPTTL",
        "SET K 1 IFEQ 130",
        "MSETEX 2 K 1 O 1 KEEPTTL",
        "SETRANGE K 1 9",
        "SETBIT K 15 0",
      ],
      deleted: ["DEL K", "UNLINK K O", "GETDEL K", "DELEX K IFEQ 130", "DELIFEQ K 130"],
      copied: ["RENAME K O", "DEL O;RENAMENX K O", "MOVE K 9", "BITOP XOR K K O"],
      unknown: ["BITFIELD K INCRBY u8 0 1"],
    },
  },
  {
    setup: "SET K text",
    damage: "DEL K",
    cases: {
      overwritten: [
        "SETNX K 1",
        "SET K 1 NX",
        "DEL O;MSETNX K 1 O 1",
        "RENAMENX O K",
        "COPY O K",
        "RESTORE K 0 PAYLOAD",
      ],
      conflict: ["INCR K", "SADD K 1"],
      unknown: [
        "ARSET K 0 a",
        "ARMSET K 0 a",
        "ARINSERT K a",
        "ARRING K 3 a",
        "ARSET K 0 a b;ARDEL K 0",
        "ARSET K 0 a b;ARDELRANGE K 0 0",
        "ARINSERT K a;ARSEEK K 5",
        "RESTORE-ASKING K 0 PAYLOAD",

        "PHSET K p FIELDS 1 f v",
        "PHMSET K p FIELDS 2 f v g v;PHDEL K p f",
        "PHMSET K p FIELDS 1 f v q FIELDS 1 f v;PHPATHDEL K p",

        "VADD K VALUES 1 1 a",
        "VADD K VALUES 1 1 a;VSETATTR K a {}",
        "VADD K VALUES 1 1 a;VADD K VALUES 1 2 b;VREM K a",
      ],
    },
  },
  {
    setup: "HSET K a 1 b 2 c 3",
    damage: "HDEL K a",
    cases: {
      exact: [
        "HSET K b 5 d 6",
        "HMSET K b 5",
        "HSETNX K d 1",
        "HINCRBY K a 5",
        "HINCRBYFLOAT K b 1.5",
        "HDEL K b",
        "HGETDEL K FIELDS 1 b",
        "HSETEX K FXX FIELDS 1 b 5",
        "HIMPORT PREPARE f a;HIMPORT SET K f 1",
      ],
      overwritten: [
        "HSET K a 5",
        "HMSET K b 5 a 5",
        "HSETNX K a 5",
        "HINCRBYFLOAT K a 5",
        "HDEL K a b",
        "HSETEX K FNX FIELDS 1 a 5",
      ],
      unknown: [
        ...[
          "HEXPIRE K 900",
          "HPEXPIRE K 900000",
          `HEXPIREAT K ${FAR}`,
          `HPEXPIREAT K ${FAR}000`,
          "HGETEX K EX 900",
        ].map((each) => `${each} FIELDS 1 b`),
        "HSETEX K EX 900 FIELDS 1 b 5",
        "HEXPIRE K 900 FIELDS 1 b;HPERSIST K FIELDS 1 b",
        "BLESS SET K NO-EVICT;BLESS CLEAR K NO-EVICT",
      ],
    },
  },
  {
    setup: "HIMPORT PREPARE t a b;HIMPORT SET K t 1 2",
    damage: "DEL K",
    cases: { exact: ["HINCRBY K a 5"] },
  },
  { setup: "PHSET K p FIELDS 1 f v", damage: "DEL K", cases: { exact: ["EXISTS K"] } },
  {
    setup: "RPUSH K a b c a d",
    damage: "LPOP K",
    cases: {
      exact: [
        "LPUSH K x",
        "RPUSH K x",
        "LPUSHX K x",
        "RPUSHX K x",
        "LINSERT K AFTER c x",
        "LSET K -1 x",
        "LREM K 0 b",
        "LREM K -1 a",
        "RPOP K 2",
        "BRPOP K 1",
        "LMPOP 1 K RIGHT",
        "BLMPOP 1 1 K RIGHT COUNT 2",
        "LTRIM K 0 -2",

        "RPOPLPUSH K O",
        "BRPOPLPUSH O K 1",
        "LMOVE K K RIGHT LEFT",
        "BLMOVE O K LEFT RIGHT 1",
        "SORT O ALPHA STORE K",
      ],
      consumed: [
        "LPOP K",
        "BLPOP K 1",
        "RPOP K 5",
        "LTRIM K 2 -1",
        "LTRIM K 0 1",
        "LTRIM K 1 0",
        "LREM K 0 a",
        "LMOVE K O LEFT LEFT",
      ],
      conflict: ["LSET K 0 x"],
      copied: ["SORT K ALPHA STORE K"],
      unknown: ["LMOVEM O K LEFT LEFT COUNT 2 BULK", "BLMOVEM K O LEFT LEFT 1 COUNT 2 OBO"],
    },
  },
  {
    setup: "SADD K a b c",
    damage: "SREM K a b",
    cases: {
      exact: [
        "SADD K a d",
        "SREM K c",
        "SPOP K",
        "SMOVE K O c",
        "SMOVE O K a",
        "SUNIONSTORE K O",
        "SINTERSTORE K O",
      ],
      overwritten: ["SREM K a c"],
      deleted: ["SPOP K 5"],
      copied: ["SDIFFSTORE K O K"],
      unknown: [
        ...[
          "SEXPIRE K 900",
          "SPEXPIRE K 900000",
          `SEXPIREAT K ${FAR}`,
          `SPEXPIREAT K ${FAR}000`,
          "SADDEX K EX 900",
        ].map((each) => `${each} MEMBERS 1 c`),
        "SEXPIRE K 900 MEMBERS 1 c;SPERSIST K MEMBERS 1 c",
      ],
    },
  },
  {
    setup: "ZADD K 1 a 2 b 3 c 4 d",
    damage: "ZREM K a",
    cases: {
      exact: [
        "ZADD K 9 b 5 e",
        "ZADD K GT CH 9 b",
        "ZADD K INCR 1 a",
        "ZINCRBY K 1 a",
        "GEOADD K 1 1 e",
        "ZREM K b",

        "ZPOPMAX K 2",
        "BZPOPMAX K 1",
        "ZMPOP 1 K MAX",
        "BZMPOP 1 1 K MAX",
        "ZREMRANGEBYSCORE K (1 3",
        "ZREMRANGEBYRANK K -2 -1",
        "ZREMRANGEBYLEX K [c +",
        "ZUNIONSTORE K 1 O",
        "ZINTERSTORE K 1 O",
        "ZRANGESTORE K O 0 1",

        "GEOADD O 1 1 e;GEORADIUS O 1 1 1 km STORE K",
        "GEOADD O 1 1 e;GEORADIUSBYMEMBER O e 1 km STORE K",
        "GEOADD O 1 1 e;GEOSEARCHSTORE K O FROMMEMBER e BYRADIUS 1 km",
      ],
      overwritten: ["ZADD K 9 a", "ZADD K NX 9 a", "ZREM K a b"],
      consumed: [
        "ZPOPMIN K",
        "BZPOPMIN K 1",
        "ZREMRANGEBYSCORE K -inf 2",
        "ZREMRANGEBYRANK K 0 0",
        "ZREMRANGEBYLEX K - [b",
      ],
      copied: ["ZDIFFSTORE K 2 O K"],
      unknown: ["ZADD K NX INCR 1 a", "ZMOVE K O MIN", "BZMOVE K O MIN 1", "ZMOVEMEMBER K O MEMBERS 1 b"],
    },
  },
  {
    setup: "PFADD K a b",
    damage: "PFADD K c",
    cases: { exact: ["PFADD K d;PFCOUNT K"], copied: ["PFMERGE K O"] },
  },
  {
    setup: `${ENTRIES};XGROUP CREATE K g 0;XREADGROUP GROUP g c COUNT 1 STREAMS K >`,
    damage: "XDEL K 3-0",
    cases: {
      exact: [
        "XADD K 5-0 f v",
        "XADD K NOMKSTREAM MINID 2 5-0 f v",
        "XTRIM K MINID 3",
        "XDEL K 2-0",
        "XACK K g 1-0",

        "XREADGROUP GROUP g c COUNT 1 STREAMS K >",
        "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS K >",
        "XCLAIM K g d 0 1-0",

        "XAUTOCLAIM K g d 0 0",
        "XGROUP CREATE K h 0",
        "XGROUP SETID K g 0",
        "XGROUP CREATECONSUMER K g d",
        "XGROUP DELCONSUMER K g c",
        "XGROUP DESTROY K g",
      ],
      consumed: ["XTRIM K MAXLEN 1", "XTRIM K MINID 4", "XADD K MAXLEN 3 5-0 f v", "XDEL K 2-0 3-0"],
      undelivered: [
        "XREADGROUP GROUP g c STREAMS K >",
        "XREADGROUP GROUP g c NOACK STREAMS K >",
        "XGROUP SETID K g $",
      ],
      unknown: [
        "XSETID K 9-0",
        "XDELEX K IDS 1 2-0",
        "XACKDEL K g IDS 1 1-0",
        "XCFGSET K IDMP-MAXSIZE 5",
        "XIDMPRECORD K p i 1-0",
        "XNACK K g FAIL IDS 1 1-0",
        "XADD K IDMP p i * f v",
      ],
    },
  },
];

/** Commands without keys, which `undo.test.ts` covers or the archive never has. */
const WITHOUT_KEYS = ["flushall", "flushdb", "swapdb", "trimslots", "cluster|flushslot"];
const MODEL_DB = 1;

it("gives a key the model's value after each write command of the server, or lists it and leaves it unchanged", async () => {
  const master = getMaster();
  const table = await readRedisCommandTable(master);
  await send("SET payload 7");
  const [payload] = await master.callPipelinedBinary([["DUMP", "payload"]], 10_000);
  const runLines = async (lines: string, key: string, db: number) => {
    const words = { K: key, O: `other:${key}`, PAYLOAD: payload, HOME: db };
    const commands = lines
      .split(";")
      .map((line) => toCommand(line).map((word) => words[word as "K"] ?? word));
    return master.callPipelined([["SELECT", db], ...(commands as [string][]), ["SELECT", 0]]);
  };
  // Valkey writes these commands to the AOF as XDEL and XACK, which have rules (streamPropagateDelIDs).
  const isValkey = getServerInfo(await queryInfo(master, "server")).product === "Valkey";
  const isRewritten = (line: string) => isValkey && /^X(?:DELEX|ACKDEL) /.test(line);
  const all = FIXTURES.flatMap(({ cases, ...fixture }) =>
    Object.entries(cases).flatMap(([outcome, lines]) =>
      lines.map((later) => ({ ...fixture, outcome: isRewritten(later) ? "exact" : outcome, later })),
    ),
  ).map((each, index) => ({ ...each, key: `key:${index}` }));

  for (const { setup, key } of all)
    for (const db of [0, MODEL_DB]) await runLines(`${setup};${setup.replaceAll(" K ", " O ")}`, key, db);
  const period = await runInOwnSeconds(master, async () => {
    for (const { damage, key } of all) await runLines(damage, key, 0);
  });
  const cases: ((typeof all)[number] & { before: unknown })[] = [];
  for (const each of all) {
    // An older server lacks some commands and options.
    if ((await runLines(each.later, each.key, 0)).some((reply) => reply instanceof Error)) continue;
    if (each.outcome === "exact")
      await runLines(each.later.replace("SPOP K", "SREM K c"), each.key, MODEL_DB);
    cases.push({ ...each, before: await readKey(master, 0, each.key) });
  }

  const covered = new Set(
    cases
      .flatMap(({ later }) => later.toLowerCase().split(";"))
      .flatMap((line) => [line.split(" ")[0], line.split(" ", 2).join("|")]),
  );
  const writes = [...table.values()]
    .flatMap((info) => [info, ...info.subcommands.values()])
    .filter(isDataWrite);
  expect(
    writes.map(({ name }) => name).filter((name) => !covered.has(name) && !WITHOUT_KEYS.includes(name)),
  ).toEqual([]);

  const reasons = listReasons(await undo(period, "key:*"));
  const describe = (outcomes: (string | undefined)[]) =>
    cases.map(({ later }, i) => `${later}: ${outcomes[i] ?? "exact"}`);
  expect(describe(cases.map(({ key }) => reasons[key]))).toEqual(
    describe(cases.map(({ outcome }) => outcome)),
  );
  for (const { key, later, outcome, before } of cases)
    expect(await readKey(master, 0, key), later).toEqual(
      outcome === "exact" ? await readKey(master, MODEL_DB, key) : before,
    );

  const accepted = await undo(period, "key:*", "--accept", Object.keys(ACCEPTANCES).join(","));
  expect(accepted).toMatchObject({ code: 0, skippedKeys: [] });
  expect(await undo(period, "key:*")).toMatchObject({ created: 0, replaced: 0, deleted: 0 });
});
