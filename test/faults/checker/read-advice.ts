import { parse } from "shell-quote";

/** A command from printed advice. */
export interface AdvisedCommand {
  line: string;
  /** The arguments of a Vedette command, or null for another program. */
  args: string[] | null;
  /** The host on which the advice says to run it. */
  host: string | null;
  /** The command that the advice names after "if that fails". */
  onFailure?: AdvisedCommand;
}

/** Commands to run in order. */
export interface AdvisedProcedure {
  commands: AdvisedCommand[];
  /** True if the advice says to wait or to try something else first. */
  isFallback: boolean;
}

const READING_COMMAND = /^(status|sentinel-status|health|logs|history|validate|backup list|doctor$)/;

/**
 * Reads advice as an operator would, and returns the procedures in it that change something. Commands are in backticks.
 * "Then" continues a procedure, "or" starts an equal one, and any other text starts a fallback.
 */
export function listProcedures(advice: string): AdvisedProcedure[] {
  const procedures: AdvisedProcedure[] = [];
  for (const [, prose = "", line = ""] of advice.matchAll(/([^`]*)`([^`]+)`/g)) {
    const [program = "", ...args] = parse(line).filter((word) => typeof word === "string");
    const host = /on host ([\w.-]+)/.exec(prose)?.[1] ?? null;
    const command = { line, args: /(^|\/)vedette$/.test(program) ? args : null, host };
    const last = procedures.at(-1);
    if (last !== undefined && /\bif that fails\b/.test(prose)) last.commands.at(-1)!.onFailure = command;
    else if (last !== undefined && /\bthen\b/.test(prose)) last.commands.push(command);
    else {
      const isFallback = last !== undefined && (last.isFallback || !/\bor (run )?$/.test(prose));
      procedures.push({ commands: [command], isFallback });
    }
  }
  return procedures
    .map(({ commands, isFallback }) => ({
      commands: commands.filter(({ args }) => !READING_COMMAND.test(args?.join(" ") ?? "")),
      isFallback,
    }))
    .filter(({ commands }) => commands.length > 0);
}

/** The commands with which an incident's advice brings data back. */
export interface DataRecovery {
  /** The commands to run first, such as `backup archive`. */
  preparations: string[][];
  /** The command that shows what would change, and the one that changes it. */
  preview: string[];
  apply: string[];
}

/** Reads an incident's advice, and returns its first way to bring data back, or null if it names none. */
export function findDataRecovery(advice: string): DataRecovery | null {
  const commands = listProcedures(advice)[0]?.commands.map(({ args }) => args ?? []) ?? [];
  const last = commands.pop();
  if (last === undefined) return null;
  const args = last.filter((word) => word !== "--dry-run" && word !== "--apply");
  return args[0] === "lost-writes"
    ? { preparations: commands, preview: args, apply: [...args, "--apply"] }
    : { preparations: commands, preview: [...args, "--dry-run"], apply: args };
}
