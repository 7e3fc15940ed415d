import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { get } from "node:https";
import { createConnection, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { describe, expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../base/clock.ts";
import { UsageError } from "../../base/errors.ts";
import { runAgentCall, type AgentCall } from "./agent-methods.ts";
import {
  AgentConnection,
  createAgentServer,
  HostUnreachableError,
  listenOnBindEntry,
  MAX_PENDING_HANDSHAKES,
} from "./agent-transport.ts";
import { HostAgent } from "./host-group.ts";

const KEY = randomBytes(32);

async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

const connect = (port: number, key = KEY) =>
  new AgentConnection({ hostName: "a", host: "127.0.0.1", port, getKey: () => key });

/** Creates the server of a host that accepts any lease. */
function createServerOf(parts: object, hostName = "a") {
  const locks = { runWithLease: async <T>(_: unknown, __: unknown, call: () => T | Promise<T>) => call() };
  return createAgentServer({
    hostName,
    getKey: () => KEY,
    run: (call, stream) => runAgentCall(parts, locks, call, stream),
  });
}

async function serve(parts: object, silenceTimeoutMs = 10_000) {
  return connect(await listen(createServerOf(parts))).createProxy(silenceTimeoutMs);
}

describe("calls to an agent", () => {
  it("passes arguments and results, and keeps an omitted argument undefined", async () => {
    const api = await serve({ control: { start: async (...args: unknown[]) => args } });
    expect(await api.control.start("x", { force: true })).toEqual(["x", { force: true }]);
    expect(await api.control.start("x", undefined)).toEqual(["x"]);
  });

  it("passes a last argument that is null", async () => {
    const api = await serve({ data: { unpinFiles: async (...args: unknown[]) => args } });
    expect(await api.data.unpinFiles("x", "backup", null)).toEqual(["x", "backup", null]);
  });

  it("refuses text that could lead out of a directory, in any argument of any method", async () => {
    const echo = async (...args: unknown[]) => args.length;
    const api = await serve({
      blobs: { read: echo },
      data: { unpinFiles: echo, setAside: echo },
      backups: { create: echo, replace: echo },
      supervisor: { setDesiredState: echo },
      locks: { acquire: echo },
    });
    for (const call of [
      () => api.blobs.read("lost-writes/../../../etc/passwd"),
      () => api.data.unpinFiles("redis-a", "backup", ["x", "../../dump.rdb"]),
      () => api.data.setAside("redis-a", "/../../x" as never),
      () => api.backups.create("..", 1, "shop", Readable.from([])),
      () => api.supervisor.setDesiredState({ "../x": false }),
      () => api.locks.acquire({ task: "../x" } as never),
    ])
      await expect(call()).rejects.toThrow("a peer sent the invalid name");
    expect(await api.backups.replace("a.json", 1, "see /../ here")).toBe(3);
    expect(await api.locks.acquire({ name: "restore a/../dump.rdb" } as never)).toBe(1);
  });

  it("streams uploads and downloads", async () => {
    const content = "x".repeat(1_000_000);
    const api = await serve({
      uploads: { create: text },
      blobs: { read: async () => Readable.from([content]) },
    });
    expect(await api.uploads.create(Readable.from([content]))).toBe(content);
    expect(await text(await api.blobs.read("x"))).toBe(content);
  });

  it("fails a download whose source fails, instead of returning a truncated file", async () => {
    async function* failMidway() {
      yield "first part";
      await systemClock.sleep(20);
      throw new Error("disk error");
    }
    const api = await serve({ blobs: { read: async () => Readable.from(failMidway()) } });
    await expect(api.blobs.read("x").then(text)).rejects.toThrow(/aborted|unreachable/);
  });

  it("keeps an error's code, exit code, system code and advice, and names the host", async () => {
    const failure = Object.assign(new UsageError("bad input", { code: "INVALID_CONFIG", next: "fix it" }), {
      systemCode: "ENOENT",
    });
    const api = await serve({ nodes: { inspect: () => Promise.reject(failure) } });
    await expect(api.nodes.inspect()).rejects.toMatchObject({
      message: "bad input (on host a)",
      next: "fix it",
      code: "INVALID_CONFIG",
      systemCode: "ENOENT",
      exitCode: 2,
    });
  });

  it("does not expose inherited methods", async () => {
    const api = await serve({ nodes: {} });
    await expect((api.nodes as unknown as { valueOf(): Promise<unknown> }).valueOf()).rejects.toThrow(
      "the agent does not support nodes.valueOf",
    );
  });

  it("runs nothing for a client with another key or without one", async () => {
    let calls = 0;
    const port = await listen(createServerOf({ nodes: { inspect: async () => (calls += 1) } }));
    await expect(connect(port, randomBytes(32)).createProxy(10_000).nodes.inspect()).rejects.toThrow(
      HostUnreachableError,
    );
    const [error] = await once(
      get({ host: "127.0.0.1", port, path: "/nodes/inspect", rejectUnauthorized: false }),
      "error",
    );
    expect(error).toBeInstanceOf(Error);
    expect(calls).toBe(0);
  });

  it("runs nothing if the connection leads to the agent of another host", async () => {
    let calls = 0;
    const port = await listen(createServerOf({ locks: { acquire: async () => (calls += 1) } }, "b"));
    await expect(
      connect(port)
        .createProxy(10_000)
        .locks.acquire({} as never),
    ).rejects.toMatchObject({
      message: `host a is unreachable: the agent at 127.0.0.1:${port} belongs to host "b", so the address or its route is wrong`,
      next: expect.stringContaining("correct the address of a"),
    });
    expect(calls).toBe(0);
  });

  it("sends the ID of the caller's current lease with every call", async () => {
    const run = async ({ leaseId }: AgentCall) => leaseId;
    const port = await listen(createAgentServer({ hostName: "a", getKey: () => KEY, run }));
    let leaseId: string | null = "first";
    const endpoint = { hostName: "a", host: "127.0.0.1", port, getKey: () => KEY };
    const api = new AgentConnection(endpoint, () => leaseId).createProxy(10_000);
    expect(await api.uploads.create(Readable.from([]))).toBe("first");
    leaseId = null;
    expect(await api.control.start("x")).toBeNull();
  });

  it("keeps serving old and new callers while unauthenticated clients hold idle connections", async () => {
    const calls = new EventEmitter();
    const reply = once(calls, "reply");
    const inspect = () => {
      calls.emit("call");
      return reply;
    };
    const server = createServerOf({ nodes: { inspect } });
    server.maxConnections = MAX_PENDING_HANDSHAKES + 10;
    const port = await listen(server);
    const earlierCall = connect(port).createProxy(10_000).nodes.inspect();
    await once(calls, "call");
    const idle = Array.from({ length: server.maxConnections }, () =>
      createConnection(port, "127.0.0.1").on("error", () => {}),
    );
    await Promise.all(idle.map((socket) => once(socket, "connect")));
    const laterCall = connect(port).createProxy(10_000).nodes.inspect();
    calls.emit("reply");
    expect(await Promise.all([earlierCall, laterCall])).toEqual([[], []]);
  });

  it("waits for a slow call while the agent responds", async () => {
    // allow-sleep: the call must outlast the timeout
    const api = await serve({ nodes: { inspect: () => systemClock.sleep(2_500).then(() => []) } }, 2_000);
    expect(await api.nodes.inspect()).toEqual([]);
  });

  it("uses the connection of a late observation again, but closes that of a late change", async () => {
    const sockets: Socket[] = [];
    const server = createServerOf({ nodes: { inspect: () => [] } });
    const stalled = createServer({ pauseOnConnect: true }, (socket) => sockets.push(socket));
    const connection = connect(await listen(stalled));
    for (let attempt = 0; attempt < 3; attempt += 1)
      await expect(connection.createProxy(50).nodes.inspect()).rejects.toThrow("timeout after");
    server.emit("connection", sockets[0]);
    expect(await connection.createProxy(2_000).nodes.inspect()).toEqual([]);
    expect(sockets).toHaveLength(1);

    const change = connect((stalled.address() as AddressInfo).port)
      .createProxy(50)
      .holds.release("redis-a");
    await expect(change).rejects.toThrow("timeout after");
    await once(sockets[1]!.resume(), "end");
  });

  it("fails quick calls without connecting again while a silent host has not answered the probe", async () => {
    let connections = 0;
    const agent = new HostAgent("a", connect(await listen(createServer(() => (connections += 1)))));
    const inspect = () => agent.callQuickly((api) => api.nodes.inspect());
    for (let attempt = 0; attempt < 5; attempt += 1) await expect(inspect()).rejects.toThrow("timeout after");
    expect(connections).toBeLessThanOrEqual(2);
  });
});

it("skips an unavailable bind address only if it starts with a dash", async () => {
  const listenOn = (entry: string) => listenOnBindEntry(createServerOf({}), entry, 0);
  await expect(listenOn("-198.51.100.77")).resolves.toBeUndefined();
  await expect(listenOn("198.51.100.77")).rejects.toThrow("EADDRNOTAVAIL");
});
