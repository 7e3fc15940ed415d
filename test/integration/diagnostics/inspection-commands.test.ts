import { execFileSync } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { afterAll, afterEach, beforeEach, describe, expect, it } from "vitest";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import { runVedetteSync, runVedetteInProcess, spawnVedette } from "../../support/cli.ts";
import { LiveCluster, THREE_REPLICAS_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const PASSWORD = "correct-horse-battery-staple";
let cluster: LiveCluster;
/**
 * Runs the CLI as a child process, as a user does. Commands that neither spawn programs nor use the terminal
 * can run in-process with `runInline`.
 */
const runInSubprocess = (...args: string[]) => runVedetteSync(cluster.dir, ...args);
const runInline = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

async function listProcesses() {
  const { nodes, sentinels } = JSON.parse((await runInline("status", "--json")).out) as StatusJson;
  return [...nodes, ...sentinels];
}

/** The fields of the commands' JSON output that these tests read. */
interface CommandJson {
  nodes: { node: string; role: string | null; info: Record<string, Record<string, string>> }[];
  config: unknown[];
  time: string | null;
  node: string;
  message: string;
  slowlogLogSlowerThanMicroseconds: number;
  latencyMonitorThresholdMilliseconds: number;
  milliseconds: number;
  restarted: boolean;
}
const parseJson = (text: string): CommandJson => JSON.parse(text) as CommandJson;

/**
 * All tests share one password-protected cluster, because every command must work with authentication
 * enabled.
 */
const secretsDir = mkdtempSync(join(tmpdir(), "vedette-secret-"));
const getSharedCluster = useSharedCluster(() => {
  const file = join(secretsDir, "secret");
  writeFileSync(file, `${PASSWORD}\n`, { mode: 0o600 });
  return LiveCluster.createAndStart(
    `${THREE_REPLICAS_YAML}security: { auth: password, passwordFile: ${file} }\n`,
    {
      supervisor: true,
    },
  );
});
beforeEach(() => {
  cluster = getSharedCluster();
});
afterAll(() => rmSync(secretsDir, { recursive: true, force: true }));

/** Runs a long-running CLI command and collects its output lines as they arrive. */
class StreamingCommand {
  readonly lines: string[] = [];
  private readonly child;
  private stderr = "";
  private exited = false;

  constructor(...args: string[]) {
    this.child = spawnVedette(cluster.dir, ...args);
    this.child.once("exit", () => (this.exited = true));
    this.child.stderr?.on("data", (chunk: Buffer) => (this.stderr += chunk.toString()));
    if (this.child.stdout)
      createInterface({ input: this.child.stdout }).on("line", (line) => this.lines.push(line));
    runningCommands.push(this);
  }

  async waitForLine(pattern: string | RegExp, timeoutMs = 10_000): Promise<string> {
    return waitFor(
      `a line with ${pattern}`,
      async () =>
        this.lines.find((line) =>
          typeof pattern === "string" ? line.includes(pattern) : pattern.test(line),
        ),
      { timeoutMs, describeState: () => `${this.lines.join("\n")}\n${this.stderr}` },
    );
  }

  countLines(text: string): number {
    return this.lines.filter((line) => line.includes(text)).length;
  }

  /** Sends SIGINT, as Ctrl-C does, and returns the exit code. */
  async interrupt(): Promise<number | null> {
    if (this.exited) return this.child.exitCode;
    const exit = once(this.child, "exit");
    this.child.kill("SIGINT");
    await exit;
    return this.child.exitCode;
  }
}

const runningCommands: StreamingCommand[] = [];
afterEach(async () => {
  for (const command of runningCommands.splice(0)) await command.interrupt();
});

describe("status", () => {
  it("runs with --watch until stdout is closed", async () => {
    const command = spawnVedette(cluster.dir, "status", "--watch", "0.1");
    const exited = once(command, "exit");
    await once(command.stdout as Readable, "data");
    command.stdout?.destroy();
    expect(await exited).toEqual([0, null]);
  });
});

describe("info", () => {
  it("lists every node with its current role, including Sentinels", async () => {
    const { nodes } = parseJson((await runInline("info", "--section", "replication", "--json")).out);
    expect(nodes.map(({ node, role }) => [node, role])).toEqual([
      ["redis-master", "master"],
      ["redis-slave-1", "replica"],
      ["redis-slave-2", "replica"],
      ["redis-slave-3", "replica"],
      ["redis-sentinel-1", "sentinel"],
      ["redis-sentinel-2", "sentinel"],
      ["redis-sentinel-3", "sentinel"],
    ]);
    expect(nodes[0]?.info["replication"]?.["connected_slaves"]).toBe("3");
  });

  it("prints one section of one node, and distinguishes an empty section from an unknown one", async () => {
    const one = await runInline("info", "redis-sentinel-2", "--section", "sentinel");
    expect(one.out).toMatch(
      /^=== redis-sentinel-2 {2}currently sentinel.*\n# sentinel\nsentinel_masters:1\n/,
    );
    expect(await runInline("info", "redis-master", "--section", "keyspace")).toMatchObject({ code: 0 });
    expect(await runInline("info", "redis-master", "--section", "nonsense")).toMatchObject({ code: 1 });
  });
});

describe("status", () => {
  it("lists the PID and uptime of every node and Sentinel", async () => {
    const processes = await listProcesses();
    expect(processes).toHaveLength(7);
    for (const { node, pid, shouldRun, uptimeSeconds } of processes) {
      expect({ node, shouldRun }).toEqual({ node, shouldRun: true });
      expect(readFileSync(`/proc/${pid}/cmdline`, "utf8")).toMatch(/redis-server/);
      expect(uptimeSeconds).toBeLessThan(600);
    }
  });
});

describe("logs", () => {
  it("merges the logs of all nodes and the supervisor by time, as JSON for log shippers", async () => {
    const all = (await runInline("logs", "--json", "-n", "all")).out.trimEnd().split("\n").map(parseJson);
    const times = all.flatMap(({ time }) => (time === null ? [] : [Date.parse(time)]));
    // Allow one second of disorder: the start script's timestamps are in whole seconds, and its lines come
    // after the node's earlier lines.
    for (const [i, time] of times.entries()) expect(time - (times[i + 1] ?? Infinity)).toBeLessThan(1000);
    expect(new Set(all.map(({ node }) => node)).size).toBe(8);
    expect(all.find(({ message }) => message.startsWith("Ready to accept connections"))).toMatchObject({
      level: "notice",
      pid: expect.any(Number),
    });
    expect((await runInline("logs", "-n", "3")).out.trimEnd().split("\n")).toHaveLength(3);
    expect((await runInline("logs", "redis-sentinel-1", "-n", "all")).out).toMatch(
      /^(redis-sentinel-1 .*\n)+$/,
    );
  });

  it("lists the valid names when given an unknown node", async () => {
    const { code, err } = await runInline("logs", "redis-slave-9");
    expect(code).toBe(2);
    expect(err).toContain("redis-slave-3, redis-sentinel-1, redis-sentinel-2, redis-sentinel-3, supervisor");
  });

  it("follows a log across a rotation until Ctrl-C, without losing or repeating lines", async () => {
    const log = join(cluster.topology.stateDir, "log", "redis-slave-3.log");
    const command = new StreamingCommand("logs", "-F", "-n", "1", "redis-slave-3", "supervisor");
    await command.waitForLine(/./);
    const appendLogLine = (text: string) => appendFileSync(log, `1:S 23 Nov 2026 09:02:05.123 * ${text}\n`);
    appendLogLine("before the rotation");
    await command.waitForLine("before the rotation");
    appendLogLine("unread at the rotation");
    renameSync(log, `${log}.1`);
    appendFileSync(`${log}.1`, "1:S 23 Nov 2026 09:02:05.123 * written to the old one\n");
    await command.waitForLine("written to the old one");
    appendLogLine("after the rotation");
    await command.waitForLine("after the rotation");
    for (const text of ["before the", "unread at", "written to", "after the"])
      expect(command.countLines(text), text).toBe(1);
    expect(await command.interrupt()).toBe(0);
  });
});

describe("connect", () => {
  it("connects to the master that the Sentinels report, and names it only on stderr", () => {
    expect(runInSubprocess("connect-master", "--", "SET", "who", "master")).toMatchObject({
      code: 0,
      out: "OK\n",
    });
    const { out, err } = runInSubprocess("connect", "--role", "master", "--", "GET", "who");
    expect(out).toBe("master\n");
    expect(err).toMatch(/^redis-master is the current master, at 127\.0\.0\.1:\d+\n$/);
  });

  it("connects to a replica, node or Sentinel by role or shortcut command", async () => {
    expect(runInSubprocess("connect", "--role", "replica", "--", "ROLE").out).toMatch(/^slave\n/);
    expect(runInSubprocess("connect-slave-2", "--", "ROLE").err).toMatch(
      /^redis-slave-2 is currently a replica of redis-master \(\d+ bytes behind\)/,
    );
    const sentinel = runInSubprocess(
      "connect-sentinel-3",
      "--",
      "SENTINEL",
      "GET-MASTER-ADDR-BY-NAME",
      cluster.topology.name,
    );
    expect(sentinel.out).toBe(`127.0.0.1\n${cluster.topology.redis.nodes[0].port}\n`);
    expect(sentinel.err).toContain("reports redis-master as master");
  });

  it("returns the exit code of redis-cli, and rejects a missing, conflicting or unknown target", async () => {
    expect(runInSubprocess("connect-master", "--", "-e", "NONSENSE").code).toBe(1);
    expect(runInSubprocess("connect-master", "--", "-e", "PING").code).toBe(0);
    expect(await runInline("connect")).toMatchObject({
      code: 2,
      err: expect.stringContaining("redis-slave-1"),
    });
    expect((await runInline("connect", "redis-master", "--role", "replica")).code).toBe(2);
    expect((await runInline("connect", "redis-slave-9")).code).toBe(2);
  });

  it("does not expose the password in any process's arguments", async () => {
    const blocked = new StreamingCommand("connect-master", "--", "BLPOP", "a-queue-for-this-test", "20");
    const commandLines = await waitFor(
      "redis-cli to start",
      async () => {
        const all = readdirSync("/proc")
          .filter((name) => /^\d+$/.test(name))
          .map(readCommandLine);
        return all.some((list) => /redis-cli.*a-queue-for-this-test/.test(list)) ? all : null;
      },
      { timeoutMs: 10_000 },
    );
    expect(commandLines?.filter((list) => list.includes(PASSWORD))).toEqual([]);
    await cluster.call(await cluster.getMaster(), "LPUSH", "a-queue-for-this-test", "done");
    await blocked.waitForLine("done");
  });
});

function readCommandLine(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
  } catch {
    return ""; // the process has exited
  }
}

describe("slowlog", () => {
  const SLOW_SCRIPT = "local x = 0 for i = 1, 4000000 do x = x + i end return x";

  it("shows each slow command once, and continues after the node restarts", async () => {
    await cluster.call("redis-slave-2", "EVAL", SLOW_SCRIPT, "0"); // logged before `slowlog` starts, so not shown
    // Match only this test's command, because other commands can also be slow on a busy host.
    const evalMarker = '"command":["EVAL"';
    const command = new StreamingCommand("slowlog", "--json");
    for (const node of cluster.listDataNodeIds()) {
      const thresholds = parseJson(
        await command.waitForLine(new RegExp(`"node":"${node}","kind":"thresholds"`)),
      );
      expect(thresholds.slowlogLogSlowerThanMicroseconds).toBe(10_000);
    }
    await cluster.call("redis-slave-1", "EVAL", SLOW_SCRIPT, "0");
    const slow = parseJson(await command.waitForLine(evalMarker));
    expect(slow).toMatchObject({ node: "redis-slave-1", command: ["EVAL", SLOW_SCRIPT, "0"] });
    expect(slow.milliseconds).toBeGreaterThan(10);

    await cluster.kill("redis-slave-1"); // the supervisor restarts it
    await command.waitForLine(/"node":"redis-slave-1","kind":"lost"/);
    expect(
      parseJson(await command.waitForLine(/"node":"redis-slave-1","kind":"reconnected"/, 30_000)).restarted,
    ).toBe(true);
    const before = command.countLines(evalMarker);
    await cluster.call("redis-slave-1", "EVAL", `${SLOW_SCRIPT} + 1`, "0");
    await command.waitForLine(" + 1");
    expect(before).toBe(1);
    expect(command.countLines(evalMarker)).toBe(2);
    expect(await command.interrupt()).toBe(0);
  });

  it("shows latency events that reach the threshold", async () => {
    await cluster.call("redis-slave-3", "CONFIG", "SET", "latency-monitor-threshold", "5");
    const command = new StreamingCommand("slowlog", "redis-slave-3", "--json");
    expect(parseJson(await command.waitForLine("thresholds")).latencyMonitorThresholdMilliseconds).toBe(5);
    await cluster.call("redis-slave-3", "EVAL", SLOW_SCRIPT, "0");
    // Match only command events, because a fork or a disk write can also cause latency events on a busy host.
    expect(parseJson(await command.waitForLine(/"kind":"latency".*"event":"[\w-]*command/))).toMatchObject({
      node: "redis-slave-3",
    });
  });

  it("hides its own queries even when every command counts as slow", async () => {
    await cluster.call("redis-slave-3", "CONFIG", "SET", "slowlog-log-slower-than", "0");
    const command = new StreamingCommand("slowlog", "redis-slave-3", "--json");
    await command.waitForLine("thresholds");
    for (const key of ["first", "second", "third"]) {
      await cluster.call("redis-slave-3", "GET", key);
      await command.waitForLine(key);
    }
    expect(command.countLines("vedette-slowlog")).toBe(0); // the supervisor's queries are still shown
    await cluster.call("redis-slave-3", "CONFIG", "SET", "slowlog-log-slower-than", "10000");
  });
});

describe("stopped node", () => {
  it("is reported by status, info and connect, and its log can be followed before the file exists", async () => {
    expect((await runInline("stop", "redis-slave-2")).code).toBe(0);
    expect((await listProcesses()).find(({ node }) => node === "redis-slave-2")).toMatchObject({
      state: "down",
      pid: null,
      shouldRun: false,
    });
    expect(await runInline("info", "redis-slave-2")).toMatchObject({
      code: 1,
      out: expect.stringContaining("unreachable"),
    });
    expect(await runInline("connect-slave-2")).toMatchObject({
      code: 1,
      err: expect.stringContaining("vedette start redis-slave-2"),
    });
    renameSync(
      join(cluster.topology.stateDir, "log", "redis-slave-2.log"),
      join(cluster.dir, "elsewhere.log"),
    );
    const command = new StreamingCommand("logs", "-F", "redis-slave-2");
    expect((await runInline("start", "redis-slave-2")).code).toBe(0);
    await command.waitForLine("starts as a replica");
    await command.waitForLine("Ready to accept connections");
    expect(await command.interrupt()).toBe(0);
  });
});

describe("configuration commands", () => {
  const createTempDir = (name: string) => {
    const dir = mkdtempSync(join(cluster.dir, `${name}-`));
    return dir;
  };

  it("creates files with init, validate and render, and does not overwrite vedette.yaml without --force", async () => {
    const dir = createTempDir("fresh");
    expect(runVedetteSync(dir, "init")).toMatchObject({
      code: 0,
      out: expect.stringContaining("vedette up"),
    });
    expect(runVedetteSync(dir, "init")).toMatchObject({ code: 2, err: expect.stringContaining("--force") });
    expect(await runVedetteInProcess(dir, "init", "--force", "--security", "yes")).toMatchObject({
      code: 2,
      err: expect.stringContaining("on or off"),
    });
    expect((await runVedetteInProcess(dir, "init", "--force", "--security", "on")).out).toContain(
      "vedette connect-info",
    );
    expect((await runVedetteInProcess(dir, "config", "show")).out).toMatch(
      /security\.auth +acl[^]*security\.tls +on/,
    );
    expect((await runVedetteInProcess(dir, "init", "--force")).code).toBe(0);
    expect((await runVedetteInProcess(dir, "validate")).out).toMatch(
      /^ok {2}vedette\.yaml: cluster mymaster, 1 master, 3 replicas/,
    );
    expect((await runVedetteInProcess(dir, "render", "--dry-run")).code).toBe(0);
    expect(existsSync(join(dir, "config"))).toBe(false);
    expect((await runVedetteInProcess(dir, "render")).out).toMatch(
      /^(new +config\/(redis|sentinel)-[\w-]+\.conf\n){7}(new +config\/[\w/-]+\.(yml|json)\n){8}$/,
    );
    expect((await runVedetteInProcess(dir, "render")).out).toMatch(/^(unchanged .*\n){15}$/);
    const rows = parseJson((await runVedetteInProcess(dir, "config", "show", "--json")).out).config;
    expect(rows).toContainEqual({ key: "sentinel.quorum", value: "2", origin: "derived: a majority of 3" });
  });

  it("reports all validation errors at once, with line and column", async () => {
    const dir = createTempDir("broken");
    writeFileSync(join(dir, "vedette.yaml"), "nmae: x\nredis: { replicas: many }\n");
    const { code, out } = runVedetteSync(dir, "validate"); // a new process builds the schema from this file's keys only
    expect(code).toBe(2);
    expect(out).toMatch(/^vedette\.yaml:1:1 nmae: .*\nvedette\.yaml:2:20 redis\.replicas: .*\n$/);
    const json = parseJson((await runVedetteInProcess(dir, "validate", "--json")).out);
    expect(json).toMatchObject({ schema: 1, ok: false, problems: [{ line: 1 }, { line: 2, column: 20 }] });
  });

  it("reports the versions of the binaries, and works if they are not installed", () => {
    expect(parseJson(runInSubprocess("version", "--json").out)).toMatchObject({
      node: process.versions.node,
      redisServer: { version: expect.stringMatching(/^\d+\.\d+\.\d+/) },
    });
    const outputWithoutRedis = execFileSync(
      process.execPath,
      [join(process.cwd(), "dist/vedette.js"), "version"],
      {
        env: { PATH: "/nowhere" },
        encoding: "utf8",
      },
    );
    expect(outputWithoutRedis).toMatch(/redis-server +not found on PATH/);
  });
});

describe("completion", () => {
  it("completes node names from the selected configuration file", () => {
    const dir = join(cluster.dir, "small");
    mkdirSync(dir);
    writeFileSync(join(dir, "vedette.yaml"), "redis: { replicas: 1 }\nsentinel: { count: 1 }\n");
    const { code, out } = runVedetteSync(dir, "complete", "--", "connect", "");
    expect(code).toBe(0);
    expect(out).toBe("redis-master\t\nredis-slave-1\t\nredis-sentinel-1\t\n:4\n");
    expect(
      runVedetteSync(cluster.dir, "complete", "--", "-f", "small/vedette.yaml", "start", "redis-slave-").out,
    ).toBe("redis-slave-1\t\n:4\n");
    expect(runVedetteSync(dir, "complete", "--", "-f", "broken.yaml", "connect", "").out).toBe(":4\n");
  });

  it("works in bash, with or without the bash-completion package", () => {
    const script = `
      vedette() { "${process.execPath}" "${process.cwd()}/dist/vedette.js" "$@"; }
      compopt() { :; }
      source <(vedette completion bash)
      COMP_WORDS=(vedette connect redis-sen) COMP_CWORD=2
      __vedette_complete
      printf '%s\\n' "\${COMPREPLY[@]}"`;
    const out = execFileSync("bash", ["--norc", "-c", script], {
      cwd: cluster.dir,
      encoding: "utf8",
      env: { PATH: process.env["PATH"] },
    });
    expect(out).toBe("redis-sentinel-1\nredis-sentinel-2\nredis-sentinel-3\n");
    expect(runInSubprocess("completion", "tcsh").code).toBe(2);
  });
});

describe("service install", () => {
  it("prints only the unit on stdout, and the next steps on stderr", () => {
    const { code, out, err } = runInSubprocess("service", "install", "--print");
    expect(code).toBe(0);
    expect(out).toContain(`ExecStart="${process.execPath}"`);
    expect(out).toMatch(/\[Install\]\nWantedBy=multi-user\.target\n$/);
    expect(err).toContain(`systemctl enable vedette-${cluster.topology.name}.service`);
  });

  it("writes a valid systemd unit for a path with special characters", () => {
    const dir = join(cluster.dir, 'it\'s 100% "strange" $x');
    mkdirSync(dir);
    writeFileSync(join(dir, "vedette.yaml"), "name: strange\n");
    expect(runVedetteSync(dir, "service", "install", "--out", cluster.dir).code).toBe(0);
    const unit = join(cluster.dir, "vedette-strange.service");
    const verify = execFileSync("sh", ["-c", 'systemd-analyze verify "$1" 2>&1', "sh", unit], {
      encoding: "utf8",
    });
    expect(verify).not.toContain("vedette-strange");
  });
});
