// The commands of the checker's clients, and the data that they must leave. Both are pure functions of a write's number.

/**
 * One command or transaction. Each increments its receipt, a key that no other write uses. Clients never retry a write,
 * so the value of the receipt is the number of executions.
 */
export interface Write {
  /** Counts the writes of all clients, in the order in which they were sent. */
  number: number;
  /** `unknown` means that no reply arrived. */
  outcome: "rejected" | "unknown" | "acknowledged";
  /** The number of replicas that `WAIT` reported. */
  replicas: number;
  /** The server that received the write. */
  server: string;
  /** When the client sent the write, and when it learned the outcome (Unix ms). */
  sentAt: number;
  endedAt: number;
  /** The label of the data set that received the write. Without a label, the write belongs to every data set. */
  dataSet: string | null;
}

/** Match the keys of the model in `KEYS`. */
export const MODEL_KEY_PATTERNS = ["write:*", "record:*"];

/** A `create` is only a receipt. The others are transactions that also change a record's value, and count that change. */
const KINDS = ["create", "overwrite", "overwrite", "delete", "create"] as const;
/** This many consecutive writes share a record. Few enough that a loss covers some records, and splits others. */
const WRITES_PER_RECORD = 24;

type Numbered = Pick<Write, "number">;

const getKind = ({ number }: Numbered) => KINDS[number % KINDS.length]!;
const getRecord = ({ number }: Numbered) => `record:${Math.floor(number / WRITES_PER_RECORD)}`;

/** The values have a common ending, so that the last bytes of an AOF do not identify a write. */
function getValue(write: Numbered): string | undefined {
  if (getKind(write) !== "overwrite") return undefined;
  return JSON.stringify({ write: write.number, state: "pending", tags: [], note: null });
}

/** Returns the key of a write's receipt. */
export function getReceipt({ number }: Numbered): string {
  return `write:${number};`;
}

/** Returns true if the client received a successful reply to the write. */
export function isAcknowledged({ outcome }: Write): boolean {
  return outcome === "acknowledged";
}

/** Returns the commands of a write. The reply to the last one is its outcome. */
export function listCommands(write: Numbered): [string, ...string[]][] {
  const [receipt, record, value] = [getReceipt(write), getRecord(write), getValue(write)];
  if (getKind(write) === "create") return [["INCR", receipt]];
  return [
    ["MULTI"],
    ["INCR", receipt],
    value === undefined ? ["DEL", `${record}:value`] : ["SET", `${record}:value`, value],
    ["INCR", `${record}:count`],
    ["EXEC"],
  ];
}

/** Describes each key of a record that contradicts the writes whose receipts are in `values`. */
export function listWrongKeys(writes: readonly Write[], values: ReadonlyMap<string, string>): string[] {
  const appliedByRecord = new Map(writes.map((write): [string, Write[]] => [getRecord(write), []]));
  for (const write of writes)
    if (getKind(write) !== "create" && values.has(getReceipt(write)))
      appliedByRecord.get(getRecord(write))!.push(write);
  const compare = (key: string, allowed: (string | undefined)[]) =>
    allowed.includes(values.get(key))
      ? []
      : [`${key} is ${values.get(key) ?? "absent"} instead of ${allowed.at(-1) ?? "absent"}`];
  return [...appliedByRecord].flatMap(([record, applied]) => {
    const isUnused = applied.length === 0;
    return [
      ...compare(`${record}:count`, [isUnused ? undefined : String(applied.length)]),
      ...compare(`${record}:value`, isUnused ? [undefined] : listPossiblyLast(applied).map(getValue)),
    ];
  });
}

/** Concurrent writes run in any order, and a write without a reply can run at any later time. */
function listPossiblyLast(writes: readonly Write[]): Write[] {
  const lastSentAt = Math.max(...writes.map(({ sentAt }) => sentAt));
  return writes.filter((write) => !isAcknowledged(write) || write.endedAt >= lastSentAt);
}
