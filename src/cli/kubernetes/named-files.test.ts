import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import type { Options } from "../options.ts";
import { typedThere, visitorsOf } from "./named-files.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-files-"));
const [dump, key] = [join(dir, "dump.rdb.age"), join(dir, "key")];
for (const file of [dump, key]) writeFileSync(file, "");
afterAll(() => rmSync(dir, { recursive: true }));

function there(line: string, options: Options, ...args: string[]): string {
  const typed = line.split(" ");
  return typedThere(typed, visitorsOf(typed, { args, options }, "v")).join(" ");
}

it("has a command read and write in the pod what was named here, under the same names", () => {
  expect(there(`restore --identity ${key} ${dump} --look -- GET a`, { identity: key }, dump)).toBe(
    `restore --identity ${key} /state/visitors/v/0/dump.rdb.age --look --identity /tmp/visitors/v/1/key -- GET a`,
  );
  expect(there("support-bundle", {})).toBe("support-bundle --output /state/visitors/v/0/");
  expect(there("drill kill", { report: join(dir, "a.html"), json: key })).toBe(
    "drill kill --report /state/visitors/v/0/a.html --json /state/visitors/v/1/key",
  );
});

it.each<[string, Options]>([
  ["restore /state/backups/no-such.rdb", {}],
  [`restore latest --to ${dir}`, { to: dir }],
  [`backup --from ${key}`, { from: key }],
  ["drill kill --json -", { json: "-" }],
  ["report --json", { json: true }],
])("leaves alone what names no file here: %s", (line, options) => {
  expect(there(line, options, line.split(" ")[1] ?? "")).toBe(line);
});

it("refuses before the command begins what is not here, or could not be written at its end", () => {
  expect(() => there("restore dump.rdb", {}, "dump.rdb")).toThrow("no such file here");
  expect(() => there("drill kill", { report: join(dir, "no/a.html") })).toThrow("no/a.html");
  expect(() => there("drill kill", { report: dir })).toThrow("it is there already");
  expect(() => there("lost-writes", { export: key })).toThrow("it is there already");
});
