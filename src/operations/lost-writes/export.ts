import { findCommand, isDataWrite, type CommandTable } from "../../redis/command-table.ts";
import { nameOf } from "../backup/archive/aof-format.ts";
import { encodeUnit, unitsOf, type KeptCommand } from "./kept-commands.ts";

/**
 * Encodes lost writes for `redis-cli --pipe`. The operator runs that with admin permissions, so the stored bytes are never copied:
 * a command that is not a data write is omitted, together with its transaction.
 *
 * @param omitted receives the names of the commands that are not data writes
 */
export async function* encodeForExport(
  commands: AsyncIterable<KeptCommand>,
  table: CommandTable,
  omitted: Set<string>,
): AsyncGenerator<Buffer> {
  const isForbidden = ({ words }: KeptCommand) => {
    const info = findCommand(table, words);
    return info === null || !isDataWrite(info);
  };
  for await (const unit of unitsOf(commands, table)) {
    const forbidden = unit.commands.filter(isForbidden);
    for (const command of forbidden) omitted.add(nameOf(command));
    if (forbidden.length === 0) yield encodeUnit(unit);
  }
}
