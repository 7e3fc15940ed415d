import { CommanderError } from "commander";
import { errorCode, explain, UsageError, VedetteError } from "../errors.ts";
import { OwnerSwitchRequired } from "../topology/ownership.ts";
import { RunsElsewhere, type Invocation, type Run } from "./command.ts";
import type { Io } from "./io.ts";
import { leaving } from "./print/colours.ts";
import { viaMake, withNpx } from "./with-make.ts";
import { buildProgram, splitArguments, usageError } from "./program.ts";

/** Runs one command line and returns its exit code: 0 fine, 1 unhealthy or failed, 2 wrong usage. */
export async function main(argv: readonly string[], terminal: Io): Promise<number> {
  const { args, rest } = splitArguments(argv);
  const io = clean(terminal, viaMake() && isForPeople(args) ? withNpx : (text) => text);
  let code = 0;
  try {
    const perform = async (run: Run, invocation: Invocation) => {
      code = await runAsOwner(run, invocation, argv);
    };
    const program = buildProgram(io, rest, perform, args.includes("--all"));
    if (args.length === 0) {
      program.outputHelp();
      return 2;
    }
    await program.parseAsync(args, { from: "user" });
    return code;
  } catch (error) {
    const said = error instanceof CommanderError ? await usageError(error, args) : error;
    return fail(io, said, argv.includes("--debug"));
  }
}

/** Runs a command. If root opens another user's cluster, drops privileges and runs the command again, which reloads all files as that user. */
async function runAsOwner(run: Run, invocation: Invocation, typed: readonly string[]): Promise<number> {
  try {
    return await hereOrThere(run, invocation, typed);
  } catch (error) {
    if (!(error instanceof OwnerSwitchRequired)) throw error;
    const { io, options } = invocation;
    const name = io.becomeUser(error.uid);
    if (options.json !== true) io.note(`acting as ${name}, who owns this cluster`);
    return hereOrThere(run, invocation, typed).catch((failure: unknown) => {
      if (explain(failure).includes("EACCES"))
        io.note(
          `${name} lacks a permission. To run as root instead, review the project directory and give it to root: chown -R root DIRECTORY`,
        );
      throw failure;
    });
  }
}

async function hereOrThere(run: Run, invocation: Invocation, typed: readonly string[]): Promise<number> {
  try {
    return await run(invocation);
  } catch (error) {
    if (!(error instanceof RunsElsewhere)) throw error;
    const { fromOutside } = await import("./kubernetes/from-outside.ts");
    return fromOutside({ ...invocation, topology: error.topology }, typed);
  }
}

/** All that a command says goes through here: no command has to think of what others have put into names, errors and logs. */
function clean(io: Io, typed: (text: string) => string): Io {
  const said = (text: string) => typed(leaving(text));
  return { ...io, out: (text) => io.out(said(text)), note: (text) => io.note(said(text)) };
}

/** False for JSON, and for events, which have a column for who did something. */
function isForPeople(args: readonly string[]): boolean {
  return !args.some((word) => word.startsWith("--json") || word === "events");
}

/** Says what went wrong and what to do next; a stack trace only with --debug. */
function fail(io: Io, error: unknown, debug: boolean): number {
  if (error === null) return 0;
  io.note(`vedette: ${explain(error)}`);
  if (error instanceof VedetteError && error.next !== null) io.note(`  ${error.next}`);
  if (debug && error instanceof Error) io.note(error.stack ?? "");
  // EACCES, ENOSPC and their like are failures of the world, though nobody foresaw them here.
  if (!(error instanceof VedetteError) && errorCode(error) === null) {
    io.note("  this is a bug in vedette: run the command again with --debug and report what it prints");
  }
  return error instanceof UsageError ? 2 : 1;
}
