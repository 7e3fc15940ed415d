import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseTopology } from "../config/load-topology.ts";
import { createServiceConsoleDependencies } from "./pod-consoles.ts";

it("reads the Service's password for each use, and refuses a missing or short one", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-console-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, "password");
  const { topology } = parseTopology("", join(dir, "vedette.yaml"), "vedette.yaml");
  const { password } = createServiceConsoleDependencies(topology, file);
  expect(password).toThrow("its Secret does not exist");
  writeFileSync(file, "admin\n");
  expect(password).toThrow("fewer than 16 characters");
  writeFileSync(file, "sixteen-letters!\n");
  expect(password()).toBe("sixteen-letters!");
});
