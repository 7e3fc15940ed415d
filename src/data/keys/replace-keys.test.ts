import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { assertScriptCommands } from "./replace-keys.ts";

const check = (rename: string) => () => {
  const yaml = `redis: { config: { rename-command: ["${rename}"] } }`;
  assertScriptCommands(parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml").topology, "undoing");
};

it("refuses a cluster only if it has renamed a command that replaces keys", () => {
  expect(check("unlink remove")).toThrow(/needs the command UNLINK.*nothing was changed/);
  expect(check("HSET put")).not.toThrow();
});
