import { isDataWrite, type RedisCommandInfo, type RedisCommandTable } from "../../../redis/command-table.ts";
import type { ConfLine } from "../../../config/conf-parser.ts";

/**
 * Commands that an AOF can contain in addition to writes. Function libraries are part of the data set, and an RDB contains them
 * too. Loading a library only registers its functions; `FCALL` is disabled.
 */
const AOF_COMMANDS = ["select", "multi", "exec", "function", "ping", "publish", "spublish"];

/**
 * Returns `settings` plus directives that disable every command that does more than read or write data.
 *
 * A server runs any command that it finds in an AOF, without ACL or protected-command checks (aof.c, loadSingleAppendOnlyFile), and
 * exits at a command that it does not know. This covers base files, increments and commands after an RDB preamble.
 * `rename-command` cannot disable the commands of modules, because modules are loaded after the configuration.
 *
 * @param table the commands of the same binary
 * @param needed further commands to keep enabled
 */
export function restrictToAofCommands(
  settings: readonly ConfLine[],
  table: RedisCommandTable,
  needed: readonly string[],
): ConfLine[] {
  const allowed = new Set([...AOF_COMMANDS, ...needed.map((name) => name.toLowerCase())]);
  const isAllowed = (command: RedisCommandInfo) => {
    if (allowed.has(command.name) || command.flags.includes("module")) return true;
    // Subcommands cannot be disabled individually.
    const variants = [command, ...command.subcommands.values()];
    return (
      variants.some((variant) => isDataWrite(variant) || isDataRead(variant)) &&
      !variants.some(({ flags }) => flags.includes("admin"))
    );
  };
  const disabled = [...table.values()].filter((command) => !isAllowed(command)).map(({ name }) => name);
  const renamesDisabled = ({ name, args: [from = ""] }: ConfLine) =>
    name === "rename-command" && disabled.includes(from.toLowerCase());
  return [
    ...disabled.map((command) => ({ name: "rename-command", args: [command, ""] })),
    ...settings.filter((line) => !renamesDisabled(line)),
  ];
}

/**
 * Returns true for a command that only reads data. An AOF contains no reads, but a module's write command may
 * call them when it is replayed.
 */
function isDataRead({ flags, categories }: RedisCommandInfo): boolean {
  return flags.includes("readonly") && !categories.includes("@scripting");
}
