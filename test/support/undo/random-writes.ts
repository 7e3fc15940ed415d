import type { RedisCommand } from "../../../src/redis/connection.ts";
import { createSeededRandom } from "../seeded-random.ts";

/** A command, and the names of the keys that it writes. */
interface Step {
  command: RedisCommand;
  written: string[];
}

/** A transaction with one step reaches the archive as a single command. */
export interface RandomWrite {
  db: number;
  kind: "transaction" | "script";
  steps: Step[];
}

const TYPES = ["string", "counter", "list", "set", "zset", "hash", "stream", "hll"] as const;
type KeyType = (typeof TYPES)[number];
const KEYS_PER_TYPE = 4;
const FAR_FUTURE = 4_102_444_800_000;

const listKeys = (type: KeyType) =>
  ["a", "b"].flatMap((prefix) => Array.from({ length: KEYS_PER_TYPE }, (_, i) => `${prefix}:${type}:${i}`));

/** All keys that `RandomWrites` uses. */
export const KEY_NAMES = TYPES.flatMap(listKeys);

interface RandomWritesOptions {
  databases: readonly [number, number];
  /** The end of the short TTLs, in Unix ms. */
  expiry: number;
  /** The server's commands, in lowercase. */
  supported: ReadonlySet<string>;
}

/** Generates writes of every data type. It uses only commands that an AOF records as they were sent. */
export class RandomWrites {
  private readonly random: () => number;
  private streamId = 0;

  constructor(
    seed: number,
    private readonly options: RandomWritesOptions,
  ) {
    this.random = createSeededRandom(seed);
  }

  next(): RandomWrite {
    const db = this.pick(this.options.databases);
    const count = this.random() < 0.15 ? 3 : 1;
    const steps = Array.from({ length: count }, () =>
      this.random() < 0.08 ? this.createMultiKeyStep(db) : this.createSingleKeyStep(),
    );
    return { db, kind: this.pick(["transaction", "script"]), steps };
  }

  nextOnOneKey(): RandomWrite {
    return {
      db: this.pick(this.options.databases),
      kind: "transaction",
      steps: [this.createSingleKeyStep()],
    };
  }

  createFlush(): RandomWrite {
    const steps: Step[] = [{ command: ["FLUSHDB"], written: [] }];
    return { db: this.options.databases[0], kind: "transaction", steps };
  }

  private pick<const T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)] as T;
  }

  /** Returns a key that sometimes has another type. */
  private pickKey(type: KeyType): string {
    return this.pick(this.random() < 0.02 ? KEY_NAMES : listKeys(type));
  }

  private createSingleKeyStep(): Step {
    const type = this.pick(TYPES);
    const key = this.pickKey(type);
    const number = Math.floor(this.random() * 12);
    const word = `w${number}`;
    const time = this.pick([this.options.expiry, FAR_FUTURE + number]);
    const id = `${++this.streamId}-0`;
    const byType: Record<KeyType, RedisCommand[]> = {
      string: [
        ["SET", key, word],
        ["SET", key, word, "PXAT", time],
        ["SET", key, word, "KEEPTTL"],
        ["APPEND", key, word],
        ["APPEND", key, word],
        ["SETRANGE", key, number, word],
        ["SETBIT", key, number * 9, 1],
      ],
      counter: [
        ["INCRBY", key, number],
        ["DECR", key],
      ],
      list: [
        ["RPUSH", key, word, word],
        ["LPUSH", key, word],
        ["LPOP", key],
        ["LSET", key, 2, word],
        ["LREM", key, 0, word],
        ["LTRIM", key, 0, number],
      ],
      set: [
        ["SADD", key, word, number],
        ["SREM", key, word],
      ],
      zset: [
        ["ZADD", key, number, word],
        ["ZINCRBY", key, 1.5, word],
        ["ZREM", key, word],
        ["ZPOPMIN", key],
      ],
      hash: [
        ["HSET", key, word, number, "w0", word],
        ["HSET", key, word, number],
        ["HINCRBY", key, word, 2],
        ["HDEL", key, word],
        ["HPEXPIREAT", key, FAR_FUTURE + number, "FIELDS", 1, "w0"],
      ],
      stream: [
        ["XADD", key, id, "field", word],
        ["XADD", key, "MAXLEN", number + 1, id, "field", word],
      ],
      hll: [["PFADD", key, id]],
    };
    const generic: RedisCommand[] = [
      ["DEL", key],
      ["UNLINK", key],
      ["PEXPIREAT", key, time],
      ["PERSIST", key],
    ];
    const commands = this.random() < 0.15 ? generic : byType[type];
    const command = this.pick(commands.filter(([name]) => this.options.supported.has(name.toLowerCase())));
    return { command, written: [key] };
  }

  private createMultiKeyStep(db: number): Step {
    const pair = (type: KeyType) => [this.pickKey(type), this.pickKey(type)] as const;
    const [[a, b], strings, lists, sets, zsets] = [
      pair(this.pick(TYPES)),
      pair("string"),
      pair("list"),
      pair("set"),
      pair("zset"),
    ];
    const otherDb = this.options.databases.find((each) => each !== db) ?? db;
    return this.pick<Step>([
      { command: ["DEL", a, b], written: [a, b] },
      { command: ["RENAME", a, b], written: [a, b] },
      { command: ["COPY", a, b, "DB", otherDb, "REPLACE"], written: [b] },
      { command: ["MOVE", a, otherDb], written: [a] },
      { command: ["MSET", strings[0], a, strings[1], b], written: [...strings] },
      { command: ["BITOP", "XOR", strings[0], ...strings], written: [strings[0]] },
      { command: ["LMOVE", ...lists, "LEFT", "RIGHT"], written: [...lists] },
      { command: ["SORT", lists[1], "ALPHA", "STORE", lists[0]], written: [lists[0]] },
      { command: ["SUNIONSTORE", sets[0], ...sets], written: [sets[0]] },
      { command: ["ZUNIONSTORE", zsets[0], 2, ...zsets], written: [zsets[0]] },
    ]);
  }
}
