import { afterEach, expect, it, vi } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { POD_NAMESPACE_ENV } from "../config/load-topology.ts";
import { runCli } from "./main.ts";
import { assertCommandWorksHere } from "./pod-refusals.ts";

afterEach(() => void vi.unstubAllEnvs());

it.each(["up", "down", "upgrade", "clean", "restart --all-at-once", "service install"])(
  "refuses `%s` inside a pod",
  async (command) => {
    vi.stubEnv(POD_NAMESPACE_ENV, "data");
    const lines: string[] = [];
    const io = { ...createSilentIo(), log: (line: string) => void lines.push(line) };
    expect(await runCli(["--file", "/nonexistent/cache.yaml", ...command.split(" ")], io)).toBe(2);
    expect(lines[0]).toBe(`vedette: \`vedette ${command}\` cannot run inside a pod; nothing was changed`);
  },
);

it("allows `up` outside a pod, and a rolling restart inside one", async () => {
  await expect(assertCommandWorksHere("up", {})).resolves.toBeUndefined();
  vi.stubEnv(POD_NAMESPACE_ENV, "data");
  await expect(assertCommandWorksHere("restart", {})).resolves.toBeUndefined();
});
