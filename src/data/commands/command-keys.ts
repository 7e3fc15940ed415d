import { getCommandName } from "./aof-scanner.ts";
import { findCommandKeys, type RedisCommandInfo } from "../../redis/command-table.ts";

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

/** The commands whose first key is the destination, and whose other keys are sources. */
const STORING_COMMANDS = /store$|^(?:bitop|pfmerge)$/;

/**
 * Returns the keys of a write. Of a command with unknown keys, the first argument counts as written.
 *
 * @param info null for a command that the server does not know
 */
export function findWriteKeys(info: RedisCommandInfo | null, db: number, argv: readonly Buffer[]): WriteKeys {
  const name = info?.name ?? getCommandName({ argv });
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

/** Returns a string that identifies a key. */
export const getKeyId = ({ db, name }: KeyRef): string => `${db}:${name.toString("latin1")}`;

export function parseKeyId(id: string): KeyRef {
  return { db: Number.parseInt(id, 10), name: Buffer.from(id.slice(id.indexOf(":") + 1), "latin1") };
}
