import { readdirSync } from "node:fs";
import { totalmem } from "node:os";
import { describe, expect, it } from "vitest";
import { createTree, runScript } from "../../../test/support/hosts/provision-script.ts";
import { parseHostFacts } from "./host-facts.ts";
import { formatCall } from "./host-script.ts";

describe.runIf(process.platform === "linux")("provision-host.sh", () => {
  const inspectListener = (program: string) => {
    const line = `LISTEN 0 511 *:80 *:* users:(("${program}",pid=999999999,fd=3))`;
    const ss = `ss() { ${formatCall("printf", String.raw`%s\n`, line)}; }`;
    return parseHostFacts(runScript(ss, "print_listeners"), 0, 0);
  };

  it("reports the time and the memory with a `date` that knows only POSIX formats", () => {
    const date = 'date() { case $1 in *N*) echo 123456789 ;; *) command date "$@" ;; esac; }';
    const sentAt = Date.now();
    const output = runScript(date, "set +e", "print_system", "true");
    const { clockOffset, memoryBytes } = parseHostFacts(output, sentAt, Date.now());
    expect(clockOffset.min).toBeLessThanOrEqual(0);
    expect(clockOffset.max).toBeGreaterThanOrEqual(0);
    expect(memoryBytes).toBe(totalmem());
  });

  it("does not let the name of a listening process forge a fact", () => {
    const program = String.raw`x\nbuild evil`;
    expect(inspectListener(program)).toMatchObject({ builds: [], listeners: [{ port: 80, program }] });
  });

  it("does not read a file that the name of a listening process points to", () => {
    const dir = createTree({ cgroup: "0::/vedette-redis@shop.service\n" });
    expect(inspectListener(`pid=..${dir},`).listeners).toMatchObject([{ unit: null }]);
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
