import type { Command, Option } from "commander";
import { expect, it } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { FLAGS } from "../terminal/flags.ts";
import { buildArgumentParser } from "./argument-parser.ts";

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
