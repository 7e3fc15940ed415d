import { afterEach, expect, it, vi } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { runCompletionScriptCommand } from "./completion-command.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

it.each([
  ["vedette", "vedette"],
  ["./vedette", "/src/checkout/vedette"],
  ["/src/$(id)/vedette", "vedette"],
])("generates a script for %s that calls %s", async (program, executable) => {
  vi.stubEnv("VEDETTE_PROGRAM", program);
  vi.spyOn(process, "cwd").mockReturnValue("/src/checkout");
  const log = vi.spyOn(console, "log").mockImplementation(() => {});
  await runCompletionScriptCommand({
    io: createSilentIo(),
    args: ["bash"],
    options: {},
    passthroughArgs: [],
  });
  expect(log.mock.calls.join("\n")).toContain(`requestComp="${executable} complete --`);
});
