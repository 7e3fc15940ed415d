import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { Context } from "../src/engine/context.ts";
import { getServerPosition, type AofStatus } from "../src/data/archive/write/aof-status.ts";
import { findHeldBase, isLowOnSpace } from "../src/data/archive/write/held-files.ts";
import { parseInfo } from "../src/redis/info.ts";
import { buildContainerStartEnv } from "../src/render/node-start-env.ts";
import { LocalNodeDataFileManager } from "../src/runtimes/local/local-data.ts";
import { getStatePaths } from "../src/state/state-paths.ts";
import { buildDefaultCluster } from "./support/fixtures/cluster-builder.ts";

// Runs assets/lib/archive-links.sh against files and INFO replies, and reads the result with held-files.ts.

const { topology } = buildDefaultCluster();
const [node] = topology.redis.nodes;
const MB = 1024 * 1024;

let dir: string;
let ctx: Context;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-links-"));
  const layout = { redis: { nodes: [{ id: node.id, dataDir: dir }] } };
  ctx = {
    runtime: { data: new LocalNodeDataFileManager(layout, getStatePaths(topology)) },
  } as unknown as Context;
  mkdirSync(join(dir, "held/archive"), { recursive: true });
});
afterEach(() => rmSync(dir, { recursive: true }));

const getName = (sequence: number, kind: "base.rdb" | "incr.aof") => `appendonly.aof.${sequence}.${kind}`;

/** Completes an AOF rewrite. Both files have 1 MB. */
function rewriteAof(sequence: number): void {
  const aofDir = join(dir, "appendonlydir");
  const [base, incr] = [getName(sequence, "base.rdb"), getName(sequence, "incr.aof")];
  rmSync(aofDir, { recursive: true, force: true });
  mkdirSync(aofDir);
  for (const name of [base, incr]) {
    writeFileSync(join(aofDir, name), Buffer.alloc(MB, name));
    utimesSync(join(aofDir, name), sequence, sequence);
  }
  const manifest = `file ${base} seq ${sequence} type b\nfile ${incr} seq ${sequence} type i\n`;
  writeFileSync(join(aofDir, "appendonly.aof.manifest"), manifest);
}

/** Returns the INFO of a replica in sync. A full resync raises `received`, but not `offset`. */
function formatInfo({ runId = "a", received = 100, offset = 100, aofEnabled = 1 } = {}): string {
  return [
    `# Server\nrun_id:${runId}\n# Persistence\naof_enabled:${aofEnabled}`,
    `# Stats\ntotal_net_repl_input_bytes:${received}`,
    `# Replication\nrole:slave\nmaster_link_status:up\nmaster_replid:1\nslave_read_repl_offset:${offset}\n`,
  ]
    .join("\n")
    .replaceAll("\n", "\r\n");
}

/** Returns the INFO of a master that has received this many bytes as a replica. */
const formatMasterInfo = (runId: string, received = 0) =>
  formatInfo({ runId, received }).replace(/role:slave.*/s, `role:master\r\nmaster_replid:${runId}\r\n`);

/** Runs one round of the observer on a disk that has `diskMb` for the AOF and the links. `between` runs during the query. */
function observe(INFO = formatInfo(), { diskMb = 1000, between = ":" } = {}): void {
  const script = `set -u
    node_dir=$1 clean_stop_file=$1/clean-stop saved_stop_file=$1/saved aof_options='' serving_at=0 active_at=0
    for part in common process node-data file-evidence archive-links; do . "assets/lib/$part.sh"; done
    sync_directories() { :; }
    log_message() { :; }
    df() { echo header; echo "disk 0 0 $((${diskMb * 1024} - $(command du -sk "$DATA_DIR" | cut -f1)))"; }
    link_for_archive; ${between}; info=$INFO; observe_files master; update_archive_links`;
  const env = {
    ...buildContainerStartEnv(topology, node),
    DATA_DIR: dir,
    CONF: join(dir, "redis.conf"),
    INFO,
  };
  const { status, stderr } = spawnSync("sh", ["-c", script, "sh", dir], {
    encoding: "utf8",
    timeout: 60_000,
    env: { PATH: process.env["PATH"], ...env },
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
}

function rewriteAndObserve(sequences: number[], info = formatInfo(), diskMb = 1000): void {
  for (const sequence of sequences) {
    rewriteAof(sequence);
    observe(info, { diskMb });
  }
}

const listHeld = (kind: string) =>
  readdirSync(join(dir, "held/archive"))
    .filter((name) => name.endsWith(kind))
    .map((name) => Number(/\d+/.exec(name)?.[0]))
    .toSorted((a, b) => a - b);

/** Returns the numbers of the bases from which a chain can start, on a node with these files and this INFO. */
async function listUsableBases(sequence: number, info: string): Promise<number[]> {
  const base = { name: getName(sequence, "base.rdb"), bytes: MB, modifiedAtMs: 0 };
  const files = { base: base.name, increments: [getName(sequence, "incr.aof")] };
  const status: AofStatus = { ...getServerPosition(parseInfo(info)), files, base, bytes: 2 * MB };
  const usable = new Set<number>();
  for (let time = 1; time <= sequence; time++) {
    const label = join(dir, `held/archive/${time}-${time}.info`);
    if (existsSync(label)) utimesSync(label, time, time);
  }
  for (let time = 0; time <= sequence; time++) {
    const found = await findHeldBase(ctx, node.id, status, time * 1000);
    if (found !== null) usable.add(Number(/\d+/.exec(found.first ?? "")?.[0]));
  }
  return [...usable];
}

describe("the files that a node holds for the archive", () => {
  it("outlast rewrites, and each base can start a chain", async () => {
    rewriteAndObserve([1, 2, 3]);
    expect([listHeld("incr.aof"), listHeld("base.rdb")]).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ]);
    expect(await listUsableBases(3, formatInfo({ received: 900, offset: 900 }))).toEqual([1, 2, 3]);
  });

  it("start no chain from before a missed file", async () => {
    rewriteAndObserve([1, 3, 4]);
    expect(await listUsableBases(4, formatInfo())).toEqual([3, 4]);
  });

  it("start no chain from before a full resync", async () => {
    const resynced = formatInfo({ received: 900, offset: 200 });
    rewriteAndObserve([1, 2]);
    rewriteAndObserve([3], resynced);
    expect(await listUsableBases(3, resynced)).toEqual([3]);
  });

  it.each([
    ["has not rewritten them", [1, 2], [], 2],
    ["rewrites them before its first observation", [1, 2], [3], 3],
    ["is the first to observe the last rewrite", [1], [2, 3], 3],
  ])("outlast the restart of a master that %s", async (_, before, after, last) => {
    rewriteAndObserve(before, formatMasterInfo("a"));
    rewriteAndObserve(after, formatMasterInfo("b"));
    expect(await listUsableBases(last, formatMasterInfo("b"))).toEqual([...before, ...after]);
  });

  it("start no chain from before a restart if either process may have resynced", async () => {
    rewriteAndObserve([1]);
    rewriteAndObserve([2], formatInfo({ received: 900, offset: 200 }));
    expect(await listUsableBases(2, formatMasterInfo("b"))).toEqual([2]);
    expect(await listUsableBases(2, formatMasterInfo("b", 900))).toEqual([]);
    expect(await listUsableBases(2, formatInfo({ runId: "b", received: 0 }))).toEqual([]);
  });

  it.each([
    ["master", "labeled", formatInfo(), 2, [1, 2]],
    ["master", "the result of a master's rewrite", formatMasterInfo("a"), 3, [1, 2, 3]],
    ["master", "possibly from a full resync", formatInfo(), 3, []],
    ["replica", "labeled", formatInfo(), 2, []],
  ])("at a start as %s whose base is %s", (role, _, info, base, held) => {
    rewriteAndObserve([1, 2], info);
    if (base > 2) rewriteAof(base);
    observe(info, { between: `check_archive_links_at_start ${role}; exit 0` });
    expect(listHeld("incr.aof")).toEqual(held);
  });

  it("get no label if the base changes during the query", () => {
    rewriteAof(1);
    const manifest = '"$DATA_DIR"/appendonlydir/*.manifest';
    observe(formatInfo(), { between: `sed -i 's/1/2/g' ${manifest}` });
    expect(listHeld(".info")).toEqual([]);
  });

  it.each([
    ["the AOF is disabled", () => {}, formatInfo({ aofEnabled: 0 })],
    [
      "the AOF is rebuilt",
      () => writeFileSync(join(dir, "appendonlydir/temp-appendonly.aof.incr"), ""),
      formatInfo(),
    ],
    ["other files have taken their names", () => rewriteAof(2), formatInfo()],
  ])("are released if %s", (_, prepare, info) => {
    rewriteAndObserve([1, 2]);
    prepare();
    observe(info);
    expect(readdirSync(join(dir, "held/archive"))).toEqual([]);
  });

  it("lose their later bases first on a full disk, then raise a flag, and only then lose the oldest base and the newest writes", async () => {
    // The AOF leaves 15 MB, of which the links may use half.
    const getState = async () => [
      listHeld("base.rdb"),
      listHeld("incr.aof"),
      await isLowOnSpace(ctx, node.id),
    ];
    rewriteAndObserve([1, 2], formatInfo(), 17);
    expect(await getState()).toEqual([[1, 2], [1, 2], false]);
    rewriteAndObserve([3, 4], formatInfo(), 17);
    expect(await getState()).toEqual([[1, 4], [1, 2, 3, 4], true]);
    rewriteAndObserve([5, 6, 7], formatInfo(), 17);
    expect(await getState()).toEqual([[1, 7], [1, 2, 3, 4, 5, 6, 7], true]);
    rewriteAndObserve([8, 9, 10, 11], formatInfo(), 17);
    expect(await getState()).toEqual([[11], [1, 2, 3, 4, 5, 6, 7, 11], true]);
    observe(formatInfo(), { diskMb: 1000, between: "fast_checks_left=1" });
    expect(await isLowOnSpace(ctx, node.id)).toBe(false);
  });

  it.each(["du", "df"])("are treated as on a full disk if %s fails", async (program) => {
    for (const sequence of [1, 2, 3, 4]) {
      rewriteAof(sequence);
      observe(formatInfo(), { between: `${program}() { return 1; }` });
    }
    expect([listHeld("base.rdb"), listHeld("incr.aof")]).toEqual([[4], [1, 4]]);
    expect(await isLowOnSpace(ctx, node.id)).toBe(true);
  });

  it.each([
    [6.5, [1, 3]],
    [4.5, [3]],
  ])(
    "include one replaced file on a disk of %d MB only if it leaves room for a rewrite",
    (diskMb, expected) => {
      rewriteAndObserve([1, 2, 3], formatInfo(), diskMb);
      expect(listHeld("incr.aof")).toEqual(expected);
    },
  );
});
