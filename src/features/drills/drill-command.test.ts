import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { createSilentIo } from "../../../test/support/cli.ts";
import { DRILL_SCENARIOS } from "./drill-scenarios.ts";
import type { Io } from "../../terminal/io.ts";
import { runCli } from "../../cli/main.ts";

let dir: string;
let stdout: string;
let stderr: string;
let io: Io;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-drill-"));
  stdout = stderr = "";
  io = {
    ...createSilentIo(),
    out: (text) => void (stdout += text),
    log: (text) => void (stderr += `${text}\n`),
  };
});
afterEach(() => rmSync(dir, { recursive: true }));

function runDrillCli(configText: string, ...args: string[]): Promise<number> {
  const file = join(dir, "vedette.yaml");
  writeFileSync(file, configText);
  return runCli(["drill", ...args, "-f", file], io);
}

describe("vedette drill", () => {
  it("requires typing the cluster name on a production cluster, even with --yes", async () => {
    expect(await runDrillCli("production: true\n", "kill", "--yes")).toBe(2);
    expect(stderr).toMatch(
      /mymaster is marked as production, and running drill kill will inject real failures\. Use `drill SCENARIO --sandbox` to run on a/,
    );
    expect(stderr).toMatch(
      /run the command in an interactive terminal, because --yes is not accepted for this action; nothing was changed/,
    );
    expect(existsSync(join(dir, ".vedette"))).toBe(false);
  });

  it("requires confirmation on other clusters, and fails without a terminal or --yes", async () => {
    expect(await runDrillCli("", "all")).toBe(2);
    expect(stderr).toMatch(/cannot ask for confirmation without a terminal/);
  });

  it("lists the available drills as text and as JSON", async () => {
    expect(await runDrillCli("", "--list")).toBe(0);
    for (const { id, title } of DRILL_SCENARIOS) expect(stdout).toMatch(new RegExp(`^${id} +${title}$`, "m"));
    expect(Math.max(...stdout.split("\n").map((line) => line.length))).toBeLessThanOrEqual(100);
    stdout = "";
    expect(await runDrillCli("", "--list", "--json")).toBe(0);
    expect(JSON.parse(stdout).scenarios).toHaveLength(DRILL_SCENARIOS.length);
  });

  it.each([
    [[], /no drill was specified; choose one of .*\bkill, /],
    [["killl"], /unknown drill killl; choose one of .*\bkill, /],
    [["kill", "--runs", "0"], /reading --runs 0/],
    [["kill", "--runs", "2.5"], /reading --runs 2.5/],
  ])("rejects the invalid arguments %j", async (args, text) => {
    expect(await runDrillCli("", ...args, "--yes")).toBe(2);
    expect(stderr).toMatch(text);
  });
});
