import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi, onTestFinished } from "vitest";
import { NO_SECRETS } from "../interface/credentials.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { tryOrNull } from "../../base/errors.ts";
import { readText } from "../../state/state-files.ts";
import type { Topology } from "../../config/topology.ts";
import { createLocalRuntime } from "./local-runtime.ts";
import type { SupervisableRuntime } from "../runtime.ts";
import { formatLogTail } from "./process-launcher.ts";
import { waitFor } from "../../../test/support/wait-timeout.ts";

// These tests run real processes with stubs instead of Redis. No Sentinel replies, so a data node waits to
// start.

const SENTINEL = "redis-sentinel-1";
const NODE = "redis-slave-1";
const INITIAL_MASTER = { master: { host: "127.0.0.1", port: 6379 }, epoch: 0 };
const originalPath = process.env["PATH"];

let dir: string;
let topology: Topology;
let runtime: SupervisableRuntime;

beforeEach(() => {
  // With root's ID, the stubs would lose access to this test's directory.
  const uid = vi.spyOn(process, "geteuid").mockReturnValue(process.geteuid!() || 1000);
  onTestFinished(() => uid.mockRestore());
  dir = join(mkdtempSync(join(tmpdir(), "vedette-runtime-")), `it's "here"`);
  mkdirSync(join(dir, "bin"), { recursive: true });
  writeStub("redis-cli", "exit 1");
  writeStub("redis-server", `echo "$@" >>'${dir.replaceAll("'", `'\\''`)}/starts'; exec sleep 60`);
  process.env["PATH"] = `${join(dir, "bin")}:${originalPath}`;
  topology = { ...buildDefaultCluster().topology, stateDir: join(dir, "state") };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(dir, "data", node.id)));
  runtime = createLocalRuntime(topology, NO_SECRETS);
});

afterEach(async () => {
  for (const { node } of await runtime.nodes.inspect()) await runtime.control.stop(node, "kill", 5_000);
  process.env["PATH"] = originalPath;
  rmSync(join(dir, ".."), { recursive: true, force: true });
});

function writeStub(name: string, text: string): void {
  writeFileSync(join(dir, "bin", name), `#!/bin/sh\n[ "$1" != --version ] || exit\n${text}\n`);
  chmodSync(join(dir, "bin", name), 0o755);
}

async function start(node: string, options: { force?: boolean } = {}) {
  await runtime.config.prepare(node, INITIAL_MASTER);
  return runtime.control.start(node, options);
}

async function getState(node: string): Promise<string | undefined> {
  return (await runtime.nodes.inspect()).find((each) => each.node === node)?.state;
}

const waitForState = (node: string, expected: string) =>
  waitFor(`${node} to be ${expected}`, async () => (await getState(node)) === expected, {
    timeoutMs: 10_000,
    intervalMs: 10,
    describeState: () => getState(node),
  });

const countStarts = (): number =>
  existsSync(join(dir, "starts")) ? readFileSync(join(dir, "starts"), "utf8").trim().split("\n").length : 0;

describe("start", () => {
  it("does not start a second process for a running node", async () => {
    const first = await start(SENTINEL);
    expect(first.alreadyRunning).toBe(false);
    expect(await start(SENTINEL)).toEqual({ pid: first.pid, alreadyRunning: true });
    expect(await getState(SENTINEL)).toBe("running");
  });

  it("fails with an error that names the binary if Redis is not installed", async () => {
    process.env["PATH"] = "/nowhere";
    await expect(runtime.config.prepare(SENTINEL, INITIAL_MASTER)).rejects.toThrow(
      "looking for redis-server: the binary was not found on PATH",
    );
  });

  it("reports the exit code and output of a server that exits immediately", async () => {
    writeFileSync(join(dir, "bin", "redis-server"), "#!/bin/sh\necho 'bad directive' >&2; exit 3\n");
    await runtime.config.prepare(SENTINEL, INITIAL_MASTER);
    // The process may have written its PID file before it exited.
    const outcome = await runtime.control.start(SENTINEL).then(
      () => "",
      (error: unknown) => String(error),
    );
    if (outcome !== "") expect(outcome).toContain("exit code 3");
    await waitForState(SENTINEL, "stopped");
    await waitFor(
      "the Sentinel's exit reason",
      async () => runtime.processMonitor!.getExitReason(SENTINEL, null) !== null,
      { timeoutMs: 5_000 },
    );
    expect(runtime.processMonitor!.getExitReason(SENTINEL, null)).toBe("exit code 3");
    expect(formatLogTail(SENTINEL, runtime.paths)).toContain("bad directive");
  });
});

describe("forced start as master", () => {
  it("starts without any Sentinel and consumes the force file", async () => {
    await start(NODE, { force: true });
    await waitFor("the server's first start", async () => countStarts() === 1, {
      timeoutMs: 10_000,
      describeState: countStarts,
    });
    expect(existsSync(runtime.paths.force(NODE))).toBe(false);
  });

  it("starts a node that is already waiting", async () => {
    await start(NODE);
    await waitForState(NODE, "waiting");
    expect(await start(NODE, { force: true })).toMatchObject({ alreadyRunning: true });
    await waitFor("the server's first start", async () => countStarts() === 1, {
      timeoutMs: 10_000,
      describeState: countStarts,
    });
  });

  it("does not force a later start if the node was already running", async () => {
    await start(NODE, { force: true });
    await waitFor("the server's first start", async () => countStarts() === 1, {
      timeoutMs: 10_000,
      describeState: countStarts,
    });
    expect(await start(NODE, { force: true })).toMatchObject({ alreadyRunning: true });
    expect(existsSync(runtime.paths.force(NODE))).toBe(false);
    await runtime.control.stop(NODE, "kill", 5_000);
    await start(NODE);
    await waitForState(NODE, "waiting");
    expect(await getState(NODE)).toBe("waiting");
    expect(countStarts()).toBe(1);
  });

  it("ignores a force file left by an earlier start", async () => {
    await runtime.config.prepare(NODE, INITIAL_MASTER);
    writeFileSync(runtime.paths.force(NODE), "");
    await runtime.control.start(NODE);
    await waitForState(NODE, "waiting");
    expect(countStarts()).toBe(0);
  });
});

describe("stop", () => {
  it("stops a process gracefully, and kills one that ignores SIGTERM", async () => {
    await start(SENTINEL);
    expect(await runtime.control.stop(SENTINEL, "graceful", 5_000)).toMatchObject({ outcome: "graceful" });
    expect(await runtime.control.stop(SENTINEL, "graceful", 5_000)).toEqual({
      node: SENTINEL,
      outcome: "already-stopped",
      durationMs: 0,
    });
    writeStub(
      "redis-server",
      `trap '' TERM; touch '${dir.replaceAll("'", `'\\''`)}/deaf'; while :; do sleep 1; done`,
    );
    await start(SENTINEL);
    await waitFor("the Sentinel to ignore SIGTERM", async () => existsSync(join(dir, "deaf")), {
      timeoutMs: 5_000,
    });
    expect(await runtime.control.stop(SENTINEL, "graceful", 300)).toMatchObject({ outcome: "killed" });
    expect(await getState(SENTINEL)).toBe("stopped");
  });

  it.each(["graceful", "kill"] as const)(
    "also kills the start script's helper processes (%s)",
    async (mode) => {
      // The script's own helpers exit within seconds of the server, so the stub adds one that does not.
      writeStub("redis-server", 'sleep 60 & echo $! >"${0%/*}/helper"; exec sleep 60');
      await start(NODE, { force: true });
      const readHelperPid = async () => Number(readText(join(dir, "bin/helper"))) || null;
      const pid = await waitFor("the PID of the helper process", readHelperPid, { timeoutMs: 10_000 });
      const isHelperRunning = () =>
        /\(sleep\) [^Z]/.test(tryOrNull(() => readFileSync(`/proc/${pid}/stat`, "utf8")) ?? "");
      await expect.poll(isHelperRunning, { timeout: 5_000 }).toBe(true);
      await runtime.control.stop(NODE, mode, 5_000);
      await expect.poll(isHelperRunning, { timeout: 5_000 }).toBe(false);
    },
  );

  it("stops a hung process gracefully", async () => {
    await start(SENTINEL);
    await runtime.control.injectFault(SENTINEL, "hang");
    expect(await runtime.control.stop(SENTINEL, "graceful", 5_000)).toMatchObject({ outcome: "graceful" });
  });

  it("does not kill a node with unsaved data", async () => {
    const node = topology.redis.nodes.find(({ id }) => id === NODE)!;
    node.appendOnly = false;
    writeStub(
      "redis-server",
      `trap '' TERM; touch '${dir.replaceAll("'", `'\\''`)}/deaf'; while :; do sleep 1; done`,
    );
    await start(NODE, { force: true });
    await waitFor("the node to ignore SIGTERM", async () => existsSync(join(dir, "deaf")), {
      timeoutMs: 5_000,
    });
    await expect(runtime.control.stop(NODE, "graceful", 300)).rejects.toThrow(
      /killing it would lose unsaved data/,
    );
    expect(await getState(NODE)).toBe("running");
  });

  it("records a clean stop for a running server but not for a node that was waiting to start", async () => {
    const cleanStopFile = join(runtime.paths.redis(NODE), "clean-stop");
    await start(NODE);
    await waitForState(NODE, "waiting");
    await runtime.control.stop(NODE, "graceful", 5_000);
    expect(existsSync(cleanStopFile)).toBe(false);
    await start(NODE, { force: true });
    await waitFor("the server's first start", async () => countStarts() === 1, {
      timeoutMs: 10_000,
      describeState: countStarts,
    });
    await runtime.control.stop(NODE, "graceful", 5_000);
    expect(existsSync(cleanStopFile)).toBe(true);
  });

  it("rejects a fault for a node without a process", async () => {
    await expect(runtime.control.injectFault(SENTINEL, "kill")).rejects.toThrow(/the node is not running/);
  });
});

describe("restart hold", () => {
  it("writes the hold as one line, with its expiry rounded up to full seconds", async () => {
    await runtime.holds.set(NODE, 1_001, "a\nreason");
    expect(readFileSync(runtime.paths.hold(NODE), "utf8")).toBe("2 a reason\n");
    await runtime.holds.release(NODE);
    expect(existsSync(runtime.paths.hold(NODE))).toBe(false);
  });
});

describe("owned resources", () => {
  it("lists the state directory and external data directories, each once", async () => {
    expect(await runtime.resources!.list()).toEqual([]);
    await runtime.config.prepare(NODE, INITIAL_MASTER);
    const listNames = async () => (await runtime.resources!.list()).map(({ name }) => name);
    expect(await listNames()).toEqual([topology.stateDir, join(dir, "data", NODE)]);
    topology.redis.nodes.forEach((node) => (node.dataDir = join(topology.stateDir, "redis", node.id)));
    expect(await listNames()).toEqual([topology.stateDir]);
  });
});
