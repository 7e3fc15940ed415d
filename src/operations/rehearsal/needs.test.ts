import { readdirSync, readFileSync } from "node:fs";
import { Redis } from "ioredis";
import { expect, it } from "vitest";
import { NO_SECRETS } from "../../runtimes/secrets.ts";
import { parseTopology } from "../../topology/load.ts";
import { listImpairedFeatures } from "./needs.ts";
import { renderConfigTestFiles, listConfigTests } from "./trial.ts";

it("names what does not work for want of a command, each once", () => {
  expect(listImpairedFeatures(["FLUSHALL", "KEYS"])).toEqual(["vedette flush-all (FLUSHALL)"]);
  expect(listImpairedFeatures(["RANDOMKEY", "EVAL"])).toEqual([
    "the comparison of values by vedette backup (EVAL, RANDOMKEY)",
    "vedette lost-writes (EVAL)",
  ]);
});

/** Files whose commands go to servers of our own, to somebody else's, to Sentinels alone, or to nobody. */
const EXCLUDED_FILES = /\/(?:restore|rehearsal|proof|adopt)\/|security\/acl\.ts$|replication-errors\.ts$/;
/** Tried where there is a password, or a node that keeps nothing by itself. */
const CONDITIONAL_COMMANDS = ["AUTH", "SAVE"];

it("every command that our code sends to nodes is tried", () => {
  const { topology } = parseTopology("", "/srv/vedette.yaml", "vedette.yaml");
  const testedCommands = listConfigTests(topology, NO_SECRETS)
    .map((test) => renderConfigTestFiles(topology, test, NO_SECRETS).get("first") ?? "")
    .join("");
  const files = ["src/operations", "src/steward", "src/cluster"].flatMap((dir) =>
    readdirSync(dir, { recursive: true, encoding: "utf8" }).map((name) => `${dir}/${name}`),
  );
  const sent = files
    .filter((file) => /(?<!\.test)\.ts$/.test(file) && !EXCLUDED_FILES.test(file))
    .flatMap((file) => [
      ...readFileSync(file, "utf8").matchAll(/(?:\.call\(\s*|\.callWithin\([^"]*?,\s*|\[\s*)"([A-Z]{3,})"/g),
    ])
    .map(([, name = ""]) => name);
  const known = new Set(Redis.prototype.getBuiltinCommands().map((name) => name.toUpperCase()));
  const commands = [...new Set(sent)].filter(
    (name) => known.has(name) && !CONDITIONAL_COMMANDS.includes(name),
  );
  expect(commands.length).toBeGreaterThan(30);
  expect(commands.filter((name) => !new RegExp(`\\b${name}\\b`).test(testedCommands))).toEqual([]);
});
