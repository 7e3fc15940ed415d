import { AofScanner, getCommandName, type ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import {
  findRedisCommandInfo,
  type RedisCommandInfo,
  type RedisCommandTable,
} from "../../redis/command-table.ts";
import { REPAIR_MARKER } from "../../data/keys/replace-keys.ts";
import { type WriteKeys, findWriteKeys } from "../../data/commands/command-keys.ts";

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

export const getWriteKeys = (write: ArchivedWrite): WriteKeys =>
  (write.keys ??= findWriteKeys(write.info, write.db, write.command.argv));

/** Returns the first word of a command's original name. The temporary server renames no command. */
export const getCommandWord = (name: string): string => name.split("|")[0] ?? "";
