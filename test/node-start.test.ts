import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { endianness, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { systemClock } from "../src/base/clock.ts";
import { getBootId, getProcessIdentity } from "../src/state/process-identity.ts";
import { removeTree } from "../src/state/state-files.ts";
import { getStatePaths, type StatePaths } from "../src/state/state-paths.ts";
import { renderStartEnv } from "../src/runtimes/local/start-files.ts";
import { canSentinelsReplaceMaster } from "../src/cluster/failover/failover-readiness.ts";
import type { Snapshot } from "../src/cluster/snapshot.ts";
import type { RedisNode, Topology } from "../src/config/topology.ts";
import { buildDefaultCluster } from "./support/fixtures/cluster-builder.ts";
import { parseWaitFile } from "../src/runtimes/shared/logs/script-events.ts";
import { findExitError } from "../src/runtimes/shared/logs/log-errors.ts";
import { parseLogLine } from "../src/runtimes/shared/logs/log-lines.ts";
import { waitFor } from "./support/wait-timeout.ts";

// Tests safe start with stub binaries: `redis-cli` replies from files, and `redis-server` records its
// arguments and sleeps. The name of the test directory contains characters that need quoting in shells and
// configuration files.

const SCRIPT = resolve("assets/node-start.sh");

const REDIS_CLI_STUB = `#!/bin/sh
# Barrier: a node replies only after the given number of queries has arrived, so sequential queries get no reply.
meet() {
  [ -e "$FAKE/meet-$1" ] || return 0
  echo >>"$FAKE/met-$1"
  until [ "$(wc -l <"$FAKE/met-$1")" -ge "$(cat "$FAKE/meet-$1")" ]; do sleep 0.02; done
}
while [ $# -gt 0 ]; do
  case $1 in
    -h) host=$2; shift 2 ;;
    -p) port=$2; shift 2 ;;
    --version) exit 0 ;;
    --no-auth-warning | --no-verify-hostname | --tls) shift ;;
    --cacert | --cert | --key) shift 2 ;;
    *) break ;;
  esac
done
case $* in
  '')
    while read -r line; do
      case $line in
        'connect '*) port=\${line##* } ;;
        'SENTINEL MASTER '*)
          meet sentinels
          [ ! -e "$FAKE/late-$port" ] || sleep 0.1
          [ ! -e "$FAKE/silent-$port" ] || exec sleep 60
          echo "$port" >>"$FAKE/heard"
          cat "$FAKE/$port.sentinel"
          ;;
        'SENTINEL '*) ;;
        'CLIENT SETNAME vedette-observer') echo 'Error: Server closed the connection' ;; # the observer then starts a redis-cli for each query
        'CONFIG '*) echo "$host $port $line" >>"$FAKE/asked"; [ -e "$FAKE/refuse-config" ] || echo OK ;;
        *) echo "$host $port $line" >>"$FAKE/asked" ;;
      esac
    done
    ;;
  'INFO server '*) [ $# -gt 3 ] || echo aof_enabled:1; cat "$FAKE/$port.watched" ;;
  BGREWRITEAOF)
    echo "$host $port $*" >>"$FAKE/asked"
    cat "$FAKE/rewrite-reply" || echo aof_rewrites:1 >>"$FAKE/$port.watched"
    ;;
  INFO) echo "$port" >>"$FAKE/looked"; meet peers; cat "$FAKE/$port.info" ;;
  'CONFIG '*) echo "$host $port $*" >>"$FAKE/asked"; [ -e "$FAKE/refuse-config" ] || echo OK ;;
  *) echo "$host $port $*" >>"$FAKE/asked" ;;
esac
`;

const REDIS_SERVER_STUB = `#!/bin/sh
[ "$1" != --version ] || exec echo 'Redis server v=7.0.15'
printf '%s\\n' "$@" -- >>"$FAKE/started"
exec sleep 60
`;

interface SentinelView {
  /** Port of the master that the Sentinel reports to clients. */
  masterPort: number;
  /**
   * Port of the master in the `SENTINEL MASTER` reply. It differs from the reported port while the Sentinel
   * completes a failover.
   */
  monitoredPort?: number;
  epoch?: number;
  flags?: string;
  /** Number of replicas that the Sentinel has discovered. */
  replicas?: number;
  id?: string;
  /** Fields of the `SENTINEL MASTER` reply, in ms. */
  timing?: Record<string, number>;
}

let dir: string;
let stubDataDir: string;
let topology: Topology;
let paths: StatePaths;
let children: ChildProcess[];

beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), "vedette-start-")), `it's "here" $HOME`);
  stubDataDir = join(dir, "fake");
  children = [];
  mkdirSync(join(dir, "bin"), { recursive: true });
  mkdirSync(stubDataDir);
  writeStub("redis-cli", REDIS_CLI_STUB);
  writeStub("redis-server", REDIS_SERVER_STUB);
  setUpTopology(buildDefaultCluster().topology);
});

afterEach(async () => {
  for (const child of children) {
    try {
      process.kill(-(child.pid ?? NaN), "SIGKILL");
    } catch {
      // The process has already exited.
    }
  }
  // `timeout` runs a stub in its own process group, so that stub may still create files.
  await removeTree(resolve(dir, ".."));
});

/** Returns the environment for a socket table in which this user owns the ports of all Sentinels. */
function trustSentinelListeners(): Record<string, string> {
  const rows = topology.sentinel.nodes.map(
    ({ port }) =>
      `0: 00000000:${port.toString(16).toUpperCase()} 00000000:0000 0A 0:0 0:0 0 ${process.getuid?.()} 0 1\n`,
  );
  writeFileSync(join(stubDataDir, "tcp"), rows.join(""));
  return { KERNEL_NET: stubDataDir };
}

function writeStub(name: string, text: string): void {
  writeFileSync(join(dir, "bin", name), text);
  chmodSync(join(dir, "bin", name), 0o755);
}

/**
 * Makes this the current topology and creates each data node's state directory, with data and the initial
 * configuration.
 */
function setUpTopology(desired: Topology): void {
  topology = { ...desired, stateDir: join(dir, "state") };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(dir, "data", node.id)));
  paths = getStatePaths(topology);
  mkdirSync(paths.run, { recursive: true });
  const [first] = topology.redis.nodes;
  for (const node of topology.redis.nodes) {
    mkdirSync(paths.redis(node.id), { recursive: true });
    mkdirSync(join(node.dataDir, "appendonlydir"), { recursive: true });
    writeFileSync(join(node.dataDir, "appendonlydir", "appendonly.aof.1.incr.aof"), "data");
    writeFileSync(join(node.dataDir, "vedette-aof-state"), "current 0\n");
    writeRedisConf(node.id, node === first ? null : first.port);
    // The IDs of the Sentinels that the node saw at its last start.
    writeNodeFile(node.id, "sentinels", topology.sentinel.nodes.map(({ port }) => `id-${port}\n`).join(""));
  }
}

function writeRedisConf(id: string, masterPort: number | null): void {
  const line = masterPort === null ? "" : `replicaof 127.0.0.1 ${masterPort}\n`;
  const aofLine = `appendonly ${getNode(id).appendOnly ? "yes" : "no"}\n`;
  writeNodeFile(id, "redis.conf", `port 1\nrequirepass secret\n${line}${aofLine}`);
  writeNodeFile(id, "redis.conf.rendered", `port 1\nrequirepass secret\n${aofLine}`);
}

function readRedisConf(id: string): string {
  return readFileSync(join(paths.redis(id), "redis.conf"), "utf8");
}

function getNode(id: string): RedisNode {
  const found = topology.redis.nodes.find((each) => each.id === id);
  if (found === undefined) throw new Error(`unknown node ${id}`);
  return found;
}

function writeNodeFile(id: string, file: string, text: string): void {
  writeFileSync(join(paths.redis(id), file), text);
}

/**
 * Sets the reply of each Sentinel, in topology order. A Sentinel with a null or missing view does not reply.
 */
function setSentinelViews(...views: (SentinelView | null)[]): void {
  topology.sentinel.nodes.forEach(({ port }, index) => {
    const file = join(stubDataDir, `${port}.sentinel`);
    const view = views[index] ?? null;
    if (view === null) return rmSync(file, { force: true });
    const {
      masterPort,
      monitoredPort = masterPort,
      epoch = 0,
      flags = "master",
      replicas = 0,
      id = `id-${port}`,
    } = view;
    const table = [
      id,
      "127.0.0.1",
      masterPort,
      "name",
      "mymaster",
      "ip",
      "127.0.0.1",
      "port",
      monitoredPort,
      "runid",
      "",
      "flags",
      flags,
      "config-epoch",
      epoch,
      "num-slaves",
      replicas,
      ...Object.entries({
        "s-down-time": 0,
        "down-after-milliseconds": 5000,
        "failover-timeout": 10_000,
        ...view.timing,
      }).flat(),
    ];
    return writeFileSync(file, [...table, ""].join("\n"));
  });
}

function setInfoReply(id: string, lines: string[]): void {
  writeFileSync(join(stubDataDir, `${getNode(id).port}.info`), [...lines, ""].join("\r\n"));
}

function wipeDataDir(id: string): void {
  rmSync(getNode(id).dataDir, { recursive: true });
  mkdirSync(getNode(id).dataDir);
}

const EMPTY_REPLICA_INFO = ["loading:0", "role:slave", "slave_priority:0"];

/** Makes all nodes except redis-master reply as restarted replicas, with these additional INFO lines. */
function setAllPeers(...lines: string[]): void {
  for (const { id } of topology.redis.nodes.slice(1)) setInfoReply(id, [...EMPTY_REPLICA_INFO, ...lines]);
}

/** Writes the record of the last observation of a node's server. */
function writeLastSeen(
  id: string,
  { bootId = getBootId(), base = 0, bytes = 0, servingAt = 0, replId = "-" },
): void {
  writeFileSync(join(getNode(id).dataDir, "vedette-data-id"), "id\n");
  writeNodeFile(id, "last-seen", `${bootId} id ${base} ${bytes} ${servingAt} ${replId} 0\n`);
}

const [HISTORY, EARLIER_HISTORY] = ["a1".repeat(20), "b2".repeat(20)];

/** Writes an RDB header that was saved at Unix time 1000, at offset 70,000 of HISTORY. */
function writeRdb(): void {
  const header = `REDIS0010\xfa\x09redis-ver\x057.0.1\xfa\x05ctime\xc1\xe8\x03\xfa\x07repl-id(${HISTORY}\xfa\x0brepl-offset\xc2\x70\x11\x01\0\xfe`;
  writeFileSync(join(getNode("redis-master").dataDir, "dump.rdb"), header, "latin1");
}

/** The stubs keep root's privileges, because they record their calls in this test's directory. */
function renderStubStartEnv(...args: Parameters<typeof renderStartEnv>): string {
  return renderStartEnv(...args).replace(/^SERVER_UID=.*\n/m, "");
}

function spawnScript(id: string, env: Record<string, string> = {}): ChildProcess {
  const binaries = { server: join(dir, "bin", "redis-server"), cli: join(dir, "bin", "redis-cli") };
  writeNodeFile(id, "start.env", renderStubStartEnv(topology, getNode(id), paths, binaries));
  const child = spawn("sh", [SCRIPT, paths.redis(id)], {
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
    env: { PATH: `${join(dir, "bin")}:${process.env["PATH"]}`, FAKE: stubDataDir, ...env },
  });
  children.push(child);
  return child;
}

/** Returns the arguments of every start of the stub server. */
function listServerStarts(): string[][] {
  const file = join(stubDataDir, "started");
  if (!existsSync(file)) return [];
  return readFileSync(file, "utf8")
    .split("--\n")
    .slice(0, -1)
    .map((each) => each.trimEnd().split("\n"));
}

function readSentCommands(): string {
  return existsSync(join(stubDataDir, "asked")) ? readFileSync(join(stubDataDir, "asked"), "utf8") : "";
}

/**
 * Runs the script and returns the server's arguments after the configuration file, or the reason why the node
 * waits.
 */
async function startNode(id: string, env: Record<string, string> = {}): Promise<string> {
  spawnScript(id, env);
  return waitFor(`${id} to start or wait`, async () => getLastStartArgs() ?? readWaitReason(id), {
    timeoutMs: 10_000,
    intervalMs: 10,
  });
}

function getLastStartArgs(): string | null {
  const last = listServerStarts().at(-1);
  return last === undefined ? null : last.slice(1).join(" ");
}

function readWaitReason(id: string): string | null {
  return existsSync(paths.wait(id)) ? `waits: ${readWait(id).reason}` : null;
}

function readWait(id: string) {
  return parseWaitFile(readFileSync(paths.wait(id), "utf8"));
}

/**
 * Starts the first Sentinel with the given configuration and returns the content of `sentinel.conf` once it
 * runs.
 */
async function startSentinel(confText: string, renderedText: string): Promise<string> {
  const [sentinel] = topology.sentinel.nodes;
  const nodeDir = paths.sentinel(sentinel.id);
  const binaries = { server: join(dir, "bin", "redis-server"), cli: join(dir, "bin", "redis-cli") };
  mkdirSync(nodeDir, { recursive: true });
  writeFileSync(join(nodeDir, "sentinel.conf"), confText, { mode: 0o600 });
  writeFileSync(join(nodeDir, "sentinel.conf.rendered"), renderedText);
  writeFileSync(join(nodeDir, "start.env"), renderStubStartEnv(topology, sentinel, paths, binaries));
  const child = spawn("sh", [SCRIPT, nodeDir], {
    detached: true,
    stdio: "ignore",
    env: { PATH: process.env["PATH"], FAKE: stubDataDir },
  });
  children.push(child);
  expect(
    await waitFor("the Sentinel to start", async () => getLastStartArgs(), {
      timeoutMs: 10_000,
      intervalMs: 10,
    }),
  ).toBe("--sentinel");
  return readFileSync(join(nodeDir, "sentinel.conf"), "utf8");
}

const FENCED_MASTER_ARGS = "--replica-priority 100 --min-replicas-to-write 1000 --min-replicas-max-lag 10";
const REPLICA_ARGS = "--replica-priority 0 --min-replicas-to-write 0 --min-replicas-max-lag 10";
const MASTER_PORT = 6379;
const [SELF, OTHER] = [{ masterPort: 6379 }, { masterPort: 6380 }];

describe("role selection at startup", () => {
  /** Writes a fake `/proc/net/tcp` in which the given user listens on the given ports of 127.0.0.1. */
  const setListeners = (uid: number, ports: number[]) => {
    const [host, none] = [endianness() === "LE" ? "0100007F" : "7F000001", "00000000:0000"];
    const rows = ports.map((port, index) => {
      const hex = port.toString(16).toUpperCase().padStart(4, "0");
      return `${index}: ${host}:${hex} ${none} 0A 0:0 0:0 0 ${uid} 0 ${index + 1}\n`;
    });
    writeFileSync(join(stubDataDir, "tcp"), rows.join(""));
  };
  const waitForOutcome = (id: string) =>
    waitFor(`${id} to start or wait`, async () => getLastStartArgs() ?? readWaitReason(id), {
      timeoutMs: 10_000,
      intervalMs: 10,
    });

  it("does not send the password to a master outside the cluster, even if all Sentinels report it", async () => {
    const foreignMaster = { masterPort: 7777, epoch: 1 };
    setSentinelViews(foreignMaster, foreignMaster, foreignMaster);
    writeNodeFile("redis-slave-1", "secret", "password");
    spawnScript("redis-slave-1", { ...trustSentinelListeners() });
    expect(await waitForOutcome("redis-slave-1")).toMatch(
      /^waits: .*127.0.0.1 7777 as master, but that address is not a node/,
    );
    expect(await startNode("redis-slave-2")).toContain("--replica-priority 0");
  });

  it.each([
    [7777, "yes", /--replica-priority 0/],
    [7777, "", /^waits/],
    [7778, "yes", /^waits/],
  ])(
    "resumes replication from external port %i only if the Sentinels report that port and the node is in a container (%j)",
    async (previousMasterPort, inContainer, expected) => {
      const adopted = { masterPort: 7777, epoch: 1 };
      setSentinelViews(adopted, adopted, adopted);
      writeNodeFile("redis-slave-1", "secret", "password");
      writeRedisConf("redis-slave-1", previousMasterPort);
      spawnScript("redis-slave-1", {
        ...trustSentinelListeners(),
        TRUST_CONFIGURED_MASTER: inContainer,
      });
      expect(await waitForOutcome("redis-slave-1")).toMatch(expected);
    },
  );

  it.each([
    ["without TLS", "127.0.0.1", {}],
    ["with TLS", "127.0.0.1", { TLS_CA: "ca", TLS_CERT: "cert", TLS_KEY: "key" }],
    ["at a host name", "redis.example.com", {}],
  ])("sends no password to another user's listener on a Sentinel's port, %s", async (_, host, env) => {
    for (const sentinel of topology.sentinel.nodes) sentinel.host = host;
    const [first, ...others] = topology.sentinel.nodes.map(({ port }) => port);
    const view = { masterPort: topology.redis.nodes[0].port };
    setSentinelViews(view, view, view);
    writeNodeFile("redis-slave-1", "secret", "password");
    const ownUid = process.getuid?.() ?? 0;
    setListeners(ownUid + 1, [first ?? 0, ...others]);
    const wasSentinelQueried = () => existsSync(join(stubDataDir, "heard"));
    spawnScript("redis-slave-1", { KERNEL_NET: stubDataDir, ...env });
    expect(await waitForOutcome("redis-slave-1")).toMatch(/^waits: only 0 of 3 Sentinels are responding/);
    expect(wasSentinelQueried()).toBe(false);
    setListeners(ownUid, others);
    await waitFor("the server to start", async () => getLastStartArgs(), {
      timeoutMs: 10_000,
      intervalMs: 10,
    });
    expect(readFileSync(join(stubDataDir, "heard"), "utf8").split("\n")).not.toContain(String(first));
  });

  it.runIf(process.platform === "linux")(
    "exits without sending the password if the socket table is unreadable",
    async () => {
      setSentinelViews(SELF, SELF, SELF);
      writeNodeFile("redis-slave-1", "secret", "password");
      const script = spawnScript("redis-slave-1", { KERNEL_NET: join(stubDataDir, "none") });
      await waitFor(
        "the script to exit or start the server",
        async () => script.exitCode ?? getLastStartArgs(),
        { timeoutMs: 10_000, intervalMs: 10 },
      );
      expect(script.exitCode).toBe(1);
      expect(existsSync(join(stubDataDir, "heard"))).toBe(false);
    },
  );

  it.each([false, true])(
    "marks the node as starting until it has loaded its data (forced: %s)",
    async (isForced) => {
      setSentinelViews(SELF, SELF, SELF);
      if (isForced) writeFileSync(paths.force("redis-master"), "");
      await startNode("redis-master");
      const isStarting = () => existsSync(paths.starting("redis-master"));
      expect(isStarting()).toBe(true);
      writeFileSync(join(stubDataDir, "6379.info"), "# Persistence\r\nloading:0\r\nrole:master\r\n");
      await waitFor("the script to remove its start marker", async () => !isStarting(), {
        timeoutMs: 10_000,
        intervalMs: 10,
      });
    },
  );

  it("starts as a fenced master when a majority reports it as master", async () => {
    setSentinelViews(SELF, null, SELF);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
    expect(listServerStarts()[0]?.[0]).toBe(join(paths.redis("redis-master"), "redis.conf"));
    expect(readRedisConf("redis-master")).not.toContain("replicaof");
    expect(readWaitReason("redis-master")).toBeNull();
  });

  it("starts as a replica with priority 0 when a majority reports another master", async () => {
    setSentinelViews({ ...OTHER, epoch: 3 }, { ...OTHER, epoch: 3 }, null);
    expect(await startNode("redis-master")).toBe(REPLICA_ARGS);
    expect(readRedisConf("redis-master")).toBe(
      "port 1\nrequirepass secret\nappendonly yes\nreplicaof 127.0.0.1 6380\n",
    );
  });

  it("replaces the previous `replicaof` line", async () => {
    setSentinelViews({ ...OTHER, epoch: 3 }, { ...OTHER, epoch: 3 }, null);
    await startNode("redis-slave-2");
    expect(readRedisConf("redis-slave-2").match(/replicaof .*/g)).toEqual(["replicaof 127.0.0.1 6380"]);
  });

  it("replicates from its last master even if the Sentinels have lost their config epoch", async () => {
    writeRedisConf("redis-slave-2", 6380);
    writeNodeFile("redis-slave-2", "started", "3 replica 127.0.0.1 6380\n");
    setSentinelViews(OTHER, OTHER, OTHER);
    expect(await startNode("redis-slave-2")).toBe(REPLICA_ARGS);
  });

  it("makes a configuration that contains a password readable only by its owner", async () => {
    setSentinelViews(SELF, SELF, SELF);
    await startNode("redis-master");
    expect(statSync(join(paths.redis("redis-master"), "redis.conf")).mode & 0o077).toBe(0);
  });

  it("uses the master with the highest config epoch, regardless of reply order", async () => {
    setSentinelViews({ ...SELF, epoch: 1 }, { ...OTHER, epoch: 2 }, { ...OTHER, epoch: 2 });
    expect(await startNode("redis-master")).toBe(REPLICA_ARGS);
  });

  it("uses the majority's master when one Sentinel disagrees at the same config epoch", async () => {
    setSentinelViews(SELF, OTHER, OTHER);
    expect(await startNode("redis-master")).toBe(REPLICA_ARGS);
  });

  it("queries all Sentinels in parallel when one replies late or never", async () => {
    writeFileSync(join(stubDataDir, "meet-sentinels"), "3");
    setSentinelViews(SELF, SELF, SELF);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
  });

  it("queries all peers in parallel when it needs their key counts", async () => {
    wipeDataDir("redis-master");
    for (const { id } of topology.redis.nodes.slice(1)) setInfoReply(id, EMPTY_REPLICA_INFO);
    setSentinelViews(SELF, SELF, SELF);
    writeFileSync(join(stubDataDir, "meet-peers"), "3");
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
  });

  it("queries no peer when it has stopped cleanly and recognizes the Sentinels", async () => {
    writeNodeFile("redis-master", "clean-stop", "");
    setSentinelViews(SELF, SELF, SELF);
    expect(await startNode("redis-master")).toBe(`${FENCED_MASTER_ARGS} --aof-load-truncated no`);
    const queriedFile = join(stubDataDir, "looked");
    const peers = existsSync(queriedFile) ? readFileSync(queriedFile, "utf8").split("\n") : [];
    expect(peers.filter((port) => port !== "" && Number(port) !== MASTER_PORT)).toEqual([]);
  });

  it("skips the peer data check when `vedette up` has just marked the cluster as new", async () => {
    wipeDataDir("redis-master");
    setSentinelViews(SELF, SELF, SELF);
    writeNodeFile("redis-master", "bootstrap", `${Math.floor(Date.now() / 1000) + 30}\n`);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
    expect(existsSync(join(paths.redis("redis-master"), "bootstrap"))).toBe(false);
  });

  it("starts as master with one Sentinel and no replica", async () => {
    const { topology } = buildDefaultCluster();
    const [first] = topology.redis.nodes;
    const [sentinel] = topology.sentinel.nodes;
    setUpTopology({
      ...topology,
      redis: { nodes: [first] },
      sentinel: { ...topology.sentinel, nodes: [sentinel] },
    });
    setSentinelViews(SELF);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
  });

  it("waits until three of five Sentinels reply", async () => {
    setUpTopology(buildDefaultCluster().sentinels(2).topology);
    setSentinelViews(SELF, SELF, null, null, null);
    expect(await startNode("redis-master")).toBe(
      "waits: only 2 of 5 Sentinels are responding; 3 are required to identify the master",
    );
    setSentinelViews(SELF, SELF, null, null, SELF);
    await waitFor("the server to start", async () => getLastStartArgs(), {
      timeoutMs: 5_000,
      describeState: () => readWaitReason("redis-master"),
    });
    expect(getLastStartArgs()).toBe(FENCED_MASTER_ARGS);
  });
});

describe("waiting at startup", () => {
  it.each<[string, () => void, RegExp]>([
    [
      "when most Sentinels reply only with errors",
      () => {
        setSentinelViews(SELF, SELF, SELF);
        for (const { port } of topology.sentinel.nodes.slice(1))
          writeFileSync(
            join(stubDataDir, `${port}.sentinel`),
            `id-${port}\n\nERR No such master with that name\n`,
          );
      },
      /^waits: only 1 of 3 Sentinels are responding; 2 are required/,
    ],
    [
      "when the Sentinels reject its password",
      () => {
        setSentinelViews(SELF, SELF, SELF);
        for (const { port } of topology.sentinel.nodes)
          writeFileSync(join(stubDataDir, `${port}.sentinel`), "NOAUTH Authentication required.\n");
      },
      /^waits: the Sentinels reject this node's password$/,
    ],
    [
      "when its configuration has a quoted `slaveof` line",
      () => {
        setSentinelViews(SELF, SELF, SELF);
        const text = 'port 1\nreplicaof 127.0.0.1 1\nslaveof "127.0.0.1" 6380\nappendonly yes\n';
        writeFileSync(join(paths.redis("redis-master"), "redis.conf"), text);
      },
      /last ran as a replica of 127\.0\.0\.1 6380;/,
    ],
    [
      "when no Sentinel replies",
      () => setSentinelViews(),
      /^waits: only 0 of 3 Sentinels are responding; 2 are required/,
    ],
    ["when only a minority of the Sentinels replies", () => setSentinelViews(SELF), /^waits: only 1 of 3/],
    ["while the Sentinels disagree", () => setSentinelViews(SELF, OTHER), /do not agree .*1 of 3 report/],
    [
      "when only one Sentinel has the highest epoch and can still propagate it through a running node",
      () => {
        setSentinelViews({ ...SELF, epoch: 4 }, SELF, SELF);
        setInfoReply("redis-slave-3", ["loading:0", "role:slave", "slave_priority:100"]);
      },
      /do not agree .*config epoch 4: 1 of 3/,
    ],
    [
      "during a failover",
      () => setSentinelViews(SELF, { ...SELF, flags: "master,failover_in_progress" }, SELF),
      /a failover is in progress/,
    ],
    [
      "during a restart hold",
      () => writeRestartHold(60),
      /a restart hold prevents it from starting as master: a failover was requested/,
    ],
    [
      "when it was last configured as a replica",
      () => writeRedisConf("redis-master", 6381),
      /last ran as a replica of 127.0.0.1 6381/,
    ],
    [
      "when its start record has a later epoch",
      () => writeNodeFile("redis-master", "started", "2 master \n"),
      /epoch 0, but this node has already seen epoch 2/,
    ],
    [
      "when it was promoted since its last start but the Sentinels report the old epoch",
      () => writeNodeFile("redis-master", "started", "0 replica 127.0.0.1 6380\n"),
      /already seen epoch 1/,
    ],
    [
      "with an empty directory while a peer has keys",
      () => {
        wipeDataDir("redis-master");
        setInfoReply("redis-slave-3", [
          "loading:0",
          "role:slave",
          "slave_priority:0",
          "db0:keys=3,expires=0",
          "db7:keys=4,expires=1",
        ]);
      },
      /empty but redis-slave-3 has 7 keys/,
    ],
    [
      "with an empty directory after a failover",
      () => {
        wipeDataDir("redis-master");
        const view = { ...SELF, epoch: 1 };
        setSentinelViews(view, view, view);
      },
      /empty, but config epoch 1/,
    ],
    [
      "with an empty directory and an expired bootstrap marker",
      () => {
        wipeDataDir("redis-master");
        writeNodeFile("redis-master", "bootstrap", `${Math.floor(Date.now() / 1000) - 1}\n`);
      },
      /3 of 3 other nodes have not yet confirmed/,
    ],
    [
      "with an empty directory after a failover, despite a bootstrap marker",
      () => {
        wipeDataDir("redis-master");
        writeNodeFile("redis-master", "bootstrap", `${Math.floor(Date.now() / 1000) + 30}\n`);
        const view = { ...SELF, epoch: 1 };
        setSentinelViews(view, view, view);
      },
      /empty, but config epoch 1/,
    ],
    [
      "with an empty directory once the master has had replicas, despite a bootstrap marker",
      () => {
        wipeDataDir("redis-master");
        writeNodeFile("redis-master", "bootstrap", `${Math.floor(Date.now() / 1000) + 30}\n`);
        setSentinelViews(SELF, { ...SELF, replicas: 3 }, SELF);
      },
      /3 of 3 other nodes have not yet confirmed/,
    ],
    [
      "with an empty directory until all peers report that they are empty too",
      () => {
        wipeDataDir("redis-master");
        setInfoReply("redis-slave-1", EMPTY_REPLICA_INFO);
        setInfoReply("redis-slave-2", ["loading:1", "role:slave"]);
      },
      /2 of 3 other nodes have not yet confirmed/,
    ],
    [
      "with an empty directory and empty peers at epoch 0 once the master has had replicas",
      () => {
        wipeDataDir("redis-master");
        setAllPeers();
        setSentinelViews(SELF, { ...SELF, replicas: 3 }, SELF);
      },
      /is empty, but the cluster has run before/,
    ],
    [
      "with empty peers at epoch 0 if it has lost the data directory inside its own directory",
      () => {
        getNode("redis-master").dataDir = join(paths.redis("redis-master"), "data");
        writeNodeFile("redis-master", "last-seen", "");
        setAllPeers();
      },
      /is empty, but the cluster has run before/,
    ],
    [
      "if it has run before and its separate data directory is empty",
      () => {
        writeLastSeen("redis-master", {});
        wipeDataDir("redis-master");
        setAllPeers();
      },
      /redis-master is missing or empty, although the node has run before/,
    ],
    [
      "when its data is in a file that Redis would not read",
      () => {
        wipeDataDir("redis-master");
        writeFileSync(join(getNode("redis-master").dataDir, "dump.rdb"), "REDIS0010");
        for (const id of ["redis-slave-1", "redis-slave-2", "redis-slave-3"])
          setInfoReply(id, EMPTY_REPLICA_INFO);
      },
      /its only data is in dump.rdb/,
    ],
    [
      "for a majority of the nodes when the Sentinels are unknown and report no failover",
      () => {
        writeNodeFile("redis-master", "sentinels", "");
        setInfoReply("redis-slave-1", EMPTY_REPLICA_INFO);
      },
      /their IDs have changed since this node last started, and only 1 of 3 other nodes/,
    ],
  ])("waits %s", async (_, arrange, expected) => {
    setSentinelViews(SELF, SELF, SELF);
    arrange();
    expect(await startNode("redis-master")).toMatch(expected);
    expect(listServerStarts()).toEqual([]);
  });

  it("keeps the same wait reason regardless of which of two disagreeing Sentinels replies first", async () => {
    const [first, second] = topology.sentinel.nodes.map(({ port }) => join(stubDataDir, `late-${port}`));
    const countSentinelReplies = () => readFileSync(join(stubDataDir, "heard"), "utf8").split("\n").length;
    setSentinelViews(SELF, OTHER);
    writeFileSync(second ?? "", "");
    const firstReason = await startNode("redis-master");
    rmSync(second ?? "");
    writeFileSync(first ?? "", "");
    const before = countSentinelReplies();
    await waitFor("ten more replies from the Sentinels", async () => countSentinelReplies() > before + 9, {
      timeoutMs: 10_000,
      describeState: () => countSentinelReplies() - before,
    });
    expect(readWaitReason("redis-master")).toBe(firstReason);
  });

  it("starts as soon as the wait reason no longer applies", async () => {
    setSentinelViews(SELF);
    await startNode("redis-master");
    setSentinelViews(SELF, SELF);
    expect(
      await waitFor("the server to start", async () => getLastStartArgs(), {
        timeoutMs: 5_000,
        describeState: () => readWaitReason("redis-master"),
      }),
    ).toBe(FENCED_MASTER_ARGS);
    expect(readWaitReason("redis-master")).toBeNull();
  });

  it("ends a restart hold once a majority reports another master", async () => {
    const view = { ...OTHER, epoch: 1 };
    setSentinelViews(view, view, SELF);
    writeRestartHold(60);
    expect(await startNode("redis-master")).toBe(REPLICA_ARGS);
    expect(existsSync(paths.hold("redis-master"))).toBe(false);
  });

  it("ignores an expired restart hold", async () => {
    setSentinelViews(SELF, SELF, SELF);
    writeRestartHold(-1);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
  });

  it("waits instead of starting in its old role when it cannot persist the new role", async () => {
    writeStub(
      "mv",
      `#!/bin/sh\nfor last; do :; done\ncase $last in *redis.conf) exit 1 ;; esac\nexec /bin/mv "$@"\n`,
    );
    const view = { ...OTHER, epoch: 1 };
    setSentinelViews(view, view, view);
    expect(await startNode("redis-master")).toMatch(/cannot write the start records/);
    expect(listServerStarts()).toEqual([]);
  });

  it("ignores a restart hold that expires hours from now, which indicates a clock error", async () => {
    setSentinelViews(SELF, SELF, SELF);
    writeRestartHold(7200);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
  });

  function writeRestartHold(seconds: number): void {
    writeFileSync(
      paths.hold("redis-master"),
      `${Math.floor(Date.now() / 1000) + seconds} a failover was requested\n`,
    );
  }
});

/**
 * The master dies, and a second process dies while the Sentinels promote redis-slave-1. No process may wait
 * for a node that is itself being held back. The first Sentinel leads the failover, and the stub replies show
 * the second failed process as down.
 */
describe("a second failure during a failover", () => {
  const [OLD_MASTER_PORT, NEW_MASTER_PORT] = [6379, 6380];
  const leaderFlags = "master,s_down,o_down,failover_in_progress";
  const before: SentinelView = { masterPort: OLD_MASTER_PORT, flags: "master,s_down" };
  const after: SentinelView = { masterPort: NEW_MASTER_PORT, epoch: 1 };
  const PHASES = {
    chosen: { leader: { ...before, flags: leaderFlags }, others: before },
    "promotion observed": {
      leader: { ...after, monitoredPort: OLD_MASTER_PORT, flags: leaderFlags },
      others: before,
    },
    announced: { leader: { ...after, monitoredPort: OLD_MASTER_PORT, flags: leaderFlags }, others: after },
    over: { leader: after, others: after },
  };
  type SecondFailure =
    | "successor"
    | "leader"
    | "other Sentinel"
    | "successor, with a Sentinel down"
    | "all replicas";
  type Outcome = "master" | "replica" | "waits";

  // For the old master and its successor: the expected start role, and whether the Sentinels can replace the
  // node if it stays down.
  it.each<[keyof typeof PHASES, SecondFailure, old: [Outcome, boolean], next: [Outcome, boolean]]>([
    // The leader aborts the failover after its timeout and selects another replica.
    ["chosen", "successor", ["waits", true], ["replica", false]],
    ["chosen", "successor, with a Sentinel down", ["waits", true], ["replica", false]],
    ["chosen", "leader", ["waits", true], ["replica", false]],
    ["chosen", "other Sentinel", ["waits", true], ["replica", false]],
    ["chosen", "all replicas", ["waits", false], ["replica", false]],
    // The leader informs the other Sentinels within one tick, through a running node.
    ["promotion observed", "successor", ["waits", true], ["waits", false]],
    ["promotion observed", "successor, with a Sentinel down", ["waits", true], ["waits", false]],
    ["promotion observed", "leader", ["waits", true], ["replica", false]],
    ["promotion observed", "all replicas", ["waits", false], ["master", false]],
    ["announced", "successor", ["replica", false], ["master", true]],
    // The leader waits for the successor indefinitely, and the remaining Sentinel is not a majority.
    ["announced", "successor, with a Sentinel down", ["replica", false], ["master", false]],
    ["announced", "leader", ["replica", false], ["waits", true]],
    ["announced", "all replicas", ["replica", false], ["master", false]],
    ["over", "successor", ["replica", false], ["waits", true]],
    ["over", "successor, with a Sentinel down", ["replica", false], ["waits", true]],
    ["over", "leader", ["replica", false], ["waits", true]],
    ["over", "all replicas", ["replica", false], ["master", false]],
  ])(
    "starts both nodes in the expected roles (failover phase: %s; second failure: %s)",
    async (phase, second, old, next) => {
      const { leader, others } = PHASES[phase];
      const isSentinelDown = second === "other Sentinel" || second.includes("Sentinel down");
      const views = [second === "leader" ? null : leader, others, isSentinelDown ? null : others];
      const up = second === "all replicas" ? [] : ["redis-slave-2", "redis-slave-3"];
      setSentinelViews(...views);
      for (const id of up)
        setInfoReply(id, ["loading:0", "role:slave", "slave_priority:100", "db0:keys=1,expires=0"]);
      if (phase !== "chosen") writeRedisConf("redis-slave-1", null); // The promotion has rewritten the configuration.
      const snapshot = createSnapshot(views, up);
      for (const [id, [outcome, canBeReplaced]] of [
        ["redis-master", old] as const,
        ["redis-slave-1", next] as const,
      ]) {
        expect(canSentinelsReplaceMaster(topology, snapshot, id), `${id} can be replaced`).toBe(
          canBeReplaced,
        );
        const result = await startNode(id);
        expect(
          result.startsWith("waits") ? "waits" : result === FENCED_MASTER_ARGS ? "master" : "replica",
          id,
        ).toBe(outcome);
        rmSync(join(stubDataDir, "started"), { force: true });
      }
    },
  );

  function createSnapshot(views: (SentinelView | null)[], up: string[]): Snapshot {
    const { snapshot } = buildDefaultCluster();
    const findNodeIdByPort = (port: number) =>
      topology.redis.nodes.find((each) => each.port === port)?.id ?? null;
    return {
      ...snapshot,
      nodes: snapshot.nodes.map((each) =>
        up.includes(each.node) ? each : { ...each, state: "down", role: null },
      ),
      sentinels: snapshot.sentinels.map((each, index) => {
        const view = views[index] ?? null;
        if (view === null) return { ...each, up: false, monitoredNode: null };
        return { ...each, monitoredNode: findNodeIdByPort(view.monitoredPort ?? view.masterPort) };
      }),
    };
  }
});

describe("a node without an append-only file", () => {
  beforeEach(() => {
    const { topology } = buildDefaultCluster();
    topology.redis.nodes.forEach((each) => (each.appendOnly = false));
    setUpTopology(topology);
    writeFileSync(join(getNode("redis-master").dataDir, "dump.rdb"), "REDIS0010");
    setInfoReply("redis-slave-1", ["loading:0", "role:slave", "slave_priority:100", "db0:keys=1,expires=0"]);
    setSentinelViews(SELF, SELF, SELF);
  });

  it("waits for the Sentinels to decide after a crash", async () => {
    expect(await startNode("redis-master")).toMatch(
      /did not shut down cleanly and appendonly is disabled, so redis-slave-1 may have newer writes/,
    );
  });

  it("starts as a replica of a node with newer data when a failover is waiting for it, so the Sentinels can select again", async () => {
    const flags = "master,s_down,failover_in_progress";
    setSentinelViews({ ...SELF, epoch: 1, monitoredPort: 6381, flags }, { ...SELF, epoch: 1 }, null);
    expect(await startNode("redis-master")).toBe(REPLICA_ARGS);
    expect(readRedisConf("redis-master")).toContain("replicaof 127.0.0.1 6380\n");
  });

  /** Leaves the files of a clean stop, with an RDB file that is not older than the last observation by default. */
  function stopCleanly({ isSaved = true, servingAt = 1000 } = {}): void {
    writeRdb();
    writeLastSeen("redis-master", { servingAt });
    writeNodeFile("redis-master", "clean-stop", "");
    if (isSaved) writeNodeFile("redis-master", "clean-stop.saved", "");
  }

  it("keeps its RDB file if it was replaced after a clean stop", async () => {
    stopCleanly();
    setSentinelViews(...Array.from({ length: 3 }, () => ({ ...OTHER, epoch: 1 })));
    expect(await startNode("redis-master")).toBe(REPLICA_ARGS);
    expect(existsSync(join(getNode("redis-master").dataDir, "held/current/rdb/dump.rdb"))).toBe(true);
  });

  it("restarts as master after a stop that saved its data, and removes the markers", async () => {
    stopCleanly();
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
    expect(readdirSync(paths.redis("redis-master")).filter((name) => name.startsWith("clean-stop"))).toEqual(
      [],
    );
  });

  it.each([
    ["the server had not confirmed that it would save", { isSaved: false }],
    ["the RDB file is older than the last observation", { servingAt: 1001 }],
  ])("waits after a clean stop if %s", async (_, stop) => {
    stopCleanly(stop);
    expect(await startNode("redis-master")).toMatch(/^waits: its RDB file may be older than its last writes/);
  });

  it.each([
    ["waits if it was killed during the save at its shutdown", 1001, "waits: its RDB file may be older"],
    ["ignores the temporary file of an earlier save", 999, FENCED_MASTER_ARGS],
  ])("%s", async (_, writtenAt, expected) => {
    stopCleanly();
    const { dataDir } = getNode("redis-master");
    writeFileSync(join(dataDir, "temp-7.rdb"), "");
    utimesSync(join(dataDir, "temp-7.rdb"), writtenAt, writtenAt);
    utimesSync(join(dataDir, "dump.rdb"), 1000, 1000);
    expect(await startNode("redis-master")).toContain(expected);
  });

  describe("and without save points", () => {
    const hasRdb = () => existsSync(join(getNode("redis-master").dataDir, "dump.rdb"));

    beforeEach(() => {
      writeNodeFile("redis-master", "redis.conf.rendered", 'appendonly no\nsave ""\n');
      writeLastSeen("redis-master", {});
      setAllPeers();
      setSentinelViews(...Array.from({ length: 3 }, () => ({ ...SELF, epoch: 2 })));
    });

    it.each([
      ["a crash", () => {}, false],
      ["a clean stop without a save", () => stopCleanly({ isSaved: false }), false],
      ["a stop that saved its data", () => stopCleanly(), true],
      ["a start that failed", () => writeFileSync(paths.starting("redis-master"), ""), true],
      ["the rollback of a restore", () => writeNodeFile("redis-master", "sentinels", ""), true],
    ])("decides whether to load its RDB file after %s", async (_, prepare, isLoaded) => {
      prepare();
      expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
      expect(hasRdb()).toBe(isLoaded);
    });

    it("waits after a crash while another node has data", async () => {
      setAllPeers("db0:keys=1,expires=0");
      expect(await startNode("redis-master")).toMatch(/^waits: it is empty because persistence is disabled/);
    });

    it("waits if the data that it had saved is missing", async () => {
      stopCleanly();
      wipeDataDir("redis-master");
      expect(await startNode("redis-master")).toMatch(/^waits: .* although the node has run before/);
    });
  });

  describe.each(["outdated", "current"])(
    "because it has disabled an AOF that was last seen as %s",
    (state) => {
      const getDataPath = (name: string) => join(getNode("redis-master").dataDir, name);

      beforeEach(() => {
        getNode("redis-master").appendOnly = true;
        writeRedisConf("redis-master", null);
        writeNodeFile("redis-master", "redis.conf", "appendonly no\n");
        writeFileSync(getDataPath("vedette-aof-state"), `${state} 0\n`);
      });

      it("restarts as master after a stop that saved its data", async () => {
        stopCleanly();
        expect(await startNode("redis-master")).toContain(FENCED_MASTER_ARGS);
      });

      it("waits after a clean stop without a save", async () => {
        stopCleanly({ isSaved: false });
        expect(await startNode("redis-master")).toMatch(
          /^waits: its RDB file may be older than its last writes/,
        );
      });

      it("labels the held AOF as outdated after a failover, although its RDB file is current", async () => {
        stopCleanly();
        setSentinelViews(...Array.from({ length: 3 }, () => ({ ...OTHER, epoch: 1 })));
        expect(await startNode("redis-master")).toContain(REPLICA_ARGS);
        expect(readFileSync(getDataPath("held/current/aof.label"), "utf8")).toContain(" master outdated");
      });
    },
  );

  it.each([
    ["the same offset", HISTORY, 70_000, HISTORY, FENCED_MASTER_ARGS],
    ["a higher offset", HISTORY, 70_001, HISTORY, "waits"],
    ["an earlier history", EARLIER_HISTORY, 60_000, HISTORY, FENCED_MASTER_ARGS],
    ["loaded an AOF", EARLIER_HISTORY, 1, HISTORY, "waits"],
    ["a history that its own file lacks", EARLIER_HISTORY, 60_000, EARLIER_HISTORY, "waits"],
  ])(
    "compares RDB files after a crash of all nodes, if the others have %s",
    async (_, id, offset, lastId, expected) => {
      writeRdb();
      writeLastSeen("redis-master", { replId: lastId });
      // Redis 8 reports a master_repl_offset even after it has loaded an AOF.
      const offsets = [`slave_repl_offset:${offset}`, `master_repl_offset:${offset === 1 ? 60_000 : offset}`];
      setAllPeers("db0:keys=1,expires=0", `master_replid:${id}`, ...offsets);
      expect(await startNode("redis-master")).toContain(expected);
    },
  );
});

describe("evidence that the AOF is current", () => {
  const NODE = "redis-master";
  const getDataPath = (name: string) => join(getNode(NODE).dataDir, name);
  const writeState = (text: string) => writeFileSync(getDataPath("vedette-aof-state"), text);
  const readState = () => readFileSync(getDataPath("vedette-aof-state"), "utf8");
  const writeManifest = (base: number, incr = "file appendonly.aof.1.incr.aof seq 1 type i\n") =>
    writeFileSync(
      getDataPath("appendonlydir/appendonly.aof.manifest"),
      `file appendonly.aof.${base}.base.rdb seq ${base} type b\n${incr}`,
    );
  const writeTempAof = () => writeFileSync(getDataPath("appendonlydir/temp-appendonly.aof.incr"), "");
  const setPromotablePeer = () =>
    setInfoReply("redis-slave-1", ["loading:0", "role:slave", "slave_priority:100", "db0:keys=1,expires=0"]);

  beforeEach(() => {
    writeManifest(2);
    writeState("current 2\n");
    setAllPeers("db0:keys=1,expires=0");
    setSentinelViews(SELF, SELF, SELF);
  });

  it.each<[string, () => void]>([
    ["the AOF was current", () => writeLastSeen(NODE, { base: 2, bytes: 4 })],
    ["a rewrite has completed since the AOF was outdated", () => writeState("outdated 1\n")],
    [
      "a power cut has shortened the AOF",
      () => writeLastSeen(NODE, { base: 2, bytes: 5, bootId: "earlier" }),
    ],
    [
      "a restore has installed its files",
      () => (writeState(""), writeFileSync(getDataPath("vedette-installed"), "")),
    ],
    ["all other nodes are empty", () => (writeState(""), setAllPeers())],
  ])("starts as master after a crash of all nodes if %s", async (_, prepare) => {
    prepare();
    expect(await startNode(NODE)).toBe(FENCED_MASTER_ARGS);
    expect(readState()).toBe("current 2\n");
    expect(existsSync(getDataPath("vedette-installed"))).toBe(false);
  });

  it.each<[string, () => void]>([
    ["the record is missing", () => rmSync(getDataPath("vedette-aof-state"))],
    ["the record is damaged", () => writeState("\0\0\0\0")],
    ["the AOF was outdated", () => writeState("outdated 2\n")],
    ["an outdated AOF was rewritten before a sync", () => writeState("outdated 1 unsynced\n")],
    [
      "the AOF was outdated at a clean stop",
      () => (writeState("outdated 2\n"), writeNodeFile(NODE, "clean-stop", "")),
    ],
    ["the first rewrite after a full resync was running", writeTempAof],
    ["the AOF was rewritten while it was disabled", () => (writeState("outdated 1\n"), writeManifest(2, ""))],
    ["the AOF is older than the record", () => writeState("current 3\n")],
    ["the data directory is an older copy", () => writeLastSeen(NODE, { base: 3, bootId: "earlier" })],
    ["the AOF was truncated", () => writeLastSeen(NODE, { base: 2, bytes: 5 })],
  ])("waits for a node that has data if %s", async (_, prepare) => {
    prepare();
    expect(await startNode(NODE)).toMatch(/^waits: .*, so redis-slave-\d may have newer writes/);
  });

  it.each([
    ["its replication ID", HISTORY, FENCED_MASTER_ARGS],
    ["another replication ID", EARLIER_HISTORY, "may have newer writes"],
  ])(
    "compares the RDB file that replaces an outdated AOF, if the others have %s",
    async (_, id, expected) => {
      writeState("outdated 2\n");
      writeRdb();
      writeLastSeen(NODE, { base: 2, replId: HISTORY });
      setAllPeers("db0:keys=1,expires=0", `master_replid:${id}`, "slave_repl_offset:60000");
      expect(await startNode(NODE)).toContain(expected);
    },
  );

  it("waits without evidence until every other node has replied", async () => {
    writeState("outdated 2\n");
    setAllPeers();
    setInfoReply("redis-slave-3", []);
    expect(await startNode(NODE)).toMatch(/only 2 of 3 other nodes are up/);
  });

  it("lets the Sentinels promote a replica that kept running, which may have writes that Redis had postponed", async () => {
    setPromotablePeer();
    expect(await startNode(NODE)).toBe(
      "waits: it did not shut down cleanly, so redis-slave-1 may have newer writes",
    );
  });

  it.each<[string, Partial<SentinelView>]>([
    ["failover is paused", { timing: { "down-after-milliseconds": 1_805_000 } }],
    [
      "the Sentinels have failed to promote it",
      { flags: "master,s_down", timing: { "s-down-time": 30_000 } },
    ],
  ])("starts with a current AOF although a replica kept running, if %s", async (_, view) => {
    setPromotablePeer();
    setSentinelViews(...Array.from({ length: 3 }, () => ({ ...SELF, ...view })));
    expect(await startNode(NODE)).toBe(FENCED_MASTER_ARGS);
  });

  it("counts the AOF as outdated from a start as a replica, and keeps its temporary file in a safety copy", async () => {
    writeLastSeen(NODE, { base: 2, bootId: "earlier" });
    writeFileSync(getDataPath("appendonlydir/temp-appendonly.aof.incr"), "last writes");
    setSentinelViews(...Array.from({ length: 3 }, () => ({ ...OTHER, epoch: 1 })));
    expect(await startNode(NODE)).toBe(REPLICA_ARGS);
    expect(readState()).toBe("outdated 2 unsynced\n");
    const [copy = "", label = ""] = readdirSync(getDataPath("held/copies"));
    expect(readdirSync(getDataPath(`held/copies/${copy}`))).toEqual([
      "appendonly.aof.1.incr.aof",
      "appendonly.aof.manifest",
      "temp-appendonly.aof.incr",
    ]);
    expect(readFileSync(getDataPath(`held/copies/${label}`), "utf8")).toContain(" master outdated\n");
  });

  it("refuses a truncated AOF after a clean stop, until the server has loaded it", async () => {
    writeNodeFile(NODE, "clean-stop", "");
    expect(await startNode(NODE)).toBe(`${FENCED_MASTER_ARGS} --aof-load-truncated no`);
    const isMarked = () => existsSync(getDataPath("vedette-aof-intact"));
    expect(isMarked()).toBe(true);
    setInfoReply(NODE, ["loading:0", "role:master"]);
    await expect.poll(isMarked, { timeout: 20_000 }).toBe(false);
    expect(readFileSync(join(stubDataDir, "asked"), "utf8")).toContain("CONFIG SET aof-load-truncated yes");
  });

  it("labels the held AOF as complete after a failover if it was current", async () => {
    setSentinelViews(...Array.from({ length: 3 }, () => ({ ...OTHER, epoch: 1 })));
    expect(await startNode(NODE)).toBe(REPLICA_ARGS);
    expect(readFileSync(getDataPath("held/current/aof.label"), "utf8")).toContain(" master exited");
  });

  describe("before a full resync", () => {
    const [OWN_ID, OTHER_ID] = ["a".repeat(40), "b".repeat(40)];
    const setMasterId = (id: string) => setInfoReply("redis-slave-1", ["role:master", `master_replid:${id}`]);
    beforeEach(() => {
      setSentinelViews(...Array.from({ length: 3 }, () => ({ ...OTHER, epoch: 1 })));
      writeLastSeen(NODE, { base: 2, replId: OWN_ID });
    });

    it.each([
      ["returns to its master, which was never replaced", OWN_ID, REPLICA_ARGS],
      ["waits if the reported master has another history", OTHER_ID, "already seen epoch 2"],
    ])("after a promotion that the Sentinels have not recorded, %s", async (_, masterId, expected) => {
      writeNodeFile(NODE, "started", "1 replica 127.0.0.1 6380\n");
      setMasterId(masterId);
      expect(await startNode(NODE)).toContain(expected);
    });

    it.each([
      [
        "waits",
        "the master has another history",
        OTHER_ID,
        "waits: it may have writes that the master lacks, and cannot keep",
      ],
      ["starts", "its master is still running", OWN_ID, REPLICA_ARGS],
    ])("%s if it cannot keep its files, and %s", async (_, __, masterId, expected) => {
      setMasterId(masterId);
      writeRedisConf(NODE, OTHER.masterPort);
      writeStub("ln", '#!/bin/sh\ncase $* in */held/*) exit 1 ;; esac\nexec /bin/ln "$@"\n');
      expect(await startNode(NODE)).toContain(expected);
    });

    it.each(["ln", "mkdir"])(
      "waits if it was replaced after a clean stop, and %s fails for its AOF",
      async (tool) => {
        writeNodeFile(NODE, "clean-stop", "");
        writeStub(tool, `#!/bin/sh\ncase $* in */held/*) exit 1 ;; esac\nexec /bin/${tool} "$@"\n`);
        expect(await startNode(NODE)).toContain("waits: it may have writes that the master lacks");
      },
    );

    it("leaves no record that a rewrite before its sync would turn into evidence for outdated files", async () => {
      writeFileSync(getDataPath("vedette-aof-state"), "outdated 2\n");
      const info = ["server_time_usec:7000000", "aof_enabled:1", "aof_rewrite_scheduled:1", "role:slave"];
      writeFileSync(join(stubDataDir, `${MASTER_PORT}.watched`), `${info.join("\r\n")}\r\n`);
      expect(await startNode(NODE)).toBe(REPLICA_ARGS);
      const readLastSeen = () => readFileSync(join(paths.redis(NODE), "last-seen"), "utf8");
      await expect.poll(readLastSeen, { timeout: 20_000 }).toContain(" 2 0 7 ");
      expect(readState()).toBe("outdated 2 unsynced\n");
    });

    it("keeps an RDB file that is its only data, although it does not load it", async () => {
      rmSync(getDataPath("appendonlydir"), { recursive: true });
      writeFileSync(getDataPath("dump.rdb"), "data");
      expect(await startNode(NODE)).toBe(REPLICA_ARGS);
      expect(readdirSync(getDataPath("held/current/rdb"))).toEqual(["dump.rdb"]);
    });
  });

  it.each([
    ["aof_enabled:0", "outdated"],
    ["aof_last_write_status:err", "outdated"],
    ["aof_rewrite_scheduled:1", "outdated"],
    ["master_sync_in_progress:1", "outdated"],
    ["aof_rewrite_in_progress:1", "current"],
  ])("records a running server that reports %s as %s", async (field, state) => {
    const info = ["server_time_usec:7000000", "aof_enabled:1", field, "role:master"];
    writeFileSync(join(stubDataDir, `${MASTER_PORT}.watched`), `${info.join("\r\n")}\r\n`);
    expect(await startNode(NODE)).toBe(FENCED_MASTER_ARGS);
    const readLastSeen = () => readFileSync(join(paths.redis(NODE), "last-seen"), "utf8");
    await expect.poll(readLastSeen, { timeout: 20_000 }).toContain(" 2 0 7 ");
    expect(readState()).toBe(`${state} 2\n`);
  });

  it.each([
    { isForced: false, removedBytes: 10, rewrites: 1 },
    { isForced: true, removedBytes: 10, rewrites: 1 },
    { isForced: false, removedBytes: 0, rewrites: 0 },
  ])(
    "rewrites its AOF only if the server has truncated it: %j",
    async ({ isForced, removedBytes, rewrites }) => {
      const fileBytes = readdirSync(getDataPath("appendonlydir"))
        .filter((name) => !name.endsWith(".manifest"))
        .reduce((sum, name) => sum + statSync(getDataPath(`appendonlydir/${name}`)).size, 0);
      writeFileSync(getDataPath("appendonlydir/appendonly.aof.3.base.rdb"), "not listed in the manifest");
      const size = `aof_current_size:${fileBytes + removedBytes}`;
      const info = ["server_time_usec:7000000", "loading:0", "aof_enabled:1", size, "role:master", ""];
      for (const reply of ["info", "watched"])
        writeFileSync(join(stubDataDir, `${MASTER_PORT}.${reply}`), info.join("\r\n"));
      writeFileSync(join(stubDataDir, "asked"), "");
      if (isForced) writeFileSync(paths.force(NODE), "");
      await startNode(NODE);
      const readAsked = () => readFileSync(join(stubDataDir, "asked"), "utf8");
      const readLastSeen = () => readFileSync(join(paths.redis(NODE), "last-seen"), "utf8");
      await expect.poll(readLastSeen, { timeout: 20_000 }).toContain(" 7 ");
      expect(readLastSeen()).toContain(` ${fileBytes} 7 `);
      await expect.poll(readAsked, { timeout: 20_000 }).toContain("min-replicas-to-write");
      const [whileFenced = ""] = readAsked().split("min-replicas-to-write");
      expect(whileFenced.match(/BGREWRITEAOF/g) ?? []).toHaveLength(rewrites);
    },
  );

  it.each(["ERR unknown command", "Background append only file rewriting scheduled"])(
    "records the truncated AOF of a promoted replica as outdated, and retries, while BGREWRITEAOF replies %s",
    async (reply) => {
      const info = ["loading:0", "aof_enabled:1", "aof_current_size:9999", "role:master", ""];
      writeFileSync(join(stubDataDir, `${MASTER_PORT}.watched`), info.join("\r\n"));
      writeFileSync(join(stubDataDir, "rewrite-reply"), reply);
      writeFileSync(join(stubDataDir, "asked"), "");
      setSentinelViews(OTHER, OTHER, OTHER);
      await startNode(NODE);
      await expect
        .poll(() => readFileSync(join(stubDataDir, "asked"), "utf8"), { timeout: 20_000 })
        .toMatch(/BGREWRITEAOF[^]*BGREWRITEAOF/);
      expect(readState()).toBe("outdated 2\n");
      rmSync(join(stubDataDir, "rewrite-reply"));
      await expect.poll(readState, { timeout: 10_000 }).toBe("current 2\n");
    },
  );

  it("rewrites the truncated AOF of a promoted replica although its clients keep writing", async () => {
    // The server has removed 10 bytes, and appends 100 after each reply to INFO.
    writeStub(
      "redis-cli",
      REDIS_CLI_STUB.replace(
        "  'INFO server '*)",
        () => `  'INFO server '*)
    cd "$FAKE/../data/${NODE}/appendonlydir"
    size=$(($(cat ./*.base.* ./*.incr.aof | wc -c) + 10))
    printf '%s\\r\\n' role:master loading:0 aof_enabled:1 "aof_current_size:$size"
    printf '%100s' '' >>appendonly.aof.1.incr.aof
    ;;
  unused)`,
      ),
    );
    writeFileSync(join(stubDataDir, "asked"), "");
    setSentinelViews(OTHER, OTHER, OTHER);
    await startNode(NODE);
    await expect
      .poll(() => readFileSync(join(stubDataDir, "asked"), "utf8"), { timeout: 20_000 })
      .toContain("BGREWRITEAOF");
  });

  it("waits instead of starting with null bytes in its AOF if the repaired copy is incomplete", async () => {
    const file = getDataPath("appendonlydir/appendonly.aof.1.incr.aof");
    writeFileSync(file, "data\0\0");
    writeStub("head", '#!/bin/sh\n[ $# -lt 3 ] || { printf da; exit; }\nexec /usr/bin/head "$@"\n');
    expect(await startNode(NODE)).toMatch(/^waits: its AOF ends with null bytes/);
    expect(readFileSync(file, "utf8")).toBe("data\0\0");
  });
});

describe("in a pod", () => {
  const EPHEMERAL = { IN_POD: "yes", EPHEMERAL_STORAGE: "yes" };

  /** Makes redis-slave-1 the master after a failover, and all other nodes empty. */
  function loseAllData(): void {
    wipeDataDir("redis-slave-1");
    const view = { ...OTHER, epoch: 3 };
    setSentinelViews(view, view, view);
    for (const { id } of topology.redis.nodes) setInfoReply(id, EMPTY_REPLICA_INFO);
  }

  it("starts an empty master on ephemeral storage once all other nodes are empty too", async () => {
    loseAllData();
    expect(await startNode("redis-slave-1", EPHEMERAL)).toBe(FENCED_MASTER_ARGS);
  });

  it.each([
    ["has data", [...EMPTY_REPLICA_INFO, "db0:keys=1,expires=0"], /redis-slave-2 has 1 keys/],
    ["does not reply", [], /1 of 3 other nodes have not yet confirmed/],
  ])("keeps an empty master on ephemeral storage waiting while another node %s", async (_, info, reason) => {
    loseAllData();
    setInfoReply("redis-slave-2", info);
    expect(await startNode("redis-slave-1", EPHEMERAL)).toMatch(reason);
  });

  it("waits instead of replicating from a master that a scale-down has removed", async () => {
    const removed = { masterPort: 7000, epoch: 1 };
    writeRedisConf("redis-master", removed.masterPort);
    setSentinelViews(removed, removed, removed);
    await startNode("redis-master", { IN_POD: "yes" });
    expect(readWait("redis-master").cause).toBe("master-removed");
  });
});

describe("a master whose host lost power", () => {
  const ON_HOSTS = { SEPARATE_HOSTS: "yes" };
  const setReplica = (id: string, priority: number) =>
    setInfoReply(id, ["loading:0", "role:slave", `slave_priority:${priority}`, "db0:keys=1,expires=0"]);
  const listMarkers = () => {
    const held = join(getNode("redis-master").dataDir, "held/restarts");
    return existsSync(held) ? readdirSync(held).filter((name) => name.startsWith("power-cut")) : [];
  };

  beforeEach(() => {
    writeNodeFile("redis-master", "boot-id", "earlier-boot\n");
    setReplica("redis-slave-1", 100);
    setSentinelViews(SELF, SELF, SELF);
  });

  it("waits for the Sentinels to promote a replica that kept running", async () => {
    expect(await startNode("redis-master", ON_HOSTS)).toMatch(
      /its host lost power.* so redis-slave-1 may have newer writes/,
    );
  });

  it("waits while too few nodes reply to show whether one of them kept running", async () => {
    setReplica("redis-slave-1", 0);
    expect(await startNode("redis-master", ON_HOSTS)).toMatch(/only 1 of 3 other nodes are up/);
  });

  it("starts as master and records the power cut if the replicas restarted too", async () => {
    for (const id of ["redis-slave-1", "redis-slave-2"]) setReplica(id, 0);
    expect(await startNode("redis-master", ON_HOSTS)).toBe(FENCED_MASTER_ARGS);
    expect(listMarkers()).toEqual(["power-cut.-.earlier-boot"]);
    expect(readFileSync(join(paths.redis("redis-master"), "boot-id"), "utf8")).not.toContain("earlier-boot");
  });

  it.each([
    ["records the power cut", -10, ["power-cut.-.earlier-boot"]],
    ["takes a save after the last write for an orderly shutdown", 10, []],
  ])("on a single host, %s", async (_, savedAfterSeconds, markers) => {
    for (const id of ["redis-slave-1", "redis-slave-2"]) setReplica(id, 0);
    const { dataDir } = getNode("redis-master");
    const savedAt = Date.now() / 1000 + savedAfterSeconds;
    writeFileSync(
      join(dataDir, "appendonlydir/appendonly.aof.manifest"),
      "file appendonly.aof.1.incr.aof seq 1 type i\n",
    );
    writeFileSync(join(dataDir, "appendonlydir/appendonly.aof.1.incr.aof"), "data");
    writeFileSync(join(dataDir, "dump.rdb"), "");
    utimesSync(join(dataDir, "dump.rdb"), savedAt, savedAt);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
    expect(listMarkers()).toEqual(markers);
  });

  it.each(["", "yes"])("records the power cut when it rejoins as a replica (IN_POD=%s)", async (IN_POD) => {
    setSentinelViews(...Array.from({ length: 3 }, () => ({ ...OTHER, epoch: 1 })));
    expect(await startNode("redis-master", { ...ON_HOSTS, IN_POD })).toBe(REPLICA_ARGS);
    expect(listMarkers()).toEqual([]);
    const label = join(getNode("redis-master").dataDir, "held/current/aof.label");
    expect(readFileSync(label, "utf8")).toContain(" master power-cut");
  });

  it.each([
    ["it stopped cleanly", "clean-stop", ""],
    ["it syncs every write", "redis.conf.rendered", "appendonly yes\nappendfsync always\n"],
  ])("starts as master and records no power cut if %s", async (_, file, text) => {
    writeNodeFile("redis-master", file, text);
    expect(await startNode("redis-master", ON_HOSTS)).toContain(FENCED_MASTER_ARGS);
    expect(listMarkers()).toEqual([]);
  });
});

describe("a restart from the RDB file", () => {
  const NODE = "redis-slave-1";
  const [REPL_ID, OTHER_ID] = ["a1".repeat(20), "b2".repeat(20)];
  const BASE = "file appendonly.aof.2.base.rdb seq 2 type b\n";
  const RDB_ARGS = `${REPLICA_ARGS} --appendonly no`;
  const getMarkerPath = () => join(paths.redis(NODE), "rdb-start");
  const writeDataFile = (name: string, text: string, modifiedAt = 1000) => {
    const path = join(getNode(NODE).dataDir, name);
    writeFileSync(path, text, "latin1");
    utimesSync(path, modifiedAt, modifiedAt);
  };
  const writeRdb = (format: string, id: string) =>
    writeDataFile("dump.rdb", `${format}\xfa\x05ctime\xc2\0\n\xff\0\xfa\x07repl-id(${id}\xfa`, 2000);
  const writeManifest = (text: string) => writeDataFile("appendonlydir/appendonly.aof.manifest", text, 3000);
  const setMasterIds = (id: string, id2: string) =>
    setInfoReply("redis-master", [`master_replid:${id}`, `master_replid2:${id2}`]);
  const disableAofInConf = () =>
    writeNodeFile(NODE, "redis.conf", readRedisConf(NODE).replace("appendonly yes", "appendonly no"));
  const setOwnInfo = (link: string, rewriting: number) =>
    setInfoReply(NODE, [
      "loading:0",
      "aof_enabled:1",
      `aof_rewrite_in_progress:${rewriting}`,
      "aof_rewrite_scheduled:0",
      "role:slave",
      `master_link_status:${link}`,
    ]);
  const countOwnPolls = () =>
    readFileSync(join(stubDataDir, "looked"), "utf8").split(String(getNode(NODE).port)).length - 1;
  const waitForOwnPolls = (count: number) => {
    const target = countOwnPolls() + count;
    return expect.poll(countOwnPolls, { timeout: 10_000 }).toBeGreaterThanOrEqual(target);
  };

  beforeEach(() => {
    writeDataFile("appendonlydir/appendonly.aof.2.base.rdb", "REDIS0010");
    writeDataFile("appendonlydir/appendonly.aof.1.incr.aof", "data");
    writeManifest(BASE);
    writeRdb("REDIS0010", REPL_ID);
    writeNodeFile(NODE, "clean-stop", "");
    setMasterIds(REPL_ID, "0".repeat(40));
    setSentinelViews(SELF, SELF, SELF);
  });

  it("loads an RDB file that has the master's previous replication ID", async () => {
    setMasterIds(OTHER_ID, REPL_ID);
    expect(await startNode(NODE)).toBe(RDB_ARGS);
    expect(existsSync(getMarkerPath())).toBe(true);
    expect(readFileSync(join(getNode(NODE).dataDir, "vedette-aof-state"), "utf8")).toBe("outdated 2\n");
  });

  it.each<[string, () => void]>([
    ["the node did not stop cleanly", () => rmSync(join(paths.redis(NODE), "clean-stop"))],
    ["the node last ran as master", () => writeRedisConf(NODE, null)],
    ["the AOF is newer", () => writeDataFile("appendonlydir/appendonly.aof.1.incr.aof", "data", 2001)],
    ["the AOF is missing", () => rmSync(join(getNode(NODE).dataDir, "appendonlydir"), { recursive: true })],
    ["the RDB file is missing", () => rmSync(join(getNode(NODE).dataDir, "dump.rdb"))],
    ["the RDB file has another replication ID", () => writeRdb("REDIS0010", OTHER_ID)],
    ["the RDB file has another format than the AOF", () => writeRdb("REDIS0012", REPL_ID)],
    ["the master does not reply", () => setInfoReply("redis-master", [])],
    ["an operator has disabled the AOF in the configuration", disableAofInConf],
  ])("starts as configured if %s", async (_, prepare) => {
    prepare();
    expect(await startNode(NODE)).toBe(REPLICA_ARGS);
    expect(existsSync(getMarkerPath())).toBe(false);
  });

  it("enables the AOF after the sync and before the priority, and removes the marker after the rewrite", async () => {
    setOwnInfo("down", 1);
    expect(await startNode(NODE)).toBe(RDB_ARGS);
    disableAofInConf();
    await waitForOwnPolls(2);
    expect(readSentCommands()).toBe("");
    setOwnInfo("up", 1);
    await expect
      .poll(readSentCommands, { timeout: 10_000 })
      .toMatch(/CONFIG SET appendonly yes\n.*CONFIG REWRITE\n[^]*replica-priority 100/);
    await waitForOwnPolls(1);
    expect(existsSync(getMarkerPath())).toBe(true);
    setOwnInfo("up", 0);
    await expect.poll(() => existsSync(getMarkerPath()), { timeout: 10_000 }).toBe(false);
  });

  it("keeps trying to enable the AOF on a node that was promoted before its sync", async () => {
    writeFileSync(join(stubDataDir, "refuse-config"), "");
    setInfoReply(NODE, ["loading:0", "role:master"]);
    expect(await startNode(NODE)).toBe(RDB_ARGS);
    await expect.poll(readSentCommands, { timeout: 10_000 }).toMatch(/appendonly yes[^]*appendonly yes/);
  });

  describe("that was interrupted", () => {
    beforeEach(() => {
      rmSync(join(paths.redis(NODE), "clean-stop"));
      writeFileSync(getMarkerPath(), "dump.rdb\n");
      writeDataFile("vedette-aof-state", "outdated 2\n");
    });

    it("loads the RDB file again, because it is newer than the outdated AOF", async () => {
      expect(await startNode(NODE)).toBe(RDB_ARGS);
    });

    it("loads an AOF that has been rewritten since, even if no sync was observed", async () => {
      writeManifest(`${BASE}file appendonly.aof.2.incr.aof seq 2 type i\n`);
      writeDataFile("vedette-aof-state", "outdated 1 unsynced\n");
      expect(await startNode(NODE)).toBe(REPLICA_ARGS);
    });

    it("loads the RDB file although a newer base file exists outside the manifest", async () => {
      writeDataFile("appendonlydir/appendonly.aof.3.base.rdb", "REDIS0010", 4000);
      expect(await startNode(NODE)).toBe(RDB_ARGS);
    });

    it("starts from the AOF if the RDB file failed to load, although CONFIG REWRITE has disabled the AOF", async () => {
      writeFileSync(paths.starting(NODE), "");
      disableAofInConf();
      expect(await startNode(NODE)).toBe(REPLICA_ARGS);
      expect(readRedisConf(NODE).match(/^appendonly .*/gm)).toEqual(["appendonly yes"]);
    });

    it("does not start as master while the Sentinels disagree and no other node is up", async () => {
      writeRedisConf(NODE, null);
      setSentinelViews({ ...OTHER, epoch: 1 }, SELF, SELF);
      expect(await startNode(NODE)).toMatch(/only 0 of 3 other nodes are up/);
    });
  });
});

describe("--force-master", () => {
  it("starts as master without any Sentinel, lifts its fence and removes the force marker", async () => {
    writeFileSync(paths.force("redis-slave-1"), "");
    setSentinelViews();
    writeNodeFile("redis-slave-1", "started", "3 replica 127.0.0.1 6379\n");
    expect(await startNode("redis-slave-1")).toBe(FENCED_MASTER_ARGS);
    writeFileSync(join(stubDataDir, "asked"), "");
    writeFileSync(join(stubDataDir, "6380.info"), "loading:0\r\nrole:master\r\n");
    await expect
      .poll(() => readFileSync(join(stubDataDir, "asked"), "utf8"), { timeout: 20_000 })
      .toContain("min-replicas-to-write 0");
    expect(readRedisConf("redis-slave-1")).not.toContain("replicaof");
    expect(existsSync(paths.force("redis-slave-1"))).toBe(false);
  });

  it("restarts as a replica after the Sentinels have demoted the forced master", async () => {
    writeFileSync(paths.force("redis-slave-1"), "");
    const view = { masterPort: MASTER_PORT, epoch: 3 };
    setSentinelViews(view, view, view);
    await startNode("redis-slave-1");
    writeRedisConf("redis-slave-1", MASTER_PORT); // CONFIG REWRITE after Sentinel's REPLICAOF
    await killChildren();
    rmSync(join(stubDataDir, "started"));
    expect(await startNode("redis-slave-1")).toBe(REPLICA_ARGS);
  });
});

describe("state files after a power failure", () => {
  it.each(["", "\0\0\0\0", "3 mas", "x master \n"])(
    "does not start as master with the start record %j",
    async (record) => {
      setSentinelViews(SELF, SELF, SELF);
      writeNodeFile("redis-master", "started", record);
      expect(await startNode("redis-master")).toMatch(/^waits: its start record .* is empty or corrupt/);
    },
  );

  it("starts with an empty start record only as a replica of its previous master", async () => {
    setSentinelViews(SELF, SELF, SELF);
    writeRedisConf("redis-slave-1", null); // The node was promoted, and the Sentinels have lost that state.
    for (const id of ["redis-slave-1", "redis-slave-2"]) writeNodeFile(id, "started", "");
    expect(await startNode("redis-slave-1")).toMatch(/^waits: its start record/);
    expect(await startNode("redis-slave-2")).toBe(REPLICA_ARGS);
  });

  it("writes a valid start record when it is forced to start with an empty one", async () => {
    writeNodeFile("redis-master", "started", "");
    writeFileSync(paths.force("redis-master"), "");
    await startNode("redis-master");
    expect(readFileSync(join(paths.redis("redis-master"), "started"), "utf8")).toBe("0 forced \n");
  });

  it.each(["redis.conf", "redis.conf.rendered"])("exits if %s is empty", async (file) => {
    setSentinelViews(SELF, SELF, SELF);
    writeNodeFile("redis-master", file, "");
    const child = spawnScript("redis-master");
    await waitFor(
      "the script to exit, wait or start the server",
      async () => child.exitCode ?? getLastStartArgs() ?? readWaitReason("redis-master"),
      { timeoutMs: 10_000 },
    );
    expect([child.exitCode, listServerStarts()]).toEqual([1, []]);
  });

  it("syncs each record before its rename, and the directories before the server starts", async () => {
    // The stub records only paths that exist, so a temporary file that was already renamed is missing from
    // the list.
    writeStub("sync", '#!/bin/sh\nfor path; do [ ! -e "$path" ] || echo "$path" >>"$FAKE/synced"; done\n');
    writeFileSync(join(stubDataDir, "synced"), "");
    setSentinelViews(SELF, SELF, SELF);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
    const [nodeDir, { dataDir }] = [paths.redis("redis-master"), getNode("redis-master")];
    const records = [
      `${nodeDir}/redis.conf`,
      `${nodeDir}/started`,
      `${nodeDir}/sentinels`,
      `${dataDir}/vedette-data-id`,
    ];
    expect(readFileSync(join(stubDataDir, "synced"), "utf8").split("\n")).toEqual(
      expect.arrayContaining([
        ...records.map((file) => `${file}.tmp.${children[0]?.pid}`),
        nodeDir,
        dataDir,
        paths.run,
      ]),
    );
  });

  it("keeps its configuration and waits if a full disk truncates the copy", async () => {
    // The file size limit is in blocks of 512 or 1,024 bytes: the small records fit, and the configuration does not.
    writeStub("sh", '#!/bin/sh\ntrap "" XFSZ\nulimit -f 2\nexec /bin/sh "$@"\n');
    const fullConfig = `${"# padding\n".repeat(500)}appendonly yes\nrequirepass secret\n`;
    for (const file of ["redis.conf", "redis.conf.rendered"]) writeNodeFile("redis-master", file, fullConfig);
    setSentinelViews(SELF, SELF, SELF);
    expect(await startNode("redis-master")).toMatch(/^waits: cannot write the start records/);
    expect(readRedisConf("redis-master")).toBe(fullConfig);
  });

  it.each([
    ["from the beginning", "true", true],
    ["once the clean-stop file is deleted", '[ ! -e "$1/clean-stop" ]', false],
  ])("does not start if a directory cannot be synced %s", async (_, condition, isMarkerKept) => {
    writeStub("sync", `#!/bin/sh\nif [ -d "$1" ] && ${condition}; then exit 1; fi\n`);
    writeNodeFile("redis-master", "clean-stop", "");
    setSentinelViews(SELF, SELF, SELF);
    expect(await startNode("redis-master")).toMatch(/^waits: cannot write the start records/);
    expect(existsSync(join(paths.redis("redis-master"), "clean-stop"))).toBe(isMarkerKept);
  });

  it("starts on a file system that does not support syncing a directory", async () => {
    writeStub("sync", '#!/bin/sh\nif [ -d "$1" ]; then echo "sync: $1: Invalid argument" >&2; exit 1; fi\n');
    setSentinelViews(SELF, SELF, SELF);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
  });

  it("waits if the records cannot be synced", async () => {
    writeStub("sync", "#!/bin/sh\nexit 1\n");
    setSentinelViews(SELF, SELF, SELF);
    expect(await startNode("redis-master")).toMatch(/^waits: cannot write the start records/);
  });
});

describe("in a container", () => {
  const waitForOutcome = (id: string) =>
    waitFor(`${id} to start or wait`, async () => getLastStartArgs() ?? readWaitReason(id), {
      timeoutMs: 10_000,
      intervalMs: 10,
    });
  const getTemplatePath = () => join(dir, "template.conf");

  it("gives the supervisor time to place a restart hold before it restarts as master", async () => {
    // The stub writes the restart hold exactly during the script's grace period.
    const holdRecord = `${Math.floor(Date.now() / 1000) + 60} a failover was requested`;
    writeStub(
      "sleep",
      `#!/bin/sh\n[ "$1" != 0.55 ] || { echo '${holdRecord}' >"$HELD"; exit 0; }\nexec /bin/sleep "$@"\n`,
    );
    setSentinelViews(SELF, SELF, SELF);
    spawnScript("redis-master", { RESTART_GRACE: "0.55", HELD: paths.hold("redis-master") });
    expect(await waitForOutcome("redis-master")).toMatch(
      /a restart hold prevents it from starting as master/,
    );
    rmSync(paths.hold("redis-master"));
    expect(
      await waitFor("the server to start", async () => getLastStartArgs(), {
        timeoutMs: 5_000,
        describeState: () => readWaitReason("redis-master"),
      }),
    ).toBe(FENCED_MASTER_ARGS);
  });

  it("stays fenced during a restart hold that was placed after the start", async () => {
    setSentinelViews(SELF, SELF, SELF);
    writeFileSync(paths.hold("redis-master"), "0 none\n");
    await startNode("redis-master");
    writeFileSync(
      paths.hold("redis-master"),
      `${Math.floor(Date.now() / 1000) + 60} a failover was requested\n`,
    );
    // The confirmation period begins only once the server replies.
    setInfoReply("redis-master", ["loading:0", "role:master"]);
    await systemClock.sleep(2_000); // allow-sleep: verifies that no command is sent in this window
    expect(readSentCommands()).toBe("");
    rmSync(paths.hold("redis-master"));
    await waitFor(
      "the script to lift the fence",
      async () => readSentCommands().includes("min-replicas-to-write"),
      { timeoutMs: 8_000, describeState: readSentCommands },
    );
  });

  it("creates its configuration from the template at first start, with the password and mode 0600", async () => {
    writeFileSync(getTemplatePath(), "port 6380\nreplicaof 127.0.0.1 6379\n");
    const secret = join(dir, "secret");
    writeFileSync(secret, "pass");
    rmSync(join(paths.redis("redis-slave-1"), "redis.conf"));
    setSentinelViews(SELF, SELF, SELF);
    spawnScript("redis-slave-1", {
      TEMPLATE: getTemplatePath(),
      SECRET_FILE: secret,
      ...trustSentinelListeners(),
    });
    expect(await waitForOutcome("redis-slave-1")).toBe(REPLICA_ARGS);
    expect(readRedisConf("redis-slave-1")).toBe(
      "port 6380\nrequirepass pass\nmasterauth pass\nreplicaof 127.0.0.1 6379\n",
    );
    const file = join(paths.redis("redis-slave-1"), "redis.conf");
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(readFileSync(`${file}.rendered`, "utf8")).toContain("masterauth pass\n");
  });

  it("keeps an existing configuration instead of using the template", async () => {
    writeFileSync(getTemplatePath(), "port 7\n");
    setSentinelViews(SELF, SELF, SELF);
    spawnScript("redis-slave-1", { TEMPLATE: getTemplatePath() });
    expect(await waitForOutcome("redis-slave-1")).toBe(REPLICA_ARGS);
    expect(readRedisConf("redis-slave-1")).toContain("appendonly yes\n");
  });

  it("exits and reports the path when the template is unreadable", async () => {
    rmSync(join(paths.redis("redis-slave-1"), "redis.conf"));
    const child = spawnScript("redis-slave-1", { TEMPLATE: join(dir, "nowhere.conf") });
    const output = child.stdout?.setEncoding("utf8").toArray();
    await once(child, "exit");
    expect(child.exitCode).toBe(1);
    expect(String(await output)).toMatch(
      /cannot read .*nowhere\.conf: user \d+ needs read access to the file/,
    );
  });
});

describe("after the server has started", () => {
  it("lifts the fence only after the Sentinels have reported a healthy master for over a second", async () => {
    const down = { ...SELF, flags: "master,s_down" };
    setSentinelViews(SELF, down, down);
    setInfoReply("redis-master", ["loading:0", "role:master"]);
    // Poll in quick succession to show that the elapsed time counts, not the number of polls.
    writeStub("sleep", '#!/bin/sh\n[ "$1" != 0.6 ] || set -- 0.02\nexec /bin/sleep "$@"\n');
    await startNode("redis-master");
    await systemClock.sleep(1_500); // allow-sleep: verifies that no command is sent in this window
    expect(readSentCommands()).toBe("");
    setSentinelViews(SELF, down, SELF); // A single Sentinel that cannot reach the master cannot start a failover.
    const stableSince = performance.now();
    await waitFor(
      "the script to lift the fence",
      async () => readSentCommands().includes("min-replicas-to-write"),
      { timeoutMs: 8_000, describeState: readSentCommands },
    );
    expect(performance.now() - stableSince).toBeGreaterThan(1_150);
    expect(readSentCommands()).toBe(
      "127.0.0.1 6379 CONFIG SET min-replicas-max-lag 10\n127.0.0.1 6379 CONFIG SET min-replicas-to-write 0\n",
    );
  });

  it.each([
    ["master", SELF, ["role:master"]],
    ["replica", OTHER, ["role:slave", "master_link_status:up"]],
  ])("tries again if a %s rejects the commands that lift its fence", async (_, view, info) => {
    writeFileSync(join(stubDataDir, "refuse-config"), "");
    setSentinelViews(view, view, view);
    setInfoReply("redis-master", ["loading:0", ...info]);
    await startNode("redis-master");
    await expect.poll(readSentCommands, { timeout: 10_000 }).toMatch(/to-write 0[^]*to-write 0/);
  });

  it("stays fenced longer while a Sentinel is unreachable, because it may be running a failover", async () => {
    setSentinelViews(SELF, SELF, SELF);
    await startNode("redis-master");
    const [, , last] = topology.sentinel.nodes;
    writeFileSync(join(stubDataDir, `silent-${last?.port}`), "");
    const startedAt = performance.now();
    // The confirmation period begins only once the server replies.
    setInfoReply("redis-master", ["loading:0", "role:master"]);
    await waitFor(
      "the script to lift the fence",
      async () => readSentCommands().includes("min-replicas-to-write"),
      { timeoutMs: 20_000, describeState: readSentCommands },
    );
    expect(performance.now() - startedAt).toBeGreaterThan(4_500);
  });

  it("demotes a fenced master when the Sentinels report a new master", async () => {
    setSentinelViews(SELF, SELF, SELF);
    await startNode("redis-master");
    const view = { ...OTHER, epoch: 1 };
    setSentinelViews(view, view, null);
    setInfoReply("redis-master", ["loading:0", "role:master"]);
    await waitFor(
      "the script to send CONFIG REWRITE",
      async () => readSentCommands().includes("CONFIG REWRITE"),
      { timeoutMs: 8_000, describeState: readSentCommands },
    );
    expect(readSentCommands()).toMatch(
      /^127.0.0.1 6379 REPLICAOF 127.0.0.1 6380\n127.0.0.1 6379 CONFIG SET replica-priority 0\n/,
    );
    expect(readSentCommands()).not.toContain("min-replicas");
  });

  it("restores a replica's priority only after its sync has completed", async () => {
    setSentinelViews(SELF, SELF, SELF);
    const synced = ["# Persistence", "loading:0", "async_loading:0", "# Replication", "role:slave"];
    synced.push("master_link_status:up", "master_sync_in_progress:0");
    const unsyncedReplies = [
      synced.with(1, "loading:1"),
      synced.with(5, "master_link_status:down"),
      synced.with(6, "master_sync_in_progress:1"),
    ];
    setInfoReply("redis-slave-1", unsyncedReplies[0] ?? []);
    await startNode("redis-slave-1");
    for (const reply of unsyncedReplies) {
      setInfoReply("redis-slave-1", reply);
      await systemClock.sleep(700); // allow-sleep: verifies that no command is sent in this window
      expect(readSentCommands(), reply.join()).toBe("");
    }
    setInfoReply("redis-slave-1", synced);
    await waitFor(
      "the script to set replica-priority",
      async () => readSentCommands().includes("replica-priority"),
      { timeoutMs: 8_000, describeState: readSentCommands },
    );
    expect(readSentCommands()).toContain("127.0.0.1 6380 CONFIG SET replica-priority 100\n");
  });

  it("leaves no child process for the server to reap", async () => {
    setSentinelViews(SELF, SELF, SELF);
    await startNode("redis-master");
    expect(listChildPids(children[0]?.pid ?? 0)).toEqual([]);
  });
});

describe("PID file locking", () => {
  beforeEach(() => setSentinelViews(SELF, SELF, SELF));

  it.each<[string, () => string]>([
    ["a dead process", () => `${spawnSync("true").pid} 1 ${getBootId()}`],
    ["a process whose PID was reused", () => `${process.pid} 1 ${getBootId()}`],
    ["a previous boot", () => `${process.pid} ${getProcessIdentity(process.pid)?.start} 0-0-0`],
    ["a start on a full disk", () => ""],
  ])("starts despite a stale PID file from %s", async (_, content) => {
    writeFileSync(paths.pid("redis-master"), `${content()}\n`);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
    const [pid, started] = readFileSync(paths.pid("redis-master"), "utf8").split(" ");
    expect(Number(pid)).toBe(children[0]?.pid);
    expect(started).toBe(getProcessIdentity(Number(pid))?.start);
  });

  it.runIf(process.platform === "linux")("treats a zombie process as dead", async () => {
    const parent = spawn("sh", ["-c", "sleep 0 & exec sleep 60"], { detached: true });
    children.push(parent);
    const zombie = await waitFor(
      "a zombie process",
      async () => listChildPids(parent.pid ?? 0).find((pid) => readProcStat(pid)[0] === "Z"),
      { timeoutMs: 5_000 },
    );
    writeFileSync(paths.pid("redis-master"), `${zombie} ${readProcStat(zombie)[19]} ${getBootId()}\n`);
    expect(await startNode("redis-master")).toBe(FENCED_MASTER_ARGS);
  });

  it("exits without starting a server when the node is already running", async () => {
    const pidRecord = `${process.pid} ${getProcessIdentity(process.pid)?.start} ${getBootId()}\n`;
    writeFileSync(paths.pid("redis-master"), pidRecord);
    const [code] = await once(spawnScript("redis-master"), "exit");
    expect(code).toBe(0);
    expect(listServerStarts()).toEqual([]);
    expect(readFileSync(paths.pid("redis-master"), "utf8")).toBe(pidRecord);
  });

  it.each([
    ["while removing a stale PID file", "rm", '"-f "*.pid'],
    ["between detecting and removing a stale PID file", "ln", "*.clear"],
  ])(
    "starts exactly one server from concurrent scripts when one is delayed %s",
    async (_, tool, slowArgsPattern) => {
      const real = `exec /bin/${tool} "$@"`;
      writeStub(
        tool,
        `#!/bin/sh\ncase $* in ${slowArgsPattern}) [ -z "$SLOW" ] || sleep 0.5 ;; esac\n${real}\n`,
      );
      writeFileSync(paths.pid("redis-master"), `${process.pid} 1 ${getBootId()}\n`);
      const slow = spawnScript("redis-master", { SLOW: "yes" });
      // Long enough for the slow script to detect the stale PID file, but too short for it to remove the file.
      await systemClock.sleep(250); // allow-sleep: the script gives no signal of its progress
      const others = [spawnScript("redis-master"), spawnScript("redis-master"), spawnScript("redis-master")];
      const all = [slow, ...others];
      const countExited = () => all.filter((each) => each.exitCode !== null).length;
      await waitFor(
        "three processes to exit and the server to start",
        async () => countExited() === 3 && listServerStarts().length > 0,
        { timeoutMs: 8_000, describeState: () => ({ exited: countExited(), starts: listServerStarts() }) },
      );
      expect(countExited()).toBe(3);
      expect(listServerStarts()).toHaveLength(1);
      const winner = all.find((each) => each.exitCode === null)?.pid;
      expect(readFileSync(paths.pid("redis-master"), "utf8")).toMatch(new RegExp(`^${winner} `));
    },
  );

  it("fails immediately when it cannot write its PID file", async () => {
    rmSync(paths.run, { recursive: true });
    const [code] = await once(spawnScript("redis-master"), "exit");
    expect(code).toBe(1);
  });
});

async function killChildren(): Promise<void> {
  for (const child of children) {
    process.kill(-(child.pid ?? NaN), "SIGKILL");
    if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
  }
  children = [];
}

function listChildPids(parent: number): number[] {
  const table = spawnSync("ps", ["-A", "-o", "ppid=,pid="], { encoding: "utf8" }).stdout.trim().split("\n");
  return table
    .map((row) => row.trim().split(/\s+/).map(Number))
    .flatMap(([ppid, pid]) => (ppid === parent && pid ? [pid] : []));
}

/** Returns the fields of `/proc/PID/stat` that follow the command name. */
function readProcStat(pid: number): string[] {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

describe("starting a Sentinel", () => {
  const MONITOR = "sentinel monitor mymaster 127.0.0.1 6379 2\n";
  const formatDownAfter = (ms: number) => `sentinel down-after-milliseconds mymaster ${ms}\n`;

  it.each([
    ["too short for the default ping period", formatDownAfter(1000), 1500],
    ["already at the minimum", formatDownAfter(1500), 1500],
    ["raised by a failover pause", formatDownAfter(1_800_000), 1_800_000],
    ["not set", "", 1500],
  ])("starts with a safe down-after when the configured value is %s", async (_, before, after) => {
    topology.sentinel.startDownAfterMs = 1500;
    const conf = await startSentinel(MONITOR + before, MONITOR + formatDownAfter(1500));
    expect(conf.match(/^sentinel down-after.*\n/gm)).toEqual([formatDownAfter(after)]);
    const [sentinel] = topology.sentinel.nodes;
    expect(statSync(join(paths.sentinel(sentinel.id), "sentinel.conf")).mode & 0o777).toBe(0o600);
  });

  it.each([
    ["names no master", "port 1\n", /does not name the master of mymaster; run vedette up/],
    ["cannot be replaced", MONITOR, /cannot read or write .*sentinel.conf: No space left on device/],
  ])("exits without starting when its configuration %s", (_, conf, message) => {
    const [sentinel] = topology.sentinel.nodes;
    const nodeDir = paths.sentinel(sentinel.id);
    mkdirSync(nodeDir, { recursive: true });
    writeFileSync(join(nodeDir, "sentinel.conf"), conf);
    writeFileSync(join(nodeDir, "sentinel.conf.rendered"), MONITOR);
    writeStub("mv", '#!/bin/sh\necho "mv: cannot move: No space left on device" >&2\nexit 1\n');
    const binaries = { server: join(dir, "bin", "redis-server"), cli: join(dir, "bin", "redis-cli") };
    writeFileSync(join(nodeDir, "start.env"), renderStubStartEnv(topology, sentinel, paths, binaries));
    const result = spawnSync("sh", [SCRIPT, nodeDir], {
      encoding: "utf8",
      env: { PATH: `${join(dir, "bin")}:${process.env["PATH"]}`, FAKE: stubDataDir },
    });
    expect(result.status).toBe(1);
    expect(result.stdout).toMatch(message);
    expect(readFileSync(join(nodeDir, "sentinel.conf"), "utf8")).toBe(conf);
    expect(listServerStarts()).toEqual([]);
  });

  it.each([
    ["Permission denied", "permission denied"],
    ["No space left on device", "full disk"],
  ])("logs the cause when writing its configuration fails with %j", (error, cause) => {
    const [sentinel] = topology.sentinel.nodes;
    const nodeDir = paths.sentinel(sentinel.id);
    mkdirSync(nodeDir, { recursive: true });
    const binaries = { server: join(dir, "bin", "redis-server"), cli: join(dir, "bin", "redis-cli") };
    writeFileSync(join(nodeDir, "start.env"), renderStubStartEnv(topology, sentinel, paths, binaries));
    writeFileSync(join(dir, "template"), MONITOR);
    writeStub("mv", `#!/bin/sh\necho "mv: cannot move: ${error}" >&2\nexit 1\n`);
    const result = spawnSync("sh", [SCRIPT, nodeDir], {
      encoding: "utf8",
      env: { PATH: `${join(dir, "bin")}:${process.env["PATH"]}`, TEMPLATE: join(dir, "template") },
    });
    const log = [parseLogLine(sentinel.id, result.stdout.trim(), null)];
    expect([result.status, findExitError(log)?.cause]).toEqual([1, cause]);
  });
});
