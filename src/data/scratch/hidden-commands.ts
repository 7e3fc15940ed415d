// Even an RDB file can contain commands: Valkey 9.2 runs each one that a master may replicate (RDB_OPCODE_UPDATE in its source).
// A temporary server therefore offers no command that runs a script or opens a connection under a name that a file could know.
import { randomUUID } from "node:crypto";
import type { ConfLine } from "../../config/conf-parser.ts";

/** The names under which this process's temporary servers run its own scripts. */
export const SCRATCH_COMMAND_NAMES = {
  EVAL: `eval-${randomUUID()}`,
  FCALL: `fcall-${randomUUID()}`,
} as const;

/** The commands that a master may replicate, although they do more than write data. An empty name disables a command. */
const NEW_NAMES: Record<string, string> = { ...SCRATCH_COMMAND_NAMES, EVALSHA: "", MIGRATE: "", PFDEBUG: "" };

/** Returns `settings` plus the directives that hide or disable those commands. */
export function hideUnsafeCommands(settings: readonly ConfLine[]): ConfLine[] {
  const renamesUnsafe = ({ name, args: [from = ""] }: ConfLine): boolean =>
    name === "rename-command" && Object.hasOwn(NEW_NAMES, from.toUpperCase());
  return [
    ...Object.entries(NEW_NAMES).map((args) => ({ name: "rename-command", args })),
    ...settings.filter((line) => !renamesUnsafe(line)),
  ];
}
