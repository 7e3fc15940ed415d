import type { RedisConnection } from "../../redis/connection.ts";
import {
  readRedisCommandTable,
  isDataWrite,
  commandEntrySchema,
  fieldsSchema,
} from "../../redis/command-table.ts";
import { isKeylessCommand } from "./command-kinds.ts";

/** How a server accepts one of its built-in commands. */
export interface CommandName {
  /** The name that clients send, and that a master passes on to its replicas. Null after an unknown `rename-command`. */
  sentAs: string | null;
  isReplicated: boolean;
}

/**
 * Queries a server for the names under which it accepts its built-in commands, by original name. `COMMAND` lists original
 * names and omits disabled commands, whereas `COMMAND INFO` looks up the names that clients send (commandInfoCommand).
 *
 * @param aliases lowercase names that commands may have been renamed to
 */
export async function readCommandNames(
  redis: RedisConnection,
  aliases: readonly string[],
): Promise<Map<string, CommandName>> {
  const commands = [...(await readRedisCommandTable(redis)).values()].filter(
    ({ flags }) => !flags.includes("module"),
  );
  const names = [...commands.map(({ name }) => name), ...aliases];
  const originals = fieldsSchema
    .parse(await redis.call("COMMAND", "INFO", ...names))
    .map((entry) => commandEntrySchema.safeParse(entry).data?.[0].toLowerCase());
  return new Map(
    commands.map((command) => [
      command.name,
      {
        sentAs: names[originals.indexOf(command.name)] ?? null,
        isReplicated:
          isDataWrite(command) ||
          isKeylessCommand(command.name, "select", "transaction", "message", "function", "script"),
      },
    ]),
  );
}
