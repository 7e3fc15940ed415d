import { isUtf8 } from "node:buffer";
import { escapeKeyName, escapeName } from "../../base/untrusted-names.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { PrefixCounter, type PrefixCount } from "../../data/keys/key-prefixes.ts";
import type { SkipReason } from "./skip-reasons.ts";
import { MISSING, type ListedKey, type PendingKey, type TrackedKey } from "./tracked-keys.ts";
import { formatCommand } from "./writes-json.ts";

/** The number of keys by what an undo does to them. */
export interface KeyChanges {
  /** Keys that come back. */
  created: number;
  /** Keys that get another value or TTL. */
  replaced: number;
  /** Keys that only the selected writes have created. */
  deleted: number;
}

export interface SkippedKey {
  db: number;
  key: string;
  reason: SkipReason;
  /** The command and the second of the write that is the reason. */
  write?: { command: string; time: string };
  /** For `undelivered`, the group and the entries that it lacks. */
  detail?: string;
}

/** What happens to each key that the selected writes have affected. */
export interface KeyCounts extends KeyChanges {
  /** Keys that are already right. */
  unchanged: number;
  /** Keys that stay, because clients have replaced them as a whole since. */
  replacedByClients: number;
  /** Those keys by database and prefix. */
  replacedByClientsPrefixes: PrefixCount[];
  /** Keys that are left alone. */
  skipped: number;
  /** Their number for each [reason](docs/runbooks/undo-writes.md#keys-that-are-left-alone). */
  skippedByReason: Partial<Record<SkipReason, number>>;
  /** Up to 10,000 for each reason. A name has the escapes of `redis-cli`. */
  skippedKeys: SkippedKey[];
}

/** What the advice for one reason needs to know about its keys. */
export interface ReasonFacts {
  /** The keys that do not exist now. */
  missing: PrefixCounter;
  /** The flushes that are the reason: the command's name by its second. */
  flushes: Map<number, string>;
  /** The keys' databases, each with patterns for its renumbered keys. */
  databases: Map<number, Set<string>>;
}

const MAX_LISTED_KEYS = 10_000;

export function getKeyChange({ expiresAt, undoneExpiresAt }: PendingKey): keyof KeyChanges {
  return expiresAt === MISSING ? "created" : undoneExpiresAt === MISSING ? "deleted" : "replaced";
}

export const countChanges = ({ created, replaced, deleted }: KeyChanges): number =>
  created + replaced + deleted;

/** Counts each affected key once, for the preview and for the result. */
export class UndoTally {
  readonly changes: KeyChanges = { created: 0, replaced: 0, deleted: 0 };
  readonly facts = new Map<SkipReason, ReasonFacts>();
  /** The number of keys that have been counted. */
  total = 0;
  private readonly counts = { unchanged: 0, replacedByClients: 0, skipped: 0 };
  private readonly skippedByReason: KeyCounts["skippedByReason"] = {};
  private readonly skippedKeys: SkippedKey[] = [];
  private readonly replacedPrefixes = new PrefixCounter();
  /** By ID. A `Set` holds at most 16 million values. */
  private readonly isCounted = new Uint8Array(new ArrayBuffer(0, { maxByteLength: 2 ** 30 }));

  has({ id }: TrackedKey): boolean {
    return this.isCounted[id] === 1;
  }

  /** Counts a key, unless it has been counted. A pending one counts as changed. */
  add(key: TrackedKey): void {
    if (this.has(key)) return;
    if (key.id >= this.isCounted.length) this.isCounted.buffer.resize(2 * key.id);
    this.isCounted[key.id] = 1;
    this.total++;
    if (key.state === "pending") this.changes[getKeyChange(key)]++;
    else if (key.state === "listed") this.addListed(key);
    else if (key.state === "same") this.counts.unchanged++;
    else {
      this.counts.replacedByClients++;
      this.replacedPrefixes.add(key.db, key.name);
    }
  }

  describe(): KeyCounts {
    const { changes, counts, skippedByReason, skippedKeys } = this;
    return {
      ...changes,
      ...counts,
      replacedByClientsPrefixes: this.replacedPrefixes.list(),
      skippedByReason,
      skippedKeys,
    };
  }

  private addListed({ db, name, reason, expiresAt, write, detail }: ListedKey): void {
    this.counts.skipped++;
    const count = (this.skippedByReason[reason] = (this.skippedByReason[reason] ?? 0) + 1);
    if (count <= MAX_LISTED_KEYS)
      this.skippedKeys.push({
        db,
        key: escapeKeyName(name),
        reason,
        ...(write && { write: { command: formatCommand(write.name), time: formatArchiveTime(write.time) } }),
        ...(detail && reason === "undelivered" && { detail: escapeName(detail, 300) }),
      });
    const facts = this.facts.getOrInsertComputed(reason, () => ({
      missing: new PrefixCounter(),
      flushes: new Map(),
      databases: new Map(),
    }));
    if (expiresAt === MISSING) facts.missing.add(db, name);
    if (write?.name.startsWith("flush") === true) facts.flushes.set(write.time, write.name);
    const patterns = facts.databases.getOrInsert(db, new Set());
    if (detail && reason === "renumbered") patterns.add(toFamilyPattern(name, detail));
  }
}

/** Returns a pattern for a key with as many fixed parts as `prefix`, such as `bull:mail:*` for `bull:mail:7:logs` and `bull:sms:`. */
function toFamilyPattern(name: Buffer, prefix: Buffer): string {
  const [parts, count] = [
    name.toString("latin1").split(":"),
    prefix.toString("latin1").split(":").length - 1,
  ];
  const fixed = Buffer.from(parts.slice(0, count).join(":"), "latin1");
  // A byte that a command line cannot carry becomes a wildcard.
  const isText = isUtf8(fixed) && !/\p{C}/u.test(String(fixed));
  const escaped = fixed.toString(isText ? "utf8" : "latin1").replace(/[*?[\]\\]/g, "\\$&");
  return (isText ? escaped : escaped.replace(/[^ -~]/g, "?")) + (parts.length > count ? ":*" : "");
}
