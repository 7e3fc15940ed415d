import { PassThrough } from "node:stream";
import type { IncomingMessage } from "node:http";
import { describe, expect, it } from "vitest";
import { ContainerStateCache } from "./container-cache.ts";

/** A fake Docker engine that has the given containers and records the requested paths. */
class FakeEngine {
  readonly requests: string[] = [];
  readonly events = new PassThrough();
  private inspectBarrier: Promise<void> | null = null;

  constructor(readonly pids: Record<string, number>) {}

  /** Delays the responses for individual containers until the promise resolves. */
  delayInspections(until: Promise<void>): void {
    this.inspectBarrier = until;
  }

  json = async (_: string, path: string): Promise<unknown> => {
    this.requests.push(path);
    if (path === "/containers/json") return Object.keys(this.pids).map((Id) => ({ Id }));
    await this.inspectBarrier;
    const id = path.split("/")[2] ?? "";
    return buildInspectResponse(id, this.pids[id] ?? 0);
  };

  stream = async (): Promise<IncomingMessage> => this.events as unknown as IncomingMessage;

  emitEvent(id: string, Action: string, attributes: Record<string, string> = {}): void {
    const Attributes = { "io.vedette.node": `node-${id}`, ...attributes };
    this.events.write(`${JSON.stringify({ Action, Actor: { ID: id, Attributes } })}\n`);
  }
}

function buildInspectResponse(id: string, Pid: number) {
  return {
    Id: id,
    Name: `/${id}`,
    State: {
      Status: Pid > 0 ? "running" : "exited",
      Pid,
      StartedAt: "2026-11-26T09:02:05Z",
      FinishedAt: "0001-01-01T00:00:00Z",
      ExitCode: 0,
      OOMKilled: false,
    },
    Config: { Image: "x", Labels: { "io.vedette.node": id === "supervisor" ? "" : `node-${id}` } },
  };
}

const listPids = async (cache: ContainerStateCache) => (await cache.getAll()).map(({ pid }) => pid);

describe("container cache", () => {
  it("queries all containers on every call when not watching, and omits foreign ones", async () => {
    const engine = new FakeEngine({ a: 1, b: 2, supervisor: 3, foreign: 4 });
    const cache = new ContainerStateCache(engine, "x", ({ id }) => id !== "foreign");
    expect(await listPids(cache)).toEqual([1, 2]);
    engine.pids["a"] = 9;
    expect(await listPids(cache)).toEqual([9, 2]);
  });

  /** Creates a watching cache that has loaded all containers. `next()` resolves at the next event. */
  async function startWatching(engine: FakeEngine) {
    const cache = new ContainerStateCache(engine, "x", ({ id }) => id !== "foreign");
    let wake: () => void = () => {};
    const next = () => new Promise<void>((resolve) => (wake = resolve));
    const watchDone = cache.watch(new AbortController().signal, () => wake());
    await Promise.resolve();
    await cache.getAll();
    return { table: cache, next, watchDone };
  }

  it("inspects only the containers with new events while watching", async () => {
    const engine = new FakeEngine({ a: 1, b: 2 });
    const { table: cache, next } = await startWatching(engine);
    const requestCount = engine.requests.length;
    expect(await listPids(cache)).toEqual([1, 2]);
    expect(engine.requests).toHaveLength(requestCount);
    const eventHandled = next();
    engine.pids["b"] = 0;
    engine.emitEvent("b", "die", { exitCode: "137" });
    await eventHandled;
    expect(await listPids(cache)).toEqual([1, null]);
    expect(engine.requests.slice(requestCount)).toEqual(["/containers/b/json"]);
    expect(cache.getExitReason("node-b")).toBe("killed by SIGKILL");
    expect(cache.getExitReason("node-a")).toBeNull();
  });

  it("does not return stale data to a second caller while a refresh is in progress", async () => {
    const engine = new FakeEngine({ a: 1 });
    const { table: cache, next } = await startWatching(engine);
    let release: () => void = () => {};
    engine.delayInspections(new Promise((resolve) => (release = resolve)));
    const eventHandled = next();
    engine.pids["a"] = 7;
    engine.emitEvent("a", "start");
    await eventHandled;
    const [first, second] = [listPids(cache), listPids(cache)];
    release();
    expect(await Promise.all([first, second])).toEqual([[7], [7]]);
  });

  it("distinguishes an OOM kill from other exits", async () => {
    const engine = new FakeEngine({ a: 1 });
    const { table: cache, next } = await startWatching(engine);
    let eventHandled = next();
    engine.emitEvent("a", "oom");
    await eventHandled;
    eventHandled = next();
    engine.emitEvent("a", "die", { exitCode: "137" });
    await eventHandled;
    expect(cache.getExitReason("node-a")).toMatch(/out of memory/);
    eventHandled = next();
    engine.emitEvent("a", "die", { exitCode: "1" });
    await eventHandled;
    expect(cache.getExitReason("node-a")).toBe("exit code 1");
  });

  it("queries all containers again after the event stream fails", async () => {
    const engine = new FakeEngine({ a: 1 });
    const { table: cache, watchDone } = await startWatching(engine);
    engine.events.destroy(new Error("reset"));
    await watchDone.catch(() => {});
    engine.pids["a"] = 5;
    expect(await listPids(cache)).toEqual([5]);
  });
});
