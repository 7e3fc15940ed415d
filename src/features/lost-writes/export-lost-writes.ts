import { findRedisCommandInfo, isDataWrite, type RedisCommandTable } from "../../redis/command-table.ts";
import { getCommandName } from "../../redis/aof-format.ts";
import { encodeReplayUnit, groupIntoReplayUnits, type LostWriteCommand } from "./stored-commands.ts";

/**
 * Encodes lost writes for `redis-cli --pipe`. The operator runs that with admin permissions, so the stored bytes are never copied:
 * a command that is not a data write is omitted, together with its transaction.
 *
 * @param omitted receives the names of the commands that are not data writes
 */
export async function* encodeLostWritesForExport(
  commands: AsyncIterable<LostWriteCommand>,
  table: RedisCommandTable,
  omitted: Set<string>,
): AsyncGenerator<Buffer> {
  const isForbidden = ({ argv }: LostWriteCommand) => {
    const info = findRedisCommandInfo(table, argv);
    return info === null || !isDataWrite(info);
  };
  for await (const unit of groupIntoReplayUnits(commands, table)) {
    const forbidden = unit.commands.filter(isForbidden);
    for (const command of forbidden) omitted.add(getCommandName(command));
    if (forbidden.length === 0) yield encodeReplayUnit(unit);
  }
}
