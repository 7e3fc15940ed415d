import { Readable } from "node:stream";
import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { SAFETY_COPY_KEEP_MS } from "../../cluster/recovery/safety-copy.ts";
import type { Context } from "../../engine/context.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import {
  getReplacedValuesPart,
  listReplacedValues,
  requireReplacedValues,
  writeReplacedValues,
  type ReplacedValues,
} from "../../state/replaced-values-store.ts";
import { createAofDirectory } from "../scratch/aof-directory.ts";
import { formatTimestampedId } from "../catalog/backup-manifest.ts";
import { assertLocalFreeSpace } from "../store/free-space.ts";
import { sendBatchOrThrow } from "./key-batches.ts";

/** A key's `DUMP` payload and `PEXPIRETIME`. A missing key has no payload, and the time -2. */
export interface KeyValue {
  name: Buffer;
  payload: Buffer | null;
  expiresAt: number;
}

/** Values that `vedette restore ID --keys PATTERN --overwrite` brings back. */
export interface SavedValues extends Pick<ReplacedValues, "id" | "keys" | "bytes" | "cause"> {
  /** When the supervisor deletes them. */
  expiresAt: string;
}

export function toSavedValues({ id, cause, keys, bytes, expiresAt }: ReplacedValues): SavedValues {
  return { id, cause, keys, bytes, expiresAt: new Date(expiresAt).toISOString() };
}

/** Returns each key's expiry time and payload. One script costs this process far less CPU than commands for each key. */
const READ_SCRIPT = `#!lua flags=no-writes
local replies = {}
for i, key in ipairs(KEYS) do
  local fits = (redis.call('MEMORY', 'USAGE', key, 'SAMPLES', 100) or 0) <= tonumber(ARGV[1])
  replies[2 * i - 1], replies[2 * i] = redis.call('PEXPIRETIME', key), fits and redis.call('DUMP', key)
end
return replies
`;

/**
 * Reads the values of keys in the master's selected database. One that takes more than `maxBytes` has no payload, although
 * it exists, so `replaceUnchangedKeys` does not replace it.
 */
export async function readMasterValues(
  master: RedisConnection,
  names: readonly Buffer[],
  maxBytes: number,
): Promise<KeyValue[]> {
  const [reply] = await sendBatchOrThrow(master, [["EVAL", READ_SCRIPT, names.length, ...names, maxBytes]]);
  const replies = reply as (number | Buffer | null)[];
  return names.map((name, index) => {
    const payload = replies[2 * index + 1];
    return {
      name,
      payload: Buffer.isBuffer(payload) ? payload : null,
      expiresAt: Number(replies[2 * index]),
    };
  });
}

/** Saves the values that one command replaces, for as long as a safety copy. The caller must hold the lease. */
export class ReplacedValuesWriter {
  private entry: ReplacedValues | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly cause: string,
  ) {}

  /** Returns once the values are on disk, so that the caller may replace them. */
  async save(db: number, values: readonly KeyValue[]): Promise<void> {
    const commands = values.flatMap(({ name, payload, expiresAt }) =>
      payload === null
        ? []
        : [["RESTORE", name, String(Math.max(0, expiresAt)), payload, "ABSTTL", "REPLACE"]],
    );
    await this.append(db, commands, commands.length);
  }

  /** Withdraws saved values that have not been replaced after all. Bringing them back would discard a client's write. */
  async withdraw(db: number, values: readonly KeyValue[]): Promise<void> {
    const commands = values.flatMap(({ name, payload }) => (payload === null ? [] : [["UNLINK", name]]));
    await this.append(db, commands, -commands.length);
  }

  private async append(
    db: number,
    commands: readonly (string | Buffer)[][],
    addedKeys: number,
  ): Promise<void> {
    if (commands.length === 0) return;
    const { store } = this.ctx.runtime;
    const content = Buffer.concat([["SELECT", String(db)], ...commands].map(encodeRespCommand));
    const entry = (this.entry ??= await this.createEntry());
    await assertLocalFreeSpace(this.ctx.topology.stateDir, content.length, "saving the values to replace");
    await getReplacedValuesPart(store, entry.id, entry.parts).write(Readable.from([content]));
    const { keys, bytes, parts } = entry;
    const extended = {
      ...entry,
      keys: keys + addedKeys,
      bytes: bytes + content.length,
      parts: parts + 1,
    };
    await writeReplacedValues(store, extended);
    this.entry = extended;
  }

  /** Returns null if no value has been saved. */
  describe(): SavedValues | null {
    return this.entry === null || this.entry.keys === 0 ? null : toSavedValues(this.entry);
  }

  /** Returns a clause for the history, or an empty string if no value has been saved. */
  formatForHistory(): string {
    const saved = this.describe();
    return saved === null ? "" : `; the previous values are in ${saved.id}`;
  }

  private async createEntry(): Promise<ReplacedValues> {
    const { runtime, clock } = this.ctx;
    const [createdAt, taken] = [clock.now(), await listReplacedValues(runtime.store)];
    for (let attempt = 1; ; attempt++) {
      const id = formatTimestampedId("replaced", createdAt, attempt);
      if (taken.some((each) => each.id === id)) continue;
      const expiresAt = createdAt + SAFETY_COPY_KEEP_MS;
      const entry = {
        schema: 1,
        id,
        cause: this.cause,
        createdAt,
        expiresAt,
        keys: 0,
        bytes: 0,
        parts: 0,
      } as const;
      await writeReplacedValues(runtime.store, entry);
      return entry;
    }
  }
}

/** Writes saved values into `dir` as an AOF directory, and returns its path. */
export async function fetchReplacedValues(
  { runtime: { store } }: Context,
  id: string,
  {
    dir,
    action,
    signal,
    acceptsIncomplete,
  }: { dir: string; action: string; signal: AbortSignal; acceptsIncomplete?: boolean },
): Promise<string> {
  if (acceptsIncomplete !== true)
    throw new UsageError(
      `${action}: ${id} has only the keys that one command has replaced, so it cannot replace all data`,
      {
        next: advise`run ${vedette`restore ${id} --keys ${"*"} --overwrite`}`,
      },
    );
  const entry = await requireReplacedValues(store, id, action);
  await assertLocalFreeSpace(dir, entry.bytes, action);
  const aof = await createAofDirectory(dir);
  const readParts = async function* (): AsyncGenerator<Buffer> {
    for (let part = 0; part < entry.parts; part++) yield* getReplacedValuesPart(store, id, part).read();
  };
  await writeStreamToFile(readParts(), aof.increment, { signal });
  return aof.path;
}
