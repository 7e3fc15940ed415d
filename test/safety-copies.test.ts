import { spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  formatReplacedDataLabel,
  holdsFilesOf,
  listDroppedCopies,
  listSafetyCopies,
} from "../src/data/copies/stored-copies.ts";
import { buildContainerStartEnv } from "../src/render/node-start-env.ts";
import { LocalNodeDataFileManager } from "../src/runtimes/local/local-data.ts";
import { getStatePaths } from "../src/state/state-paths.ts";
import { buildDefaultCluster } from "./support/fixtures/cluster-builder.ts";

// Runs assets/lib/safety-copies.sh against files and INFO replies, and reads the result with src/data/copies/stored-copies.ts.

const [OLD, NEW, NONE] = ["a", "b", "0"].map((digit) => digit.repeat(40)) as [string, string, string];
const { topology } = buildDefaultCluster();
const [node] = topology.redis.nodes;

let dir: string;
let data: LocalNodeDataFileManager;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-copies-"));
  data = new LocalNodeDataFileManager(
    { ...topology, redis: { nodes: [{ id: node.id, dataDir: dir }] } },
    getStatePaths(topology),
  );
  writeFile("redis.conf", "appendonly yes\n");
});
afterEach(() => rmSync(dir, { recursive: true }));

/** Replaces a file with a new one, as Redis does. */
function writeFile(name: string, text: string): void {
  mkdirSync(dirname(join(dir, name)), { recursive: true });
  rmSync(join(dir, name), { force: true });
  writeFileSync(join(dir, name), text, "latin1");
}

/** Completes an AOF rewrite. */
function rewriteAof(sequence: number, writes = `writes ${sequence}`): void {
  const [base, incr] = [`appendonly.aof.${sequence}.base.rdb`, `appendonly.aof.${sequence}.incr.aof`];
  rmSync(join(dir, "appendonlydir"), { recursive: true, force: true });
  writeFile(`appendonlydir/${base}`, "REDIS0010\xfa\x05ctime\x011\xff");
  writeFile(`appendonlydir/${incr}`, writes);
  writeFile(
    "appendonlydir/appendonly.aof.manifest",
    `file ${base} seq ${sequence} type b\nfile ${incr} seq ${sequence} type i\n`,
  );
}

const saveRdb = (replId: string) =>
  writeFile("dump.rdb", `REDIS0010\xfa\x07repl-id(${replId}\xfa\x0brepl-offset\x03500\xfe`);

function runShell(code: string, env: Record<string, string> = {}): void {
  const script = `set -u
    node_dir=$1 clean_stop_file=$1/clean-stop saved_stop_file=$1/saved aof_options='' serving_at=0 active_at=0
    for part in common process node-data file-evidence archive-links safety-copies standby; do . "assets/lib/$part.sh"; done
    query_own_master() { echo "\${MASTER_INFO:-}" | tr ' ' '\\n'; }
    sync() { :; }
    sync_directories() { :; }
    is_appending_to_truncated_aof() { false; }
    ${code}`;
  const { status, stderr } = spawnSync("sh", ["-c", script, "sh", dir], {
    encoding: "utf8",
    timeout: 60_000,
    env: {
      PATH: process.env["PATH"],
      ...buildContainerStartEnv(topology, node),
      DATA_DIR: dir,
      CONF: join(dir, "redis.conf"),
      APPEND_ONLY: "yes",
      ...env,
    },
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
}

/** Runs one round of the observer, in which the server replies with these fields. */
function observe(fields: string, masterInfo = "", code = ""): void {
  const INFO = `\n${fields.replaceAll(" ", "\r\n")}\r\n`;
  const round = "info=$INFO; observe_files master; update_held_files aof; update_held_files rdb";
  runShell(`${code}\ncheck_held_files; ${round}`, { INFO, MASTER_INFO: masterInfo });
}

const start = (env = {}) => runShell("hold_files_for_start && label_rdb_start", env);
const asMaster = (id: string, previous = NONE) =>
  `role:master master_replid:${id} master_replid2:${previous} master_repl_offset:100 db0:keys=30,expires=10`;
const asReplica = (id: string, previous = NONE) =>
  asMaster(id, previous).replace("role:master", "role:slave master_link_status:up");

/** Returns the content of each copy's incremental files. */
const listWrites = async () =>
  (await listSafetyCopies(data, node.id)).map(({ dir: copy, files }) =>
    files
      .filter(({ name }) => name.includes("incr"))
      .map(({ name }) => readFileSync(join(dir, copy, name), "utf8"))
      .join(),
  );

describe("a running node with an AOF", () => {
  beforeEach(() => {
    rewriteAof(1);
    observe(asMaster(OLD));
  });

  it.each([
    ["a rewrite", asMaster(OLD), []],
    ["a partial resync", asReplica(NEW, OLD), []],
    ["a promotion", asMaster(NEW, OLD), []],
    ["a full resync with another history", asReplica(NEW), ["writes 1"]],
  ])("after %s", async (_, reply, expected) => {
    rewriteAof(2);
    observe(reply);
    expect(await listWrites()).toEqual(expected);
    expect((await data.list(node.id, "held/current/aof")).map(({ name }) => name)).toContain(
      "appendonly.aof.2.incr.aof",
    );
    expect(await holdsFilesOf(data, node.id, /master_replid:(\w+)/.exec(reply)![1]!)).toBe(true);
  });

  it("follows an ID that changes without a resync", async () => {
    observe(asMaster(NEW));
    rewriteAof(2);
    observe(asMaster(NEW));
    expect(await listWrites()).toEqual([]);
  });

  it("does not take the old files for the new history while the rewrite after a resync runs", async () => {
    writeFile("appendonlydir/temp-appendonly.aof.incr", "");
    observe(`${asReplica(NEW)} aof_rewrite_in_progress:1`);
    expect(await holdsFilesOf(data, node.id, NEW)).toBe(false);
    rewriteAof(2);
    observe(asReplica(NEW));
    expect(await listWrites()).toEqual(["writes 1"]);
  });

  it("keeps files that a rewrite has created just before the resync", async () => {
    rewriteAof(2);
    observe(`${asReplica(NEW)} aof_rewrite_scheduled:1`);
    rewriteAof(3);
    observe(asReplica(NEW));
    expect(await listWrites()).toEqual(["writes 1", "writes 2"]);
  });

  it("holds the files of a rewrite that it first sees without a master", async () => {
    rewriteAof(2);
    observe(`role:slave master_link_status:down master_replid:${OLD}`);
    rewriteAof(3);
    observe(asReplica(NEW));
    expect(await listWrites()).toEqual(["writes 1", "writes 2"]);
  });

  it("keeps its files if a failed resync empties it, and it is then promoted", async () => {
    observe(`role:slave master_link_status:down aof_enabled:0 master_replid:${OLD}`);
    rewriteAof(2, "");
    observe(`role:master master_replid:${NEW} master_replid2:${OLD}`);
    expect(await listWrites()).toEqual(["writes 1"]);
  });

  it("holds the file of a rewrite that starts while the server does not reply", async () => {
    writeFile("appendonlydir/appendonly.aof.2.incr.aof", "last writes");
    appendFileSync(
      join(dir, "appendonlydir/appendonly.aof.manifest"),
      "file appendonly.aof.2.incr.aof seq 2 type i\n",
    );
    runShell("check_held_files");
    rewriteAof(3);
    observe(asReplica(NEW));
    expect(await listWrites()).toEqual(["writes 1,last writes"]);
  });

  it("keeps holding the files while it cannot make the copy", async () => {
    rewriteAof(2);
    observe(asReplica(NEW), "", "mv() { false; }");
    expect(await listWrites()).toEqual([]);
    observe(asReplica(NEW));
    expect(await listWrites()).toEqual(["writes 1"]);
  });

  it.each([
    [
      "a higher offset",
      `master_replid2:${OLD} second_repl_offset:100 repl_backlog_first_byte_offset:500`,
      true,
      0,
    ],
    [
      "a refused partial resync",
      `master_replid2:${OLD} second_repl_offset:200 repl_backlog_first_byte_offset:1`,
      true,
      0,
    ],
    [
      "a lag beyond the backlog",
      `master_replid2:${OLD} second_repl_offset:900 repl_backlog_first_byte_offset:500`,
      false,
      0,
    ],
    [
      "more keys without a TTL",
      `loading:0 master_replid:${NEW} db0:keys=9,expires=4 db1:keys=3,expires=0`,
      false,
      12,
    ],
    ["no reply from the master", "", false, 0],
  ])("estimates the loss from %s", async (_, masterInfo, isAhead, missingKeys) => {
    rewriteAof(2);
    observe(asReplica(NEW), masterInfo);
    expect(await listSafetyCopies(data, node.id)).toMatchObject([
      { format: "aof", label: { replId: OLD, offset: 100, keys: 20, role: "master", isAhead, missingKeys } },
    ]);
  });
});

describe("a node that restarts", () => {
  it("keeps a copy after a resync, even with its previous master", async () => {
    rewriteAof(1);
    observe(asReplica(OLD));
    start();
    rewriteAof(2);
    observe(asReplica(OLD));
    expect(await listWrites()).toEqual(["writes 1"]);
  });

  it("keeps no copy if it continues as master, or had no keys", async () => {
    writeFile("redis.conf", "appendonly yes\nreplicaof host 1\n");
    rewriteAof(1, "");
    start();
    rewriteAof(2);
    observe(asReplica(OLD));
    start();
    observe(asMaster(NEW));
    rewriteAof(3);
    observe(asMaster(NEW));
    expect(await listWrites()).toEqual([]);
  });

  it.each([
    ["keeps no copy if it rewrites its current AOF", "current 1", []],
    ["keeps an outdated AOF that it rewrites", "outdated 1", ["writes 1"]],
  ])("%s as master before its first observation", async (_, state, expected) => {
    rewriteAof(1);
    writeFile("vedette-aof-state", `${state}\n`);
    start();
    rewriteAof(2);
    observe(asMaster(NEW));
    expect(await listWrites()).toEqual(expected);
  });

  it("keeps files that were replaced after its last observation", async () => {
    rewriteAof(1);
    observe(asMaster(OLD));
    rewriteAof(2);
    start();
    expect(await listWrites()).toEqual(["writes 1"]);
  });
});

function crash(): void {
  writeFile("sentinels", "id\n");
  writeFile("vedette-data-id", "data\n");
  observe(asMaster(OLD));
}

it.each([
  ["a clean stop", () => writeFile("clean-stop", ""), [expect.stringMatching(`^clean\\.${OLD}\\.\\d+$`)]],
  ["its first start", () => {}, []],
  ["a crash", crash, [expect.stringMatching(`^crash\\.${OLD}\\.\\d+$`)]],
  [
    "a crash and the loss of its last observation",
    () => {
      crash();
      rmSync(join(dir, "last-seen"));
    },
    [expect.stringMatching(`^unsaved\\.${OLD}\\.\\d+$`)],
  ],
  [
    "a clean stop with an outdated AOF",
    () => {
      writeFile("clean-stop", "");
      writeFile("vedette-aof-state", "outdated 1\n");
    },
    [],
  ],
])("a master that starts again after %s leaves the matching markers", async (_, stop, markers) => {
  rewriteAof(1);
  observe(asMaster(OLD));
  stop();
  runShell("hold_files_for_start && record_restart");
  expect((await data.list(node.id, "held/restarts")).map(({ name }) => name)).toEqual(markers);
});

it.each([
  ["a clean stop", ["clean-stop"], [`${OLD}.500`]],
  ["a crash", [], []],
])(
  "a node that starts from its RDB file after %s records its final position or not",
  async (_, files, markers) => {
    rewriteAof(1);
    observe(asMaster(OLD));
    saveRdb(OLD);
    for (const name of files) writeFile(name, "");
    runShell("aof_options=off && hold_files_for_start && label_rdb_start");
    expect((await data.list(node.id, "held/final")).map(({ name }) => name)).toEqual(markers);
  },
);

describe("a demoted master that stops", () => {
  it.each([
    ["after a partial resync", () => {}, ["replica"]],
    ["during a full resync", () => writeFile("vedette-aof-state", "outdated 1\n"), ["master"]],
    ["just after a full resync", () => rewriteAof(2), ["master", "replica"]],
  ])("%s labels only its own writes as a master's", async (_, resync, roles) => {
    rewriteAof(1);
    observe(asMaster(OLD));
    writeFile("redis.conf", "appendonly yes\nreplicaof host 1\n");
    resync();
    start();
    rewriteAof(3);
    observe(asReplica(NEW));
    expect((await listSafetyCopies(data, node.id)).map(({ label }) => label?.role)).toEqual(roles);
  });
});

describe("a node without an AOF", () => {
  beforeEach(() => {
    saveRdb(OLD);
    start({ APPEND_ONLY: "no" });
  });

  it.each([
    ["a save", [asMaster(OLD)], 0],
    ["a full resync", [`${asReplica(OLD)} loading:1`, asReplica(NEW)], 1],
    ["a full resync that fails", [`role:slave master_replid:${OLD}`], 1],
  ])("after %s", async (_, replies, count) => {
    saveRdb(NEW);
    for (const reply of replies) observe(`aof_enabled:0 ${reply}`);
    expect((await listSafetyCopies(data, node.id)).map(({ format }) => format)).toEqual(
      Array(count).fill("rdb"),
    );
  });

  it.each([
    [OLD, 0],
    [NEW, 1],
  ])("compares the ID of a file that was saved after the last observation", async (replId, count) => {
    saveRdb(replId);
    start({ APPEND_ONLY: "no" });
    expect(await listSafetyCopies(data, node.id)).toHaveLength(count);
  });
});

describe("in a crash loop", () => {
  /** Makes a copy in each round. The master of round `aheadIn` lacks keys. */
  function loop(
    rounds: number,
    aheadIn = 0,
    code = "",
    master = "loading:0 db0:keys=100000,expires=0",
  ): void {
    rewriteAof(1);
    observe(asReplica(OLD));
    writeFile("redis.conf", "appendonly yes\nreplicaof host 1\n");
    for (let round = 1; round <= rounds; round += 1) {
      start();
      rewriteAof(round + 1);
      observe(asReplica(OLD), round === aheadIn ? "loading:0" : master, code);
    }
  }

  it("keeps the data from before the loop, a copy with more keys, and the latest one", async () => {
    loop(5, 3);
    expect(await listWrites()).toEqual(["writes 1", "writes 3", "writes 5"]);
    expect(await listDroppedCopies(data, node.id)).toHaveLength(2);
  });

  it.each([
    ["a replica that was ahead", "replica running\nyes 0 0"],
    ["a replica with many more keys", "replica exited\nno 50 0"],
    ["a master", "master exited\nno 0 0"],
  ])("keeps the copy of %s instead of older ones with a few more keys", async (_, label) => {
    for (const [index, end] of ["replica exited\nno 1 0", "replica exited\nno 49 0", label].entries()) {
      writeFile(`held/copies/${index + 1}.label`, `${OLD} 100 5000 ${end}\n`);
      writeFile(`held/copies/${index + 1}/appendonly.aof.1.incr.aof`, `copy ${index + 1}`);
    }
    loop(1, 1);
    expect(await listWrites()).toEqual(["copy 1", "copy 3", "writes 1"]);
  });

  it("neither counts nor deletes the copy of a restore, even on a full disk", async () => {
    writeFile("held/copies/1.label", formatReplacedDataLabel("master", "restore"));
    writeFile("held/copies/1/appendonly.aof.1.incr.aof", "before the restore");
    loop(2, 0, "df() { echo header; echo disk 100 100 0; }");
    expect(await listWrites()).toEqual(["before the restore", "writes 2"]);
  });

  it("keeps only the latest copy on a full disk", async () => {
    loop(2, 0, "df() { echo header; echo disk 100 100 0; }");
    expect(await listWrites()).toEqual(["writes 2"]);
  });

  it("does not replace a copy that has lost writes with an ordinary one on a full disk", async () => {
    loop(2, 1, "df() { echo header; echo disk 100 100 0; }");
    expect(await listWrites()).toEqual(["writes 1"]);
    expect(await listDroppedCopies(data, node.id)).toHaveLength(1);
  });

  it.each([
    ["a master's copy", "master exited\nno 0 0", undefined, "older"],
    ["a copy with a few more keys", "replica exited\nno 1 0", undefined, "older"],
    ["a copy that was ahead", "replica exited\nyes 0 0", "", "older"],
    ["an ordinary copy", "replica exited\nno 0 0", "", "writes 1"],
    ["a master's copy", "master exited\nno 0 0", "", "writes 1"],
  ])("ranks a replica's new copy against %s on a full disk (%#)", async (_, label, master, kept) => {
    writeFile("held/copies/1.label", `${OLD} 100 5000 ${label}\n`);
    writeFile("held/copies/1/appendonly.aof.1.incr.aof", "older");
    loop(1, 0, "df() { echo header; echo disk 100 100 0; }", master);
    expect(await listWrites()).toEqual([kept]);
  });

  it("never deletes a master's new copy, which has not been checked for lost writes", async () => {
    writeFile("held/copies/1.label", `${OLD} 100 5000 master running\nyes 0 14\n`);
    rewriteAof(1);
    observe(asMaster(OLD));
    rewriteAof(2);
    observe(asReplica(NEW), "loading:0 db0:keys=20,expires=0", "df() { echo header; echo disk 100 100 0; }");
    expect(await listWrites()).toEqual(["writes 1"]);
  });
});

describe("the check for a truncated AOF", () => {
  /** The first `count` queries append a command. Each reports 10 bytes too many if `isTruncated`. */
  const check = (count: number, isTruncated: boolean) => `
    . assets/lib/file-evidence.sh
    query_self() {
      [ "$(wc -l <"$aof_incr")" -ge ${count} ] || echo DEL >>"$aof_incr"
      measure_aof
      printf 'aof_enabled:1\\naof_current_size:%s\\n' $((aof_bytes + ${isTruncated ? 10 : 0}))
    }
    ${isTruncated ? "" : "!"} is_appending_to_truncated_aof`;

  it.each([
    [3, false],
    [3, true],
    [99, true],
  ])("is not misled by keys that expire during %i measurements (truncated: %s)", (count, isTruncated) => {
    rewriteAof(1);
    runShell(check(count, isTruncated));
  });
});
