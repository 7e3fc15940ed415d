import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { endianness, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { SentinelStatus } from "../src/cluster/snapshot.ts";
import { savesOnSigterm } from "../src/engine/actions/persist-before-stop.ts";
import { getSentinelMajorityMaster } from "../src/features/failover/stale-master-decision.ts";
import { findUidInSocketTables } from "../src/redis/socket-owner.ts";
import { buildContainerStartEnv, isRestartHoldActive } from "../src/render/node-start-env.ts";
import { readPidFile } from "../src/runtimes/local/pid-files.ts";
import { getTaskHardLinkDir } from "../src/runtimes/interface/node-data.ts";
import { computeReachedEpoch, parseReplicaOf } from "../src/runtimes/interface/node-records.ts";
import { getBootId, getProcessIdentity, isProcessAlive } from "../src/state/process-identity.ts";
import { findSafeStartConfigReverts } from "../src/supervisor/startup-repairs.ts";
import { buildDefaultCluster, createClusterBuilder } from "./support/fixtures/cluster-builder.ts";
import { waitFor } from "./support/wait-timeout.ts";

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
    const waitForStat = (pid: number | undefined, text: string) =>
      waitFor(`${text} in the status of process ${pid}`, async () => readStat(pid).includes(text), {
        timeoutMs: 10_000,
        describeState: () => readStat(pid),
      });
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

describe("the observer's kept connection", () => {
  it("gives up on a redis-cli that prints nothing", () => {
    const REDIS_CLI = writeTestFile("redis-cli", "#!/bin/sh\nexec sleep 100\n");
    const code = `KEPT_SECONDS=1; keep_connection; query_kept_info server || echo "failed:$has_kept_connection"`;
    expect(runShell(code, { REDIS_CLI })).toBe("failed:");
  });
});

it("delays a replica's readiness in a pod only if it holds files for the archive", () => {
  const hasMovedOn = () => isTrueInShell("ready_info=role:slave archive_wait=1 && has_archive_moved_on");
  expect(hasMovedOn()).toBe(true);
  writeTestFile(`${getTaskHardLinkDir("archive")}/appendonly.aof.manifest`, "");
  expect(hasMovedOn()).toBe(false);
});
