import { AofScanner, getCommandName, type ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import {
  findRedisCommandInfo,
  type RedisCommandInfo,
  type RedisCommandTable,
} from "../../redis/command-table.ts";
import { REPAIR_MARKER } from "../../data/keys/replace-keys.ts";
import { type WriteKeys, findWriteKeys } from "../../data/commands/command-keys.ts";
import { UnitCollector, isTransactionBoundary } from "../../data/commands/transactions.ts";
import { isKeylessCommand } from "../../data/commands/command-kinds.ts";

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

/**
 * Returns a scanner that passes on each single write, or all writes of a transaction. A script appears as the transaction
 * of its writes. A transaction without `EXEC` is held back.
 */
export function createWriteScanner(
  table: RedisCommandTable,
  onWrites: (writes: ArchivedWrite[]) => void,
  onMarker: (marker: string) => void = () => {},
): AofScanner {
  const units = new UnitCollector<ArchivedWrite>();
  let marker: string | null = null;
  return new AofScanner({
    maxArgBytes: Infinity,
    onCommand: (command) => {
      const { argv, part, db, time } = command;
      const info = isTransactionBoundary(part) ? null : findRedisCommandInfo(table, argv);
      const name = info?.name ?? (isTransactionBoundary(part) ? part : getCommandName(command));
      const isMarker = part === "body" && argv[1]?.equals(MARKER_NAME) === true;
      if (part !== "body") marker = null;
      if (isMarker && name === "set") onMarker((marker = String(argv[2])));
      const write =
        isMarker || isKeylessCommand(name)
          ? null
          : { name, info, db: db ?? 0, time: time === null ? -1 : time * 1000, command, marker, keys: null };
      const writes = units.add(part, write);
      if (writes === null) return;
      // A timestamp can fall within a transaction, which has only one time.
      if (part === "exec") for (const each of writes) each.time = writes[0]?.time ?? -1;
      onWrites(writes);
    },
  });
}

export const isFlush = ({ name }: ArchivedWrite): boolean => name === "flushall" || name === "flushdb";

export const getWriteKeys = (write: ArchivedWrite): WriteKeys =>
  (write.keys ??= findWriteKeys(write.info, write.db, write.command.argv));
