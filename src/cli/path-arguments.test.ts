import { expect, it } from "vitest";
import { FLAGS } from "../terminal/flags.ts";
import { listPathArguments } from "./path-arguments.ts";

// The configuration file has its own check of the owners.
const PATH_FLAGS = FLAGS.filter((flag) => /<(?:file|path|location)>$/.test(flag) && !flag.includes("--file"));

it.each(PATH_FLAGS)("lists the path of %s", (flag) => {
  const [, name = ""] = /--(\S+)/.exec(flag) ?? [];
  const property = name.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  expect(listPathArguments("any", { args: [], options: { [property]: "/srv/x" } })).toEqual(["/srv/x"]);
});

it("lists the source of a restore and the default directory of a support bundle, but no backup ID or bucket", () => {
  expect(listPathArguments("restore", { args: ["dump.rdb"], options: {} })).toEqual(["dump.rdb"]);
  expect(listPathArguments("support-bundle", { args: [], options: {} })).toEqual(["."]);
  expect(listPathArguments("restore", { args: ["latest"], options: { store: "s3://backups" } })).toEqual([]);
});
