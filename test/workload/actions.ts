import { createCipheriv } from "node:crypto";

// What a write can do: its commands, and the changes that they make. Both are pure functions of the write.

/** The work of one write, besides its receipt. */
export type Action =
  /** Counts in a shared record, so that the order and the number of executions show. */
  | { kind: "count" }
  /** Creates or renews consecutive sessions. `expiresAt` is in Unix ms. */
  | { kind: "save-sessions"; first: number; count: number; expiresAt: number }
  | { kind: "log-out"; first: number; count: number }
  /** Creates a job, whose ID is the write's number, and pushes it onto the queue. */
  | { kind: "enqueue-job" }
  /** Sets a job's status. The client must `WATCH` the job, or this could create a job without a payload. */
  | { kind: "start-job"; job: number }
  | { kind: "finish-jobs"; jobs: readonly number[] }
  /** Writes `count` consecutive pages, and wraps around after `pageCount`. */
  | { kind: "cache-pages"; first: number; count: number; pageCount: number }
  /** Clients have lost something only if the flush is a mistake. */
  | { kind: "flush-cache"; isMistake: boolean };

export interface NumberedAction {
  /** Counts the writes of all clients, in the order in which they were sent. */
  number: number;
  action: Action;
}

export type Command = [string, ...string[]];

/** A key's new value in the model, or null if the key is deleted. */
export interface Change {
  key: string;
  value: string | null;
}

/** The database of each prefix. The queue has its own, so that it can drain to nothing. */
export const DATABASES = { write: 0, record: 0, session: 0, page: 1, job: 2, queue: 2 } as const;
export type KeyPrefix = keyof typeof DATABASES;

/** The sizes of the values. */
export const VALUE_BYTES = { session: 256, page: 2_048, job: 128 } as const;

export const QUEUE_KEY = "queue:jobs";
/** The value of a `Change` that adds one to a counter. */
export const INCREMENT = "+1";
/** The key of the `Change` that deletes every page. */
export const ALL_PAGES = "page:*";

/** A `create` is only a receipt. The others are transactions that also change a record's value, and count that change. */
const COUNT_KINDS = ["create", "overwrite", "overwrite", "delete", "create"] as const;
/** This many consecutive writes share a record. Few enough that a loss covers some records, and splits others. */
const WRITES_PER_RECORD = 24;

/** Hex digits compress to about half, like typical values, and contain no word for which the checker searches. */
const PADDING = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16))
  .update(Buffer.alloc(512 * 1024))
  .toString("hex");

/** Returns a list with `count` copies of an action. */
export function repeatAction(count: number, action: Action): Action[] {
  return Array.from({ length: count }, () => action);
}

/** Returns the key of a write's receipt. */
export function getReceipt({ number }: Pick<NumberedAction, "number">): string {
  return `write:${number};`;
}

/** Returns the prefix of a key of the workload, or null for any other key. */
export function getKeyPrefix(key: string): KeyPrefix | null {
  const prefix = key.slice(0, key.indexOf(":"));
  return Object.hasOwn(DATABASES, prefix) ? (prefix as KeyPrefix) : null;
}

/** Returns the model's key for a job's place in the queue. Its value is the number of such places. */
export function getQueueEntry(job: number | string): string {
  return `${QUEUE_KEY}[${job}]`;
}

/** Returns when a key with this value in the model expires (Unix ms), or `Infinity`. */
export function getExpiry(value: string): number {
  return Number(/^\d+ until (\d+)$/.exec(value)?.[1] ?? Infinity);
}

/** Returns what Redis stores for a value of the model: the value, `|`, and padding that depends on the key and the value. */
export function padValue(key: string, value: string, bytes: number): string {
  const seed = Number(key.slice(key.indexOf(":") + 1)) + 31 * (Number.parseInt(value) || 0);
  const offset = (seed * 104_729) % (PADDING.length - bytes);
  return `${value}|${PADDING.slice(offset, offset + bytes - value.length - 1)}`;
}

/** Returns the changes of a write, without its receipt. */
export function listChanges({ number, action }: NumberedAction): Change[] {
  const change = (value: string | null) => (key: string) => ({ key, value });
  switch (action.kind) {
    case "count":
      return listRecordChanges(number);
    case "save-sessions":
      return listKeys("session", action).map(change(`${number} until ${action.expiresAt}`));
    case "log-out":
      return listKeys("session", action).map(change(null));
    case "enqueue-job":
      return [change("queued")(`job:${number}`), change("1")(getQueueEntry(number))];
    case "start-job":
      return [change("running")(`job:${action.job}`)];
    case "finish-jobs":
      return action.jobs.flatMap((job) => [`job:${job}`, getQueueEntry(job)]).map(change(null));
    case "cache-pages":
      return listKeys("page", action, action.pageCount).map(change(String(number)));
    case "flush-cache":
      return [change(null)(ALL_PAGES)];
  }
}

/** Returns the commands of a write. The reply to the last one is its outcome. They start and end in database 0. */
export function listCommands(write: NumberedAction): Command[] {
  const receipt: Command = ["INCR", getReceipt(write)];
  const commands = listActionCommands(write);
  return commands.length === 0 ? [receipt] : [["MULTI"], receipt, ...commands, ["EXEC"]];
}

/** Wraps commands so that they run in the database of a prefix, and return to database 0. */
export function inDatabaseOf(prefix: KeyPrefix, ...commands: Command[]): Command[] {
  return [["SELECT", String(DATABASES[prefix])], ...commands, ["SELECT", "0"]];
}

function listActionCommands(write: NumberedAction): Command[] {
  const { number, action } = write;
  const changes = listChanges(write);
  switch (action.kind) {
    case "count":
      return changes.map(({ key, value }) =>
        value === null ? ["DEL", key] : value === INCREMENT ? ["INCR", key] : ["SET", key, value],
      );
    case "save-sessions":
      return changes.map(({ key, value }) => [
        "SET",
        key,
        padValue(key, value!, VALUE_BYTES.session),
        "PXAT",
        String(action.expiresAt),
      ]);
    case "log-out":
      return [["DEL", ...changes.map(({ key }) => key)]];
    case "enqueue-job": {
      const key = `job:${number}`;
      return inDatabaseOf(
        "job",
        ["HSET", key, "payload", padValue(key, "", VALUE_BYTES.job), "status", "queued"],
        ["RPUSH", QUEUE_KEY, String(number)],
      );
    }
    case "start-job":
      return inDatabaseOf("job", ["HSET", `job:${action.job}`, "status", "running"]);
    case "finish-jobs":
      return inDatabaseOf(
        "job",
        ...action.jobs.map((job): Command => ["LREM", QUEUE_KEY, "0", String(job)]),
        ["DEL", ...action.jobs.map((job) => `job:${job}`)],
      );
    case "cache-pages":
      return inDatabaseOf("page", [
        "MSET",
        ...changes.flatMap(({ key, value }) => [key, padValue(key, value!, VALUE_BYTES.page)]),
      ]);
    case "flush-cache":
      return inDatabaseOf("page", ["FLUSHDB"]);
  }
}

function listRecordChanges(number: number): Change[] {
  const kind = COUNT_KINDS[number % COUNT_KINDS.length];
  if (kind === "create") return [];
  const record = `record:${Math.floor(number / WRITES_PER_RECORD)}`;
  // The values have a common ending, so that the last bytes of an AOF do not identify a write.
  const value = JSON.stringify({ write: number, state: "pending", tags: [], note: null });
  return [
    { key: `${record}:value`, value: kind === "overwrite" ? value : null },
    { key: `${record}:count`, value: INCREMENT },
  ];
}

function listKeys(
  prefix: KeyPrefix,
  { first, count }: { first: number; count: number },
  wrapAt = Infinity,
): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}:${(first + index) % wrapAt}`);
}
