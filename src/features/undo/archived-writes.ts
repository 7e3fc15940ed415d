import { AofScanner, getCommandName, type ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import {
  findCommandKeys,
  findRedisCommandInfo,
  type RedisCommandInfo,
  type RedisCommandTable,
} from "../../redis/command-table.ts";
import { REPAIR_MARKER } from "../../data/keys/replace-keys.ts";

/** A command in the archive that changes keys, or that the cluster's server does not know. */
export interface ArchivedWrite {
  /** The original name in lowercase, such as `set` or `xgroup|create`. */
  name: string;
  /** Null for an unknown command. */
  info: RedisCommandInfo | null;
  db: number;
  /** The second of the write (Unix ms), or -1 before the first timestamp that was scanned. */
  time: number;
  command: ScannedAofCommand;
  /** The value of `REPAIR_MARKER` if a key restore or an undo has made the write, and otherwise null. */
  marker: string | null;
  /** The result of `getWriteKeys`, once it has been computed. */
  keys: WriteKeys | null;
}

export interface KeyRef {
  db: number;
  name: Buffer;
}

/** The keys that a write changes, and those that it only reads. */
export interface WriteKeys {
  written: KeyRef[];
  /** Null if the positions of the command's keys are unknown, as for some commands of modules. */
  read: KeyRef[] | null;
}

const MARKER_NAME = Buffer.from(REPAIR_MARKER);

/** The commands in an AOF that change no key. */
const IGNORED_COMMANDS = /^(?:select|ping|s?publish|(?:script|function)\|\w+)$/;

/**
 * Returns a scanner that passes on each single write, or all writes of a transaction. A script appears as the transaction
 * of its writes. A transaction without `EXEC` is held back.
 */
export function createWriteScanner(
  table: RedisCommandTable,
  onWrites: (writes: ArchivedWrite[]) => void,
  onMarker: (marker: string) => void = () => {},
): AofScanner {
  let transaction: ArchivedWrite[] | null = null;
  let marker: string | null = null;
  return new AofScanner({
    maxArgBytes: Infinity,
    onCommand: (command) => {
      const info = findRedisCommandInfo(table, command.argv);
      const name = info?.name ?? getCommandName(command);
      if (name === "multi" || name === "exec") {
        if (name === "exec" && transaction !== null && transaction.length > 0) onWrites(transaction);
        transaction = name === "multi" ? [] : null;
        marker = null;
      } else if (transaction !== null && command.argv[1]?.equals(MARKER_NAME) === true) {
        if (name === "set") onMarker((marker = String(command.argv[2])));
      } else if (!IGNORED_COMMANDS.test(name)) {
        // A timestamp can fall within a transaction, which has only one time.
        const time = transaction?.[0]?.time ?? (command.time === null ? -1 : command.time * 1000);
        const write = { name, info, db: command.db ?? 0, time, command, marker, keys: null };
        if (transaction === null) onWrites([write]);
        else transaction.push(write);
      }
    },
  });
}

export const isFlush = ({ name }: ArchivedWrite): boolean => name === "flushall" || name === "flushdb";

/** The commands whose first key is the destination, and whose other keys are sources. */
const STORING_COMMANDS = /store$|^(?:bitop|pfmerge)$/;

/** Returns the keys of a write. Of a command with unknown keys, the first argument counts as written. */
export const getWriteKeys = (write: ArchivedWrite): WriteKeys => (write.keys ??= findWriteKeys(write));

function findWriteKeys({ name, info, db, command: { argv } }: ArchivedWrite): WriteKeys {
  const toRefs = (names: readonly Buffer[], keyDb = db): KeyRef[] =>
    names.map((each) => ({ db: keyDb, name: each }));
  const getOption = (option: RegExp): Buffer[] => {
    const index = argv.findLastIndex((arg, i) => i > 1 && i < argv.length - 1 && option.test(String(arg)));
    return index === -1 ? [] : argv.slice(index + 1, index + 2);
  };
  const source = argv.slice(1, 2);
  switch (name) {
    case "move":
      return { written: [...toRefs(source), ...toRefs(source, Number(argv[2]))], read: [] };
    case "copy": {
      const target = argv.findLast((_, i) => i > 3 && /^db$/i.test(String(argv[i - 1])));
      return { written: toRefs(argv.slice(2, 3), Number(target ?? db)), read: toRefs(source) };
    }
    case "sort":
    case "georadius":
    case "georadiusbymember":
      return { written: toRefs(getOption(/^store(?:dist)?$/i)), read: toRefs(source) };
  }
  const keys = info === null ? null : findCommandKeys(info, argv);
  if (keys === null) return { written: toRefs(source), read: null };
  return keys.length > 1 && STORING_COMMANDS.test(name)
    ? { written: toRefs(keys.slice(0, 1)), read: toRefs(keys.slice(1)) }
    : { written: toRefs(keys), read: [] };
}

/** Returns the first word of a command's original name. The temporary server renames no command. */
export const getCommandWord = (name: string): string => name.split("|")[0] ?? "";

/** Returns a string that identifies a key. */
export const getKeyId = ({ db, name }: KeyRef): string => `${db}:${name.toString("latin1")}`;

export function parseKeyId(id: string): KeyRef {
  return { db: Number.parseInt(id, 10), name: Buffer.from(id.slice(id.indexOf(":") + 1), "latin1") };
}
