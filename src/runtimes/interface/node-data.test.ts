import { execFile } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { beforeEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { LocalNodeDataFileManager } from "../local/local-data.ts";
import { createContainerShellDataMethods } from "../shared/node-data/shell-node-data.ts";

const NODE = "redis-master";
const FILES = { "aof/a.1.base.rdb": 4, "aof/a.1.incr.aof": 4, "held/copies/a b": 4 };

function createLocalData(dir: string) {
  const { topology } = buildDefaultCluster();
  topology.redis.nodes[0].dataDir = dir;
  return new LocalNodeDataFileManager(topology, getStatePaths(topology));
}

/** Runs the scripts of the Docker and Kubernetes runtimes with `dir` in place of `/data`. */
function createShellData(dir: string) {
  const run = async (_: string, script: string, args: readonly string[]) => {
    // A real `sync` would flush the whole file system of the test host.
    const localScript = `sync() { :; }\n${script.replaceAll("/data", dir)}`;
    return (await promisify(execFile)("sh", ["-c", localScript, "sh", ...args])).stdout;
  };
  return createContainerShellDataMethods({
    getShell: () => () => Promise.reject(new Error("the node is stopped")),
    getVolume: () => ({ name: "volume", run }),
    isRunning: async () => false,
  });
}

describe.each([
  ["a local directory", createLocalData],
  ["a volume", createShellData],
])("set-aside data in %s", (_, createData) => {
  let dir: string;
  let data: ReturnType<typeof createData>;
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  };

  beforeEach(async () => {
    dir = mkdtempSync(join(tmpdir(), "vedette-aside-"));
    data = createData(dir);
    for (const path of Object.keys(FILES)) write(path, "data");
    await data.setAside(NODE, 7);
    write("dump.rdb", "new");
    return () => rmSync(dir, { recursive: true });
  });

  it("is listed separately from the current data", async () => {
    expect(await data.listFileSizes(NODE, 7)).toEqual(FILES);
    expect(await data.listFileSizes(NODE, null)).toEqual({ "dump.rdb": 3 });
    expect(await data.listFileSizes(NODE, 8)).toEqual({});
  });

  it("replaces the current data, and stays unchanged when the server appends to its AOF", async () => {
    await data.restoreAside(NODE, 7);
    appendFileSync(join(dir, "aof/a.1.incr.aof"), "FLUSHALL");
    await data.restoreAside(NODE, 7);
    expect(await data.listFileSizes(NODE, null)).toEqual(FILES);
    expect(await data.listFileSizes(NODE, 7)).toEqual(FILES);
  });

  it("cannot be restored if it is missing, and the current data is then kept", async () => {
    await expect(data.restoreAside(NODE, 8)).rejects.toThrow("aside-8");
    expect(await data.listFileSizes(NODE, null)).toEqual({ "dump.rdb": 3 });
  });

  it("is never overwritten by a repeated move", async () => {
    await data.setAside(NODE, 7);
    write("dump.rdb", "newer");
    await expect(data.setAside(NODE, 7)).rejects.toThrow("already exists");
    expect(readFileSync(join(dir, "aside-7/dump.rdb"), "utf8")).toBe("new");
  });

  it("survives a full resync that truncates the temporary AOF file", async () => {
    write("aof/temp-a.aof.incr", "last writes");
    await data.linkAside(NODE, 8);
    writeFileSync(join(dir, "aof/temp-a.aof.incr"), "");
    expect(readFileSync(join(dir, "aside-8/aof/temp-a.aof.incr"), "utf8")).toBe("last writes");
  });

  it("survives its deletion as a safety copy, which replaces no other copy", async () => {
    const label = { path: "1.label", content: { text: "label %s\n" } };
    const link = { path: "1/a b", content: { link: "aside-7/held/copies/a b" } };
    await data.addSafetyCopyFiles(NODE, [label, link, link]);
    await expect(data.addSafetyCopyFiles(NODE, [label])).rejects.toThrow(/exist/);
    await data.deleteAside(NODE, 7);
    const read = (path: string) => readFileSync(join(dir, "held/copies", path), "utf8");
    expect([read("1.label"), read("1/a b")]).toEqual(["label %s\n", "data"]);
  });

  it("is deleted by stamp or all at once, and survives the deletion of the current data", async () => {
    await data.linkAside(NODE, 8);
    await data.deleteCurrent(NODE);
    await data.deleteAside(NODE, 7);
    const listAll = () => Promise.all([null, 7, 8].map((stamp) => data.listFileSizes(NODE, stamp)));
    expect(await listAll()).toEqual([{}, {}, { "dump.rdb": 3 }]);
    await data.deleteAside(NODE, null);
    expect(await listAll()).toEqual([{}, {}, {}]);
  });
});
