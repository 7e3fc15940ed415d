import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { resolvePackageFile } from "../../control-plane/package-files.ts";
import { parseLogLine } from "./log-lines.ts";
import { parseScriptEvent, parseWaitFile, SCRIPT_EVENTS } from "./script-events.ts";

it("knows exactly the tokens that the shell scripts write", () => {
  const dir = resolvePackageFile("assets");
  const scripts = readdirSync(dir, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".sh"))
    .map((name) => readFileSync(join(dir, name), "utf8").replaceAll(/^\s*#.*/gm, ""))
    .join("\n");
  const tokens = scripts.match(/(?<=log_event |token=|token=\$\{2:-)[a-z][a-z:-]+|\bwaiting:[a-z-]+/g);
  expect(new Set(tokens)).toEqual(new Set(SCRIPT_EVENTS));
});

it("reads a token only from a line of a script", () => {
  const parse = (line: string) => parseScriptEvent(parseLogLine("a", line, null));
  expect(parse("19 Dec 2026 19:05:57 vedette[a]: [fatal] why")).toEqual({ token: "fatal", text: "why" });
  expect(parse("19 Dec 2026 19:05:57 vedette[a]: [unknown] why")).toBeNull();
  expect(parse("7:M 19 Dec 2026 19:05:57.413 # [fatal] why")).toBeNull();
});

it.each([
  ["[waiting] why\n", { reason: "why" }],
  ["[waiting:empty-data] why\n", { reason: "why", cause: "empty-data" }],
  ["", { reason: "" }],
])("parses the wait file %j", (content, expected) => {
  expect(parseWaitFile(content)).toEqual(expected);
});
