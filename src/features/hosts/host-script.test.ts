import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { readStandaloneScript } from "../../runtimes/host/package-files.ts";
import { parseHostFacts } from "./host-facts.ts";
import { formatCall } from "./host-script.ts";

/** Runs lines of shell code with the functions of assets/provision-host.sh, which the lines may replace. */
function runScript(...lines: string[]): string {
  const input = [readStandaloneScript("provision-host.sh"), ...lines].join("\n");
  return execFileSync("sh", ["-s"], { input, encoding: "utf8" });
}

/** Creates a temporary directory with files, given as their content by relative path. */
function createTree(files: Record<string, string>): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-provision-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), content);
  }
  return dir;
}

describe.runIf(process.platform === "linux")("provision-host.sh", () => {
  const inspectListener = (program: string) => {
    const line = `LISTEN 0 511 *:80 *:* users:(("${program}",pid=999999999,fd=3))`;
    const ss = `ss() { ${formatCall("printf", String.raw`%s\n`, line)}; }`;
    return parseHostFacts(runScript(ss, "print_listeners"), 0, 0);
  };

  it("does not let the name of a listening process forge a fact", () => {
    const program = String.raw`x\nbuild evil`;
    expect(inspectListener(program)).toMatchObject({ builds: [], listeners: [{ port: 80, program }] });
  });

  it("does not read a file that the name of a listening process points to", () => {
    const dir = createTree({ cgroup: "0::/vedette-redis@shop.service\n" });
    expect(inspectListener(`pid=..${dir},`).listeners).toMatchObject([{ unit: null }]);
  });

  it("changes no owner below a read-only directory of the user vedette, who could plant a link there", () => {
    const dir = createTree({ "own/sub/file": "" });
    const create = (path: string) =>
      runScript(
        `as_vedette() { [ "$*" = "test -O ${dir}/own" ] || [ "$1" = mkdir ]; }`,
        "chown() { echo chown; }; sync() { :; }",
        formatCall("create_directory", join(dir, path)),
      );
    expect([create("data"), create("own/data"), create("own/sub/data")]).toEqual(["chown\n", "", ""]);
  });

  it.each([
    ["active", "disabled", ["haproxy.service"]],
    ["inactive", "enabled", ["haproxy.service"]],
    ["inactive", "masked", []],
    ["inactive", "", []],
  ])("reports whether a unit in the states %j and %j is used", (activeState, fileState, expected) => {
    const systemctl = `systemctl() { echo ActiveState=${activeState}; echo UnitFileState=${fileState}; }`;
    expect(parseHostFacts(runScript(systemctl, "print_used_unit haproxy.service"), 0, 0).usedUnits).toEqual(
      expected,
    );
  });

  it("prunes an unused build, but no other directory next to it", () => {
    const dir = createTree({ "v1/dist/agent.js": "", "redis/redis-server": "" });
    runScript(`builds_dir=${dir}`, "is_build_used() { false; }", "prune_builds");
    expect(readdirSync(dir)).toEqual(["redis"]);
  });
});
