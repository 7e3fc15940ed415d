import { readdirSync, readFileSync } from "node:fs";
import { Redis } from "ioredis";
import { expect, it } from "vitest";
import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { listImpairedFeatures } from "./required-commands.ts";
import { renderConfigTestFiles, listConfigTests } from "./config-test.ts";

it("lists each feature once, with the commands that it lacks", () => {
  expect(listImpairedFeatures(["FLUSHALL", "KEYS"])).toEqual(["vedette flush-all (FLUSHALL)"]);
  expect(listImpairedFeatures(["RANDOMKEY", "EVAL"])).toEqual([
    "value comparison in vedette backup (EVAL, RANDOMKEY)",
    "vedette restore --overwrite (EVAL)",
    "vedette restore --undo (EVAL)",
    "vedette lost-writes (EVAL)",
  ]);
});

/**
 * Source files whose commands do not go to the cluster's data nodes, but to scratch servers, external servers
 * or Sentinels, or are never sent.
 */
const EXCLUDED_FILES =
  /\/(?:restore|dry-run|verification|adopt|snippets)\/|acl-report\.ts$|replication-errors\.ts$/;
/**
 * Commands that are tested only if a password is set or a node has no persistence. A switchover checks
 * FAILOVER itself, and uses the standard method without it.
 */
const CONDITIONAL_COMMANDS = ["AUTH", "SAVE", "FAILOVER"];
/** Commands that a key restore or an undo sends only to its scratch server. */
const SCRATCH_COMMANDS = ["DEL", "LRANGE", "FCALL"];

it("tests every command that the source code sends to data nodes", () => {
  const { topology } = parseTopology("", "/srv/vedette.yaml", "vedette.yaml");
  const testedCommands = listConfigTests(topology, NO_SECRETS)
    .map((test) => renderConfigTestFiles(topology, test, NO_SECRETS).get("first") ?? "")
    .join("");
  const files = ["src/engine", "src/data", "src/features", "src/supervisor", "src/cluster"].flatMap((dir) =>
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
    (name) => known.has(name) && ![...CONDITIONAL_COMMANDS, ...SCRATCH_COMMANDS].includes(name),
  );
  expect(commands.length).toBeGreaterThan(30);
  expect(commands.filter((name) => !new RegExp(`\\b${name}\\b`).test(testedCommands))).toEqual([]);
});
