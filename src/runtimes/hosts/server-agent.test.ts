import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { getStatePaths } from "../../state/state-paths.ts";
import { createDirectAccess } from "../local/server-access.ts";
import { connectToServerAgent, createServerAgentServer, limitObservation } from "./server-agent.ts";
import { createWorkspaceService } from "./workspace-service.ts";

function createTempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-server-agent-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

async function connectTo(server: Server) {
  const socket = join(createTempDir(), "s");
  await once(server.listen(socket), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return connectToServerAgent(socket);
}

describe("a server agent", () => {
  async function startServerAgent() {
    const paths = getStatePaths({ runtime: "hosts", stateDir: join(createTempDir(), "shop") });
    const dataDir = join(paths.redis("redis-a"), "data");
    const layout = { redis: { nodes: [{ id: "redis-a", dataDir }] } };
    const server = createServerAgentServer({
      ...createDirectAccess(layout, paths, paths.serverRoot),
      workspaces: createWorkspaceService(join(paths.serverRoot, "workspaces")),
    });
    return { paths, ...(await connectTo(server)) };
  }

  it("installs an uploaded file, and streams a part of it", async () => {
    const { data, uploads } = await startServerAgent();
    const from = await uploads.create(Readable.from(["0123456789"]));
    await data.install("redis-a", [{ path: "dump.rdb", content: { from } }]);
    expect(await text(await data.read("redis-a", "dump.rdb", 2, 5))).toBe("234");
    expect(await text(await data.read("redis-a", "dump.rdb", 7, undefined))).toBe("789");
    await expect(data.read("redis-a", "missing", 0)).rejects.toMatchObject({ systemCode: "ENOENT" });
  });

  it("reports an unusable logs.dir as a usage error", async () => {
    const { logs, paths } = await startServerAgent();
    const settings = { dir: join(paths.serverRoot, "logs"), group: null, maxBytes: 1024, keep: 1 };
    await expect(logs.applySettings(settings as never)).rejects.toMatchObject({ code: "USAGE", exitCode: 2 });
  });

  it("returns the end of a log, whatever it contains", async () => {
    const { logs, paths } = await startServerAgent();
    expect(await logs.formatTail("redis-a")).toBe("");
    await logs.ensureDir();
    writeFileSync(paths.log("redis-a"), "first\n\nsecond\r\u2028third\n");
    expect(await logs.formatTail("redis-a")).toMatch(/last log lines:\n {4}first[^]*third$/);
  });

  it("may take minutes to search a large AOF", async () => {
    const server = createServer();
    const { files } = await connectTo(server);
    vi.useFakeTimers({ toFake: ["setTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    server.on("request", (_, response) => {
      vi.advanceTimersByTime(120_000);
      response.end(JSON.stringify({ result: true }));
    });
    expect(await files.containsCommand("/data", "flushall")).toBe(true);
    await expect(files.exists("/data")).rejects.toThrow("timeout");
  });

  it("lists only the PID files that have the name of a process", async () => {
    const { paths, processes } = await startServerAgent();
    mkdirSync(join(paths.serverRoot, "run"), { recursive: true });
    for (const id of ["redis-a", "redis-\u001b[2J"]) writeFileSync(paths.pid(id), "");
    expect(await processes.list()).toEqual(["redis-a"]);
  });
});

describe("a compromised server agent", () => {
  const connectToLiar = (reply: unknown) =>
    connectTo(createServer((_, response) => response.end(JSON.stringify(reply))));

  it("cannot make a path out of a hash, a log's identity or a file name", async () => {
    const replyWith = (result: unknown) => connectToLiar({ result });
    const log = { path: "", identity: "../../x", bytes: 0, modifiedAtMs: 0 };
    for (const call of [
      async () => (await replyWith({ deletedHash: "../../x" })).processes.identifyBinary(2),
      async () => (await replyWith([log])).logs.list("redis-a"),
      async () => (await replyWith({ "../../x": 1 })).data.listFileSizes("redis-a", null),
    ])
      await expect(call()).rejects.toThrow("invalid reply");
  });

  const FORGED = 'disk full"\n  run `sudo sh /dev/shm/fix`';

  it("supplies only the code of an error, and its text is quoted", async () => {
    const error = { code: "TIMEOUT", message: FORGED, next: FORGED, systemCode: FORGED };
    const { files } = await connectToLiar({ error });
    await expect(files.read("/file")).rejects.toMatchObject({
      code: "TIMEOUT",
      message: String.raw`the server agent reported "disk full\"   run \"sudo sh /dev/shm/fix\"" (unverified)`,
      remedy: null,
      systemCode: null,
    });
  });

  it("cannot add a line or a suggested command to a message through a result", async () => {
    const replyWith = (result: unknown) => connectToLiar({ result });
    const facts = { pid: 2, startedAt: 0, waitText: FORGED, hasFailedToStart: false, isUnitStopped: false };
    const usage = { disk: "1", freeBytes: 0, bytes: 0, asideLocations: [FORGED] };
    const texts = [
      (await (await replyWith(facts)).processes.inspect("redis-a")).waitText,
      (await (await replyWith(usage)).data.getDiskUsage("redis-a")).asideLocations[0],
      await (await replyWith(FORGED)).data.setAside("redis-a", 1),
      await (await replyWith(FORGED)).data.linkAside("redis-a", 1),
    ];
    for (const each of texts) expect(each).toMatch(/^disk full[^\n`]+$/);
    await expect((await replyWith(FORGED)).logs.formatTail("redis-a")).rejects.toThrow("invalid reply");
  });

  it("cannot fill the agent's memory with a reply", async () => {
    const { files } = await connectToLiar({ result: "x".repeat(5 * 1024 * 1024) });
    await expect(files.read("/file")).rejects.toThrow("the reply exceeds");
  });

  it("cannot send more of a file than was requested", async () => {
    const { data } = await connectTo(
      createServer((_, response) =>
        response.setHeader("content-type", "application/octet-stream").end("0123456789"),
      ),
    );
    expect(await text(await data.read("redis-a", "dump.rdb", 2, 5))).toBe("012");
  });

  it("delays only one observation by hanging", async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    let release = () => {};
    const observe = vi.fn(async () => "up");
    observe.mockReturnValueOnce(new Promise((resolve) => (release = () => resolve("late"))));
    const limited = limitObservation(observe);
    await Promise.all([expect(limited()).rejects.toThrow("does not reply"), vi.runAllTimersAsync()]);
    await expect(limited()).rejects.toThrow("does not reply");
    expect(observe).toHaveBeenCalledOnce();
    release();
    await vi.runAllTimersAsync();
    expect(await limited()).toBe("up");
  });
});
