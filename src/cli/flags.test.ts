import type { Command, Option } from "commander";
import { expect, it } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import type { Invocation } from "../terminal/command.ts";
import { FLAGS } from "../terminal/flags.ts";
import { buildArgumentParser, selectCommands } from "./argument-parser.ts";
import { COMMANDS } from "./commands.ts";

const listOptions = ({ options, commands }: Command): Option[] => [
  ...options,
  ...commands.flatMap(listOptions),
];
const options = listOptions(buildArgumentParser(createSilentIo(), [], async () => {}, true));

it("parses exactly the flags of the flag table", () => {
  expect(new Set(options.map(({ flags }) => flags))).toEqual(new Set([...FLAGS, "-V, --version"]));
});

it.each<[string, (option: Option) => string | undefined]>([
  ["long name", ({ long }) => long],
  ["short name", ({ short }) => short],
  ["parsed property", (option) => option.attributeName()],
])("gives a %s the same short form and kind of value in every command", (_, getName) => {
  const definitions = new Map(options.map((option) => [option.flags, getName(option)]));
  const names = [...definitions.values()].filter((name) => name !== undefined);
  expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([]);
});

const listValueOptions = (command: Command, words: string[]): [string, string][] => [
  ...command.options
    .filter(({ required, optional }) => required || optional)
    .map(({ long = "" }): [string, string] => [words.join(" ") || "status", long]),
  ...command.commands.flatMap((each) => listValueOptions(each, [...words, each.name()])),
];

/** Returns the values of a command line's options, or the parser's error message. */
async function parseOptions(line: string): Promise<unknown> {
  const args = line.split(" ");
  let result: unknown;
  const dispatch = async (_: unknown, invocation: Invocation) => void (result = invocation.options);
  const parser = buildArgumentParser(createSilentIo(), [], dispatch, false, selectCommands(args));
  await parser.parseAsync(args, { from: "user" }).catch((error: Error) => (result = error.message));
  return result;
}

it("keeps both values of every repeated option, or refuses the option by its name", async () => {
  const parser = buildArgumentParser(createSilentIo(), [], async () => {}, true);
  for (const [command, flag] of listValueOptions(parser, [])) {
    const argument = COMMANDS.some(({ usage }) => usage.startsWith(`${command} <`)) ? " x" : "";
    const line = `${command}${argument} ${flag} first ${flag}=second`;
    expect(JSON.stringify(await parseOptions(line)), line).toMatch(
      new RegExp(`first(,|",")second|${flag} .* takes one value`),
    );
  }
});

it.each([
  ["backup writes --db 0,1 --db 2 --command del --command unlink", { db: "0,1,2", command: "del,unlink" }],
  ["up --accept eviction --accept durability -y --yes", { accept: "eviction,durability", yes: true }],
  ["rotate password --user a --user b", { user: "a,b" }],
  ["--exclude-host a up --exclude-host b", { excludeHost: ["a", "b"] }],
])("parses the repetitions in %s", async (line, expected) => {
  expect(await parseOptions(line)).toMatchObject(expected);
});

it.each(["connect-info --user a --user b", "status --watch 5 --watch"])("refuses %s", async (line) => {
  expect(await parseOptions(line)).toContain("takes one value");
});
