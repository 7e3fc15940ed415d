import { CommanderError } from "commander";
import { describe, expect, it } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { renderAdvice } from "../base/remedy.ts";
import { buildArgumentParser, splitArguments } from "./argument-parser.ts";
import { runCli } from "./main.ts";
import { USAGE_HINTS } from "./usage-hints.ts";

async function getUsageError(line: string): Promise<string> {
  let output = "";
  const io = { ...createSilentIo(), log: (text: string) => void (output += `${text}\n`) };
  expect(await runCli(line.split(" "), io), output).toBe(2);
  return output;
}

/** Parses a command line without running it. Returns the parser's error, or null if the line is valid. */
async function findParseError(line: string): Promise<unknown> {
  const { args } = splitArguments(line.split(" "));
  const parser = buildArgumentParser(createSilentIo(), [], async () => {}, false);
  return parser.parseAsync(args, { from: "user" }).then(
    () => null,
    (error: unknown) => (error instanceof CommanderError && error.exitCode === 0 ? null : error),
  );
}

describe.each(Object.entries(USAGE_HINTS))("the hint for %s", (key, remedy) => {
  const hint = renderAdvice(remedy);

  it("follows the parser's error, and the command does not run", async () => {
    const mistake = key.replace("*", "a b");
    expect(await findParseError(mistake)).toBeInstanceOf(CommanderError);
    expect(await getUsageError(mistake)).toContain(`\n  ${hint}\n`);
  });

  it("suggests only valid commands", async () => {
    const commands = [...hint.matchAll(/`vedette ([^`]+)`/g)].map(([, line = ""]) => line);
    expect(commands).not.toEqual([]);
    for (const line of commands) expect(await findParseError(line), line).toBeNull();
  });
});

it.each([
  ["failover", "if the master is down, the Sentinels replace it, and `vedette status`"],
  ["switchover redis-2", "vedette switchover --to NODE"],
  ["-f shop.yaml --yes switchover --candidate=redis-2", "vedette switchover --to NODE"],
  ["backup restore latest", "vedette restore latest"],
  ["connect-slave-1 GET x", "vedette connect NODE -- GET"],
  ["logs -f redis-1", "vedette logs --follow"],
  ["backup-list", "run `vedette backup list`\n"],
  ["stop", "to stop the whole cluster, run `vedette down`"],
  ["start", "to start the whole cluster, run `vedette up`"],
  ["certs", "a subcommand is missing\n  run `vedette certs show` or `vedette certs renew`"],
])("suggests the right form of `%s`", async (line, hint) => {
  expect(await getUsageError(line)).toContain(hint);
});

it.each([
  ["logs -f missing.yaml", "vedette init"],
  ["logs -f shop.yaml --nonsense", "`vedette logs --help`"],
  ["switchover --nonsense", "`vedette switchover --help`"],
  ["backup list --nonsense", "`vedette backup list --help`"],
  ["backup nonsense", "`vedette backup --help`"],
  ["constructor", "`vedette --help --all`"],
])("gives no hint for another mistake in `%s`", async (line, advice) => {
  expect(await getUsageError(line)).toContain(advice);
});
