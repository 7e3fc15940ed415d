import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { endianness, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../src/base/clock.ts";
import type { SentinelStatus } from "../src/cluster/snapshot.ts";
import { savesOnSigterm } from "../src/engine/actions/persist-before-stop.ts";
import type { Context } from "../src/engine/context.ts";
import { getSentinelMajorityMaster } from "../src/features/failover/stale-master-decision.ts";
import { findUidInSocketTables } from "../src/redis/socket-owner.ts";
import { buildContainerStartEnv, isRestartHoldActive } from "../src/render/node-start-env.ts";
import { LocalNodeDataFileManager } from "../src/runtimes/local/local-data.ts";
import { readPidFile } from "../src/runtimes/local/pid-files.ts";
import { computeReachedEpoch, parseReplicaOf } from "../src/runtimes/interface/node-records.ts";
import {
  createContainerShellDataMethods,
  type ContainerShellDataAccess,
} from "../src/runtimes/shared/node-data/shell-node-data.ts";
import { getBootId, getProcessIdentity, isProcessAlive } from "../src/state/process-identity.ts";
import { getStatePaths } from "../src/state/state-paths.ts";
import { findSafeStartConfigReverts } from "../src/supervisor/startup-repairs.ts";
import { buildDefaultCluster, createClusterBuilder } from "./support/cluster-builder.ts";
import { listPreservedSets } from "../src/features/lost-writes/preserved-files.ts";

// Some safety rules exist twice: in assets/lib, because a node must be safe without Node.js, and in TypeScript.
// Each table here runs the same cases against both. A case with `differs` records an intended difference.

const { topology } = buildDefaultCluster();
const [ownNode] = topology.redis.nodes;

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "vedette-rules-"))));
afterEach(() => rmSync(dir, { recursive: true }));

/** Writes a file in the test's directory and returns its path. */
function writeTestFile(name: string, text: string): string {
  const path = join(dir, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

/** Runs shell code as `redis-master`, with the test's directory as the node directory, and returns its output. */
function runShell(code: string, env: Record<string, string> = {}): string {
  const script = `set -u
    node_dir=$1 secret_file=$1/secret
    for part in common process redis-cli sentinels node-data file-evidence run-server fence-probes isolation-fence shutdown-switchover; do . "assets/lib/$part.sh"; done
    ${code}`;
  const { stdout, stderr, error } = spawnSync("sh", ["-c", script, "sh", dir], {
    encoding: "utf8",
    timeout: 60_000, // Vitest cannot interrupt a synchronous call
    env: {
      PATH: process.env["PATH"],
      ...buildContainerStartEnv(topology, ownNode),
      DATA_DIR: dir,
      APPEND_ONLY: "yes",
      ...env,
    },
  });
  if (error) throw error;
  expect(stderr).toBe("");
  return stdout.trim();
}

function isTrueInShell(condition: string, env: Record<string, string> = {}): boolean {
  const output = runShell(`if ${condition}; then echo true; else echo false; fi`, env);
  expect(output).toMatch(/^(?:true|false)$/);
  return output === "true";
}

/** The expected result of a case: the same for both languages, or one for each with the reason. */
type Expected<T> = { both: T } | { shell: T; typescript: T; differs: string };

function expectResults<T>(actual: { shell: T; typescript: T }, expected: Expected<T>): void {
  const { shell, typescript } =
    "both" in expected ? { shell: expected.both, typescript: expected.both } : expected;
  expect(actual).toEqual({ shell, typescript });
}

describe("Sentinel replies", () => {
  const PORTS = { "redis-master": 6379, "redis-slave-1": 6380 };
  /** One Sentinel's reply, or null if it is unreachable. */
  type View = { master: keyof typeof PORTS; epoch: number; flag?: string } | null;
  const self = (epoch: number, flag?: string): View => ({
    master: "redis-master",
    epoch,
    ...(flag && { flag }),
  });
  const other = (epoch: number): View => ({ master: "redis-slave-1", epoch });

  const REDIS_CLI_STUB = `#!/bin/sh
port=$4
while read -r line; do
  case $line in
    'connect '*) port=\${line##* } ;;
    'SENTINEL MASTER '*) cat "\${0%/*}/$port.reply" ;;
  esac
done
`;

  /** Returns the same replies as a stub `redis-cli` for the shell, and as a snapshot with a fenced master. */
  function setUpSentinels(views: View[]) {
    const builder = createClusterBuilder().master("redis-master", { fenced: true }).replica("redis-slave-1");
    topology.sentinel.nodes.forEach(({ id, host, port: sentinelPort }, index) => {
      const view = views[index] ?? null;
      if (view === null) return void builder.sentinelDown(id);
      const { master, epoch, flag } = view;
      const [port, flags] = [PORTS[master], flag === undefined ? ["master"] : ["master", flag]];
      const status: Partial<SentinelStatus> = { master: { host, port }, masterNode: master, epoch, flags };
      builder.sentinel(id, status);
      const fields = { name: topology.name, ip: host, port, flags, "config-epoch": epoch, "num-slaves": 1 };
      const timing = { "s-down-time": 0, "down-after-milliseconds": 5000, "failover-timeout": 10_000 };
      const lines = [id, host, port, ...Object.entries({ ...fields, ...timing }).flat(1)].map(String);
      writeTestFile(`${sentinelPort}.reply`, `${lines.join("\n")}\n`);
    });
    return { cluster: builder, env: { REDIS_CLI: writeTestFile("redis-cli", REDIS_CLI_STUB) } };
  }

  it.each<[string, View[], Expected<number | null>]>([
    ["all agree", [self(1), self(1), self(1)], { both: 6379 }],
    ["one is unreachable", [null, other(1), other(1)], { both: 6380 }],
    ["only one is reachable", [self(1), null, null], { both: null }],
    ["none is reachable", [null, null, null], { both: null }],
    ["one is behind", [self(1), other(2), other(2)], { both: 6380 }],
    ["one is ahead", [self(1), self(1), other(2)], { both: null }],
    ["one disagrees at the same epoch", [other(0), self(0), self(0)], { both: 6379 }],
    ["two are tied", [self(0), other(0), null], { both: null }],
    [
      "all report one master at different epochs",
      [self(1), self(1), self(3)],
      {
        shell: null,
        typescript: 6379,
        differs:
          "a starting node can wait for the next hello message, but a stale master must be demoted at once",
      },
    ],
  ])("finds the majority's master when %s", (_, views, expected) => {
    const { cluster, env } = setUpSentinels(views);
    const port = runShell(
      'poll_sentinels; [ "$votes" -lt "$MAJORITY" ] || echo "${reported_master#* }"',
      env,
    );
    const decision = getSentinelMajorityMaster(cluster.topology, cluster.snapshot.sentinels);
    const typescript = decision === null ? null : cluster.getAddress(decision.master).port;
    expectResults({ shell: port === "" ? null : Number(port), typescript }, expected);
  });

  const ONLY_A_FALLBACK = "the supervisor acts only if the script has died, so it can wait for unanimity";
  it.each<[string, View[], Expected<boolean>]>([
    ["all confirm the master", [self(1), self(1), self(1)], { both: true }],
    ["one is unreachable", [self(1), null, self(1)], { both: true }],
    ["only one is reachable", [self(1), null, null], { both: false }],
    ["one cannot reach the master", [self(1, "s_down"), self(1), self(1)], { both: true }],
    ["a quorum cannot reach the master", [self(1, "s_down"), self(1, "s_down"), self(1)], { both: false }],
    ["one reports o_down", [self(1), self(1), self(1, "o_down")], { both: false }],
    ["one is failing over", [self(1), self(1), self(1, "failover_in_progress")], { both: false }],
    ["one knows a newer master", [self(1), self(1), other(2)], { both: false }],
    ["all report another master", [other(2), other(2), other(2)], { both: false }],
    [
      "one reports an older master",
      [self(2), self(2), other(1)],
      { shell: true, typescript: false, differs: ONLY_A_FALLBACK },
    ],
    [
      "one is at an older epoch",
      [self(2), self(2), self(0)],
      { shell: true, typescript: false, differs: ONLY_A_FALLBACK },
    ],
  ])("decides whether to lift the fence when %s", (_, views, expected) => {
    const { cluster, env } = setUpSentinels(views);
    const shell = isTrueInShell("poll_sentinels; is_confirmed_master", env);
    const typescript = findSafeStartConfigReverts(cluster.topology, cluster.snapshot).length > 0;
    expectResults({ shell, typescript }, expected);

    // A pod that was isolated, and has no replicas yet, follows the same rule as a starting node.
    expect(runShell("start_confirmation 3>&1", env)).toBe(shell ? "confirmed" : "unconfirmed");
  });

  it.each<[string, View[], boolean]>([
    ["all confirm the master", [self(1), self(1), self(1)], true],
    ["one is failing over", [self(1), self(1), self(1, "failover_in_progress")], false],
    ["one knows a newer master", [self(1), self(1), other(2)], false],
    ["none is reachable", [null, null, null], true],
    ["the only reachable one confirms the master", [self(1), null, null], true],
    ["the only reachable one knows a newer master", [other(2), null, null], false],
  ])(
    "decides whether to end the isolation of a master whose replicas are back when %s",
    (_, views, expected) => {
      const INFO = [0, 1, 2].map((index) => `slave${index}:state=online,offset=1,lag=0`).join("\n");
      const { env } = setUpSentinels(views);
      expect(isTrueInShell('is_master_after_isolation "$INFO"', { ...env, INFO })).toBe(expected);
    },
  );
});

describe("preserving the old master's AOF", () => {
  const AOF_FILES = ["appendonly.aof.1.base.rdb", "appendonly.aof.1.incr.aof", "appendonly.aof.manifest"];
  const openLocalData = () => {
    const local = structuredClone(topology);
    local.redis.nodes[0].dataDir = dir;
    return new LocalNodeDataFileManager(local, getStatePaths(local));
  };
  const implementations: Record<string, () => unknown> = {
    "the start script": () =>
      runShell("has_current_files() { true; }; epoch=7; preserve_aof", {
        CONF: writeTestFile("redis.conf", "appendonly yes\n"),
      }),
    "the switchover at shutdown": () =>
      runShell("log_to_server() { :; }; poll_sentinels_within() { epoch=7; }; preserve_unreplicated_aof"),
    "the local runtime": () => openLocalData().pinAofFiles(ownNode.id, "lost-writes", "appendonlydir", "7."),
    "a container runtime": () => {
      const getShell = () => async (_: string, script: string, args: readonly string[]) => {
        const paths = args.map((each) => each.replace(/^\/data/, dir));
        return Readable.from([execFileSync("sh", ["-c", script, "sh", ...paths], { stdio: "pipe" })]);
      };
      const data = createContainerShellDataMethods({ getShell } as unknown as ContainerShellDataAccess);
      return data.pinAofFiles(ownNode.id, "lost-writes", "appendonlydir", "7.");
    },
  };

  /** Replaces the AOF with new files, as a full resync does. */
  function replaceAof(content: string): void {
    rmSync(join(dir, "appendonlydir"), { recursive: true, force: true });
    for (const name of AOF_FILES) writeTestFile(`appendonlydir/${name}`, content);
  }

  /** Lists each complete set as "EPOCH CONTENT". */
  const listManifests = () =>
    readdirSync(join(dir, "held/lost-writes"))
      .filter((name) => name.endsWith(".manifest"))
      .map((name) => `${name.split(/[.-]/)[0]} ${readFileSync(join(dir, "held/lost-writes", name), "utf8")}`);

  it("does not mark a set as complete after a failed link", () => {
    for (const name of AOF_FILES) writeTestFile(`appendonlydir/${name}`, name);
    const failForBase = 'ln() { case $2 in *.rdb) false ;; *) command ln "$@" ;; esac; }';
    expect(isTrueInShell(`${failForBase}; link_aof_files "$DATA_DIR/set" ''`)).toBe(false);
    expect(readdirSync(join(dir, "set"))).toEqual(["appendonly.aof.1.incr.aof"]);
  });

  it.each([
    ["the new master", "epoch=8 reported_master=other"],
    ["the old master", "epoch=7 reported_master=$ADDRESS"],
  ])("names an isolated master's files after its own epoch if the Sentinels report %s", (_, reply) => {
    const preserved = dirname(writeTestFile("held/isolated/appendonly.aof.manifest", ""));
    runShell(`poll_sentinels_within() { ${reply}; }; preserved_dir="${preserved}"; publish_preserved_aof`);
    expect(readdirSync(join(dir, "held/lost-writes"))).toEqual(["7.appendonly.aof.manifest"]);
  });

  describe.each([
    ["it is no longer fenced", "handle_probe_line second"],
    ["it is isolated again", "preserve_isolated_aof"],
  ])("of a master that was isolated, once %s", (_, lastStep) => {
    /** Runs `steps` after the isolation, and returns the paths in `held` that still have the old content. */
    function listOldFiles(steps: string): string[] {
      for (const name of AOF_FILES) writeTestFile(`appendonlydir/${name}`, "old");
      runShell(`
        for name in log_to_server update_probes has_replica_majority sync; do eval "$name() { :; }"; done
        query_self() { echo "$own_reply"; }
        poll_sentinels_within() { epoch=-1 reported_master=''; }
        is_isolated() { false; }
        now_ms=0 owns_fence='' isolated_since=''
        preserve_isolated_aof
        ${steps}
        own_reply=role:master && handle_probe_line 'master 0 self'
        link_aof_files() { :; } # a new set would look like the old one
        ${lastStep}`);
      const isOld = (path: string) => statSync(path).isFile() && readFileSync(path, "utf8") === "old";
      return readdirSync(join(dir, "held"), { recursive: true, encoding: "utf8" })
        .filter((path) => isOld(join(dir, "held", path)))
        .map((path) => path.replace(/unknown-\d+/, "unknown-TIME"));
    }
    const demote = "handle_probe_line 'slave host 1 connected 0 self'";
    const resync = 'echo new >"$temp_aof_file"';

    it("deletes the files if the node has remained master", () => {
      expect(listOldFiles("")).toEqual([]);
    });

    it.each([
      ["a probe has seen the demotion", demote],
      ["no check has seen the resync", resync],
      ["it has new files and lacks a majority of replicas", `${resync}; has_replica_majority() { false; }`],
      ["the demotion could not be recorded", `rm() { false; }; ${demote}; unset -f rm; ${resync}`],
      ["the readiness check has seen the demotion", "own_reply=role:slave; check_ready"],
      ["no Sentinel replied after the resync", "own_reply=master_link_status:up; check_ready"],
      ["it was demoted and lacks a majority of replicas", `${demote}; has_replica_majority() { false; }`],
    ])("publishes the files if %s", (_title, steps) => {
      expect(listOldFiles(steps)).toEqual(AOF_FILES.map((name) => `lost-writes/unknown-TIME.${name}`));
    });

    it("keeps the files of a demoted node if they cannot be moved", () => {
      expect(listOldFiles(`${demote}; mv() { false; }`)).toEqual(AOF_FILES.map((name) => `cut-off/${name}`));
    });
  });

  it.each([
    ["role:master", true],
    ["role:slave", false],
    ["", false],
  ])("releases an isolated master's files only on a confirmed master (reply: '%s')", (reply, expected) => {
    writeTestFile("held/cut-off/appendonly.aof.manifest", "");
    expect(isTrueInShell(`query_self() { echo ${reply}; }; should_release_preserved_aof`)).toBe(expected);
  });

  it("does not publish over an earlier set if the Sentinels report an outdated epoch", () => {
    const earlier = writeTestFile("held/lost-writes/7.appendonly.aof.manifest", "earlier");
    writeTestFile("held/cut-off/appendonly.aof.manifest", "later");
    runShell("poll_sentinels_within() { epoch=8 reported_master=other; }; publish_preserved_aof");
    expect(readFileSync(earlier, "utf8")).toBe("earlier");
    expect(readdirSync(dirname(earlier))).toContainEqual(expect.stringMatching(/^unknown-/));
  });

  it("does not publish the files of an isolation that begins while it asks for the epoch", () => {
    writeTestFile("appendonlydir/appendonly.aof.manifest", "");
    runShell(`
      poll_sentinels_within() { epoch=8 reported_master=other; preserve_isolated_aof; }
      publish_preserved_aof`);
    expect(readdirSync(join(dir, "held/cut-off"))).toContain("appendonly.aof.manifest");
  });

  it.each(Object.keys(implementations))("does not overwrite an interrupted set in %s", async (name) => {
    const earlier = writeTestFile("held/lost-writes/7.temp-appendonly.aof.incr", "earlier");
    replaceAof("later");
    writeTestFile("appendonlydir/temp-appendonly.aof.incr", "later");
    const result = await implementations[name]!();
    expect(readFileSync(earlier, "utf8")).toBe("earlier");
    // A runtime leaves the choice of another prefix to its caller.
    expect([result, ...listManifests()]).toEqual(name.endsWith("runtime") ? [false] : ["", "unknown later"]);
  });

  it.each(Object.keys(implementations))(
    "keeps a set from %s after a resync in the same epoch",
    async (first) => {
      replaceAof("earlier");
      await implementations[first]!();
      replaceAof("later");
      implementations["the start script"]!();
      expect(listManifests()).toEqual(["7 earlier", "unknown later"]);
    },
  );

  it.each(["the local runtime", "a container runtime"])(
    "reports in %s that a set lacks a new incremental file",
    async (name) => {
      const pin = implementations[name]!;
      replaceAof("earlier");
      expect(await pin()).toBe(true);
      writeTestFile("appendonlydir/appendonly.aof.2.base.rdb", "a rewrite has finished");
      expect(await pin()).toBe(true);
      writeTestFile("appendonlydir/temp-appendonly.aof.incr", "later");
      expect(await pin()).toBe(false);
      replaceAof("earlier"); // the same names and sizes
      expect(await pin()).toBe(false);
    },
  );

  const RESYNCED =
    "master_link_status:up aof_rewrite_in_progress:0 aof_rewrite_scheduled:0 aof_last_bgrewrite_status:ok";
  const REWRITING = RESYNCED.replace("progress:0", "progress:1");

  it("adds no set at shutdown for the temporary file of a resync", () => {
    replaceAof("earlier");
    runShell(`
      log_to_server() { :; }; query_self() { echo ${REWRITING}; }; epoch=7
      preserve_unreplicated_aof; echo new >"$temp_aof_file"; preserve_unreplicated_aof`);
    expect(listManifests()).toEqual(["7 earlier"]);
  });

  it.each([
    ["adds a set for a master", "role:master", ["7 earlier", "unknown later"]],
    ["adds a set for a node that does not reply", "", ["7 earlier", "unknown later"]],
    ["adds a set for a replica before its resync", "role:slave", ["7 earlier", "unknown later"]],
    [
      "adds a set for a replica that has not replaced its files yet",
      REWRITING,
      ["7 earlier", "unknown later"],
    ],
    [
      "adds a set before the rewrite",
      RESYNCED.replace("scheduled:0", "scheduled:1"),
      ["7 earlier", "unknown later"],
    ],
    ["adds a set after a failed rewrite", RESYNCED.replace(":ok", ":err"), ["7 earlier", "unknown later"]],
    ["adds no set for a replica that has finished its resync", RESYNCED, ["7 earlier"]],
  ])("%s at shutdown if other files already have the epoch", (_, reply, manifests) => {
    for (const content of ["earlier", "later"]) {
      replaceAof(content);
      runShell(`log_to_server() { :; }; query_self() { echo ${reply}; }; epoch=7; preserve_unreplicated_aof`);
    }
    expect(listManifests()).toEqual(manifests);
  });

  it("publishes the files of two isolations as separate sets", () => {
    for (const content of ["first", "second"]) {
      writeTestFile("held/cut-off/appendonly.aof.manifest", content);
      runShell("date() { echo 1; }; release_preserved_aof");
    }
    expect(listManifests()).toEqual(["unknown first", "unknown second"]);
  });

  it("creates one set per start, even if the start waits or the clock repeats a second", () => {
    for (const content of ["first", "second", "third"]) {
      replaceAof(content);
      runShell("date() { echo 1; }; has_current_files() { true; }; epoch=7; preserve_aof; preserve_aof", {
        CONF: writeTestFile("redis.conf", "appendonly yes\n"),
      });
    }
    expect(listManifests()).toEqual(["7 first", "unknown second", "unknown third"]);
  });

  it("uses the next epoch at shutdown if the Sentinels still report the old master", () => {
    replaceAof("last");
    runShell(
      "poll_sentinels_within() { epoch=7 reported_master=$ADDRESS; }; log_to_server() { :; }; preserve_unreplicated_aof",
    );
    expect(listManifests()).toEqual(["8 last"]);
  });

  it("creates a set without an epoch if no Sentinel replies at shutdown", async () => {
    for (const name of AOF_FILES) writeTestFile(`appendonlydir/${name}`, name);
    writeTestFile("held/lost-writes/0.appendonly.aof.manifest", "earlier");
    runShell("log_to_server() { :; }; poll_sentinels_within() { epoch=-1; }; preserve_unreplicated_aof");
    const sets = await listPreservedSets(
      { runtime: { data: openLocalData() } } as unknown as Context,
      ownNode.id,
    );
    expect(sets.find(({ epoch }) => epoch === null)?.files.map(({ name }) => name)).toEqual(AOF_FILES);
  });

  it.each([
    ["succeeds", 'sleep 0.1; echo synced >>"$DATA_DIR/steps"', /^synced\npropagated\ndemoted\n/],
    ["fails", "false", /^cannot sync.*\npropagated\ndemoted\n/],
    ["hangs", 'while [ -d "$DATA_DIR" ]; do sleep 0.1; done', /^cannot sync.*\npropagated\ndemoted\n/],
  ])("precedes the demotion at shutdown if a replica lags and the sync %s", (_, sync, steps) => {
    for (const name of AOF_FILES) writeTestFile(`appendonlydir/${name}`, name);
    const output = runShell(`
      for name in should_switch_over record_final_history parse_replicas probe_sentinels list_replica_addresses \\
        connect_to_leader await_replicas_in_sync await_promotion await_master_role record_final_offset await_announcement
      do eval "$name() { :; }"; done
      log_to_server() { echo "$1" >>"$DATA_DIR/steps"; }
      print_propagation() { echo propagated; }
      send_to_self() { log_to_server "$1"; }
      demote_self() { log_to_server demoted; }
      sync() { ${sync}; }
      info='' replica_count=1 reachable_count=3 lagging_count=1 epoch=7 candidate='host 6379' role_queries=''
      switch_over 4>/dev/null 5<"${writeTestFile("reply", "OK\n")}"
      cat "$DATA_DIR/steps"`);
    expect(output).toMatch(steps);
  });

  describe.each(Object.entries(implementations))("in %s", (implementation, preserve) => {
    it("updates a complete set only if the process has ended, because a running node may have resynced", async () => {
      for (const name of AOF_FILES) writeTestFile(`appendonlydir/${name}`, "later");
      const manifest = writeTestFile("held/lost-writes/7.appendonly.aof.manifest", "earlier");
      linkSync(join(dir, `appendonlydir/${AOF_FILES[1]}`), join(dir, `held/lost-writes/7.${AOF_FILES[1]}`));
      await preserve();
      expect(readFileSync(manifest, "utf8")).toBe(
        implementation === "the start script" ? "later" : "earlier",
      );
    });

    it.each<[string, { files: string[]; existing?: string[]; runs?: number }]>([
      ["links every file under the epoch's prefix", { files: AOF_FILES }],
      ["succeeds if the links already exist", { files: AOF_FILES, runs: 2 }],
      [
        "keeps the files of an earlier failover",
        { files: AOF_FILES, existing: ["5.appendonly.aof.manifest"] },
      ],
      ["links nothing without an AOF directory", { files: [], existing: ["5.appendonly.aof.manifest"] }],
    ])("%s", async (_title, { files, existing = [], runs = 1 }) => {
      for (const name of files) writeTestFile(`appendonlydir/${name}`, name);
      for (const name of existing) writeTestFile(`held/lost-writes/${name}`, "earlier");
      for (let run = 0; run < runs; run++) await preserve();
      const names = new Set(readdirSync(join(dir, "held/lost-writes")));
      // Only the start script knows that the master's process has ended.
      expect(names.delete("7.exited")).toBe(implementation === "the start script" && files.length > 0);
      expect(names).toEqual(new Set([...existing, ...files.map((name) => `7.${name}`)]));
      const getInode = (path: string) => statSync(join(dir, path)).ino;
      for (const name of files)
        expect(getInode(`held/lost-writes/7.${name}`)).toBe(getInode(`appendonlydir/${name}`));
    });
  });
});

describe.skipIf(process.platform !== "linux")("process identity", () => {
  /** Runs a script that prints a PID, and returns the fields of a PID file for that process. */
  async function startProcess(script = "echo $$; read -r _") {
    const child = spawn("sh", ["-c", script]);
    onTestFinished(() => void child.kill("SIGKILL"));
    const pid = Number(String(await once(child.stdout, "data")));
    return { child, pid, start: getProcessIdentity(pid)?.start ?? "unknown", boot: getBootId() };
  }

  async function startAndExit() {
    const started = await startProcess();
    started.child.kill("SIGKILL");
    await once(started.child, "exit");
    return started;
  }

  async function startZombie() {
    // `sleep` never reaps the child that it inherits.
    const started = await startProcess("sleep 60 & echo $!; exec sleep 60");
    const readStat = (pid?: number) => readFileSync(`/proc/${pid}/stat`, "utf8");
    const waitForStat = async (pid: number | undefined, text: string) =>
      expect(await pollUntil(async () => readStat(pid).includes(text), { timeoutMs: 10_000 })).toBe(true);
    await waitForStat(started.child.pid, "(sleep)");
    process.kill(started.pid, "SIGKILL");
    await waitForStat(started.pid, ") Z ");
    return started;
  }

  const RENAMING_SCRIPT = 'printf "a) Z (b" >/proc/$$/comm; echo $$; read -r _';
  it.each<[string, () => Promise<{ pid: number | ""; start: string; boot: string }>, boolean]>([
    ["a running process", startProcess, true],
    ["a process whose name looks like the fields of a zombie", () => startProcess(RENAMING_SCRIPT), true],
    ["a process that has exited", startAndExit, false],
    ["a zombie", startZombie, false],
    ["a reused PID", async () => ({ ...(await startProcess()), start: "1" }), false],
    ["a process from before a reboot", async () => ({ ...(await startProcess()), boot: "earlier" }), false],
    ["a PID without an identity", async () => ({ ...(await startProcess()), start: "", boot: "" }), false],
    ["a blank PID file", async () => ({ pid: "", start: "", boot: "" }), false],
  ])("decides whether the PID file's owner is alive for %s", async (_, create, both) => {
    const { pid, start, boot } = await create();
    const recorded = readPidFile(writeTestFile("node.pid", `${pid} ${start} ${boot}\n`));
    const shell = isTrueInShell('is_owner_alive "$node_dir/node.pid"');
    expectResults({ shell, typescript: recorded !== null && isProcessAlive(recorded) }, { both });
  });
});

describe.skipIf(endianness() !== "LE")("port ownership", () => {
  /** Addresses as /proc/net/tcp and tcp6 print them on a little-endian CPU. */
  const HEX = {
    "127.0.0.1": "0100007F",
    "127.0.0.2": "0200007F",
    "0.0.0.0": "00000000",
    "::1": "00000000000000000000000001000000",
    "::": "00000000000000000000000000000000",
  };
  type Host = keyof typeof HEX;
  const ownUid = process.getuid?.() ?? 0;
  const UIDS = { root: 0, own: ownUid, foreign: ownUid + 1 };
  type Listeners = Partial<Record<Host, keyof typeof UIDS>>;

  it.each<[Host, Listeners, Expected<boolean>]>([
    ["127.0.0.1", { "127.0.0.1": "own" }, { both: true }],
    ["127.0.0.1", { "127.0.0.1": "root" }, { both: true }],
    ["127.0.0.1", { "127.0.0.1": "foreign" }, { both: false }],
    ["127.0.0.1", { "0.0.0.0": "own" }, { both: true }],
    ["127.0.0.1", { "0.0.0.0": "foreign" }, { both: false }],
    ["127.0.0.1", { "127.0.0.2": "own", "127.0.0.1": "foreign" }, { both: false }],
    ["127.0.0.1", { "::": "own", "0.0.0.0": "foreign" }, { both: false }],
    ["::1", { "::1": "own" }, { both: true }],
    ["::1", { "::": "own" }, { both: true }],
    ["::1", { "0.0.0.0": "own", "::1": "foreign" }, { both: false }],
    ["::1", { "0.0.0.0": "own", "::": "foreign" }, { both: false }],
    [
      "127.0.0.1",
      { "::": "own" },
      {
        shell: false,
        typescript: true,
        differs: "TypeScript checks after it has connected, which shows that the listener also accepts IPv4",
      },
    ],
  ])("decides whether %s may receive the password with the listeners %j", (host, listeners, expected) => {
    const owners = new Map(Object.entries(listeners));
    const rows = Object.entries(HEX).flatMap(([address, hex]) => {
      const owner = owners.get(address);
      const anyPeer = `${"0".repeat(hex.length)}:0000`;
      return owner === undefined ? [] : [`0: ${hex}:18EB ${anyPeer} 0A 0:0 0:0 0 ${UIDS[owner]} 0 1\n`];
    });
    // A connection from port 40000 to port 6379 that has not been accepted yet, so it belongs to the listener.
    const table = `${rows.join("")}0: ${HEX[host]}:18EB ${HEX[host]}:9C40 01 0:0 0:0 0 0 0 0\n`;
    writeTestFile("tcp", table);
    writeTestFile("secret", "password");
    const shell = isTrueInShell(`enable_listener_check; scan_listeners; is_trusted_listener ${host} 6379`, {
      KERNEL_NET: dir,
    });
    const [client, server] = [40_000, 6379].map((port) => ({ address: host, port }));
    const uid = findUidInSocketTables(Buffer.from(table), client!, server!);
    expectResults({ shell, typescript: uid !== UIDS.foreign }, expected);
  });

  const writeListeners = (listeners: Listeners) => {
    const rows = Object.entries(listeners).map(
      ([host, owner]) => `0: ${HEX[host as Host]}:18EB 0:0000 0A 0:0 0:0 0 ${UIDS[owner]} 0 1\n`,
    );
    writeTestFile("tcp", rows.join(""));
    writeTestFile("secret", "password");
  };
  const ON_HOST = { SEPARATE_HOSTS: "yes", ADDRESS: "a.example 6379" };

  it.each<[string, Record<string, string>, Listeners, boolean]>([
    ["a.example", ON_HOST, { "0.0.0.0": "own" }, true],
    ["a.example", ON_HOST, { "0.0.0.0": "foreign" }, false],
    ["a.example", ON_HOST, {}, false],
    ["b.example", ON_HOST, { "0.0.0.0": "foreign" }, true],
    ["a.example", { ADDRESS: "a.example 6379" }, {}, true], // containers that announce their host's name
    ["a.example", { SINGLE_HOST: "yes" }, { "127.0.0.1": "own", "127.0.0.2": "foreign" }, false],
    ["a.example", { SINGLE_HOST: "yes" }, { "127.0.0.2": "own", "127.0.0.1": "foreign" }, true],
    ["localhost", {}, { "127.0.0.1": "own" }, true],
    ["localhost", {}, { "127.0.0.1": "own", "::1": "foreign" }, false],
  ])(
    "decides whether the name %s may receive the password with %j and the listeners %j",
    (host, env, listeners, expected) => {
      writeListeners(listeners);
      const condition = `enable_listener_check; scan_listeners; is_trusted_listener ${host} 6379`;
      expect(isTrueInShell(condition, { KERNEL_NET: dir, ...env })).toBe(expected);
    },
  );

  it.each([
    ["own", true],
    ["foreign", false],
  ] as const)("lets the runner of a host query a port whose listener is %s: %s", (owner, isQueried) => {
    writeListeners({ "127.0.0.1": owner });
    const cli = writeTestFile("cli", "#!/bin/sh\necho PONG\n");
    writeTestFile("start.env", `PORT=6379 REDIS_CLI=${cli} KERNEL_NET=${dir}`);
    const env = { PATH: process.env["PATH"], ...buildContainerStartEnv(topology, ownNode), DATA_DIR: dir };
    const { status, stderr } = spawnSync("sh", ["assets/node-runner.sh", dir, "started"], {
      env,
      encoding: "utf8",
    });
    expect({ isQueried: status === 0, stderr }).toEqual({ isQueried, stderr: "" });
  });
});

it.each([
  ["expires in a minute", 60, true],
  ["has expired", -1, false],
  ["expires in two hours, because the clock was set back", 7200, false],
  ["is an empty file", null, false],
])("decides whether a restart hold is active if it %s", (_, remainingSeconds, both) => {
  const now = Date.now();
  const hold = remainingSeconds === null ? "" : `${Math.floor(now / 1000) + remainingSeconds} a switchover\n`;
  const shell = isTrueInShell("is_hold_active", { HOLD_FILE: writeTestFile("hold", hold) });
  expectResults({ shell, typescript: isRestartHoldActive(hold, now) }, { both });
});

it.each([
  [null, "", 0],
  ["3 master \n", "", 3],
  ["3 master \n", "replicaof 10.0.0.1 6379\n", 4],
  ["3 forced \n", "replicaof 10.0.0.1 6379\n", 3],
  ["3 replica 10.0.0.1 6379\n", 'replicaof "10.0.0.1" 6379\n', 3],
  ["3 replica 10.0.0.1 6379\n", "replicaof 10.0.0.1 6379\nslaveof 10.0.0.2 6379\n", 4],
  ["3 replica 10.0.0.1 6379\n", "", 4],
  ["", "", null],
  ["3 master", "", null],
  ["03 master \n", "", null],
  ["3 unknown \n", "", null],
])(
  "derives the epoch that a node has reached from the start record %j and %j",
  (record, directives, both) => {
    if (record !== null) writeTestFile("started", record);
    const conf = `port 6379\n${directives}`;
    const epoch = runShell("read_min_epoch", { CONF: writeTestFile("redis.conf", conf) });
    const typescript = computeReachedEpoch(record, parseReplicaOf(conf));
    expectResults({ shell: epoch === "" ? null : Number(epoch), typescript }, { both });
  },
);

it.each([
  ["3600 1", "default", true],
  ["3600 1", "now", true],
  ["", "save", true],
  ["", "save now", true],
  ["", "default", false],
  ["3600 1", "nosave", false],
  ["3600 1", "force", false],
  ["", "save force", false],
])(
  "decides whether a server with the save points %j and shutdown-on-sigterm %s saves",
  (points, flags, both) => {
    const shell = isTrueInShell("will_save_on_sigterm", {
      CONF: writeTestFile("redis.conf", "appendonly no\n"),
      REDIS_CLI: writeTestFile(
        "cli",
        `#!/bin/sh\ncat >/dev/null\necho 'save\n${points}\nshutdown-on-sigterm\n${flags}'\n`,
      ),
    });
    expectResults({ shell, typescript: savesOnSigterm(points, flags) }, { both });
  },
);
