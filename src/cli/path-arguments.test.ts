import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { FLAGS } from "../terminal/flags.ts";
import { assertPathArgumentsLiteral } from "./literal-paths.ts";
import { runCli } from "./main.ts";
import { listPathArguments } from "./path-arguments.ts";

// The configuration file has its own check of the owners.
const PATH_FLAGS = FLAGS.filter((flag) => /<(?:file|path|location)>$/.test(flag) && !flag.includes("--file"));

it.each(PATH_FLAGS)("lists and checks the path of %s", (flag) => {
  const [, name = ""] = /--(\S+)/.exec(flag) ?? [];
  const property = name.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  expect(listPathArguments("any", { args: [], options: { [property]: "/srv/x" } })).toEqual(["/srv/x"]);
  expect(() => assertPathArgumentsLiteral("any", { args: [], options: { [property]: "~/x" } })).toThrow(
    `--${name} starts with ~`,
  );
});

it("lists the source of a restore and the default directory of a support bundle, but no backup ID or bucket", () => {
  expect(listPathArguments("restore", { args: ["dump.rdb"], options: {} })).toEqual(["dump.rdb"]);
  expect(listPathArguments("support-bundle", { args: [], options: {} })).toEqual(["."]);
  expect(listPathArguments("restore", { args: ["latest"], options: { store: "s3://backups" } })).toEqual([]);
});

it.each([
  ["backup", "--store=~/backups"],
  ["backup", "list", "--store", "$HOME/backups"],
  ["restore", "s3://bucket/dump.rdb"],
  ["restore", "latest", "--identity=~/key.txt"],
  ["support-bundle", "--out", "/tmp/${USER}/bundle"],
  ["report", "--out", "s3://bucket/report.html"],
  ["validate", "--file=~/vedette.yaml"],
])("refuses a path that no shell has expanded, or a URL: %s %s", async (...argv) => {
  const lines: string[] = [];
  const file = argv[0] === "validate" ? [] : ["-f", "/nonexistent.yaml"];
  expect(
    await runCli([...file, ...argv], {
      ...createSilentIo(),
      log: (line) => void lines.push(line),
    }),
  ).toBe(2);
  expect(lines[0]).toMatch(/(does not expand|is a URL).*nothing was changed/);
});

it("accepts an absolute path below a directory that has a $ in its name", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-$HOME-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const options = { out: join(dir, "new/report.html") };
  expect(() => assertPathArgumentsLiteral("report", { args: [], options })).not.toThrow();
});
