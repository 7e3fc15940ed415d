import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { afterEach, expect, it, vi } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { POD_FILES, POD_NAMESPACE_ENV } from "../config/load-topology.ts";
import { runCli } from "./main.ts";
import { assertCommandWorksHere } from "./pod-refusals.ts";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

function simulatePod(): void {
  const { existsSync } = fs;
  vi.stubEnv(POD_NAMESPACE_ENV, "data");
  vi.spyOn(fs, "existsSync").mockImplementation(
    (path) => POD_FILES.includes(String(path)) || existsSync(path),
  );
  syncBuiltinESMExports();
}

it.each(["up", "down", "upgrade", "clean", "restart --all-at-once", "service install"])(
  "refuses `%s` inside a pod",
  async (command) => {
    simulatePod();
    const lines: string[] = [];
    const io = { ...createSilentIo(), log: (line: string) => void lines.push(line) };
    expect(await runCli(["--file", "/nonexistent/cache.yaml", ...command.split(" ")], io)).toBe(2);
    expect(lines[0]).toBe(`vedette: \`vedette ${command}\` cannot run inside a pod; nothing was changed`);
  },
);

it("allows `up` outside a pod, and a rolling restart inside one", async () => {
  await expect(assertCommandWorksHere("up", {})).resolves.toBeUndefined();
  vi.stubEnv(POD_NAMESPACE_ENV, "data");
  await expect(assertCommandWorksHere("up", {})).resolves.toBeUndefined();
  simulatePod();
  await expect(assertCommandWorksHere("restart", {})).resolves.toBeUndefined();
});
