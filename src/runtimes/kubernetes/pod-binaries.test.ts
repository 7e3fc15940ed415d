import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, normalize } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { requireBinary } from "../control-plane/processes/binaries.ts";
import { formatModuleList, replaceModulePaths } from "./pod-binaries.ts";

it("lists each module with an absolute path once, without its arguments", () => {
  const { topology } = parseTestTopology(
    'runtime: kubernetes\nredis: { config: { loadmodule: ["/opt/a.so SIZE 3", /b.so, relative.so] } }',
  );
  expect(formatModuleList(topology)).toBe("/opt/a.so\n/b.so\n");
});

it("replaces only the module paths in the files of a dry run", () => {
  const formatConf = (dir: string) => `loadmodule ${dir}/a.so /x\nloadmodule "${dir}/b c.so"\ndir /a.so\n`;
  const files = replaceModulePaths(new Map([["redis.conf", formatConf("")]]), (path) => `/copy${path}`);
  expect(files.get("redis.conf")).toBe(formatConf("/copy"));
});

describe.runIf(process.platform === "linux")("copy-server.sh", () => {
  function copyServer(modules: string[]) {
    const dir = mkdtempSync(join(tmpdir(), "vedette-copy-server-"));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const list = join(dir, "modules.txt");
    writeFileSync(list, modules.map((path) => `${path}\n`).join(""));
    return { dir, ...spawnSync("/bin/sh", ["assets/copy-server.sh", dir, list], { encoding: "utf8" }) };
  }

  it("copies a server that runs with the copied libraries only", () => {
    const { dir, status, stderr } = copyServer([]);
    expect([status, stderr]).toEqual([0, ""]);
    const run = (binary: string) => execFileSync(binary, ["--version"], { encoding: "utf8" });
    for (const name of ["redis-server", "redis-cli"])
      expect(run(join(dir, "bin", name))).toBe(run(requireBinary(name, process.env)));
    expect(run(join(dir, "bin/valkey-server"))).toBe(run(join(dir, "bin/redis-server")));
    // With LD_DEBUG, the dynamic loader of glibc prints each library that it initializes.
    const env = { LD_DEBUG: "files" };
    const trace = spawnSync(join(dir, "bin/redis-server"), ["--version"], { encoding: "utf8", env }).stderr;
    const afterWrapper = trace.slice(trace.indexOf("transferring control"));
    const libraries = afterWrapper.match(/(?<=calling init: )\S+/g) ?? [];
    expect(libraries.map((path) => normalize(path))).toContain(join(dir, "lib/libc.so.6"));
    expect(libraries.filter((path) => !path.startsWith(dir))).toEqual([]);
  });

  it("copies a module with its libraries, and only warns about a missing one", () => {
    // Any dynamically linked file can stand in for a module. Redis does not use the terminal library of Bash.
    const module = requireBinary("bash", process.env);
    const { dir, status, stderr } = copyServer(["/missing.so", module]);
    expect([status, stderr]).toEqual([0, expect.stringContaining("does not contain the module /missing.so")]);
    expect(readFileSync(join(dir, "modules", module)).equals(readFileSync(module))).toBe(true);
    const libraries = execFileSync("ldd", [module], { encoding: "utf8" }).match(/\S+(?= => \/)/g) ?? [];
    expect(libraries).not.toEqual([]);
    expect(libraries.filter((name) => !existsSync(join(dir, "lib", name)))).toEqual([]);
  });
});
