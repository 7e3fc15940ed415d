import { EventEmitter } from "node:events";
import { describe, expect, it } from "vitest";
import { confirmedWrites, replicasToConfirm } from "./confirmed-writes.ts";

type Result = [Error | null, unknown];

/** A fake ioredis client that returns preset results and can emit `close` before it does. */
class FakeClient extends EventEmitter {
  readonly sent: unknown[][] = [];
  constructor(
    private readonly results: Result[] | Error | null,
    private readonly closes = false,
  ) {
    super();
  }

  pipeline() {
    const commands: unknown[][] = [];
    return {
      call: (...args: unknown[]) => commands.push(args),
      exec: async () => {
        this.sent.push(...commands);
        if (this.closes) this.emit("close");
        if (this.results instanceof Error) throw this.results;
        // The last result belongs to `WAIT`, which is sent in a separate pipeline.
        const isWait = commands[0]?.[0] === "WAIT";
        return isWait ? (this.results?.slice(-1) ?? null) : (this.results?.slice(0, -1) ?? null);
      },
      get length() {
        return commands.length;
      },
    };
  }
}

const OK: Result = [null, "OK"];
const readonlyError = new Error("READONLY You can't write against a read only replica.");

function confirmOneWrite(results: Result[] | Error | null, closes = false) {
  return confirmedWrites(new FakeClient(results, closes), { replicas: 3 })((commands) =>
    commands.call("SET", "k", 1),
  );
}

describe("confirmedWrites", () => {
  it.each([
    [1, 1],
    [2, 1],
    [3, 2],
    [4, 2],
    [5, 3],
  ])("with %i replicas, requires %i acknowledgments", (replicas, needed) => {
    expect(replicasToConfirm(replicas)).toBe(needed);
  });

  it("sends WAIT for the required replicas after the commands", async () => {
    const client = new FakeClient([OK, [null, 2]]);
    const confirmation = await confirmedWrites(client, { replicas: 3, timeoutMs: 50 })((commands) =>
      commands.call("SET", "k", 1),
    );
    expect(client.sent).toEqual([
      ["SET", "k", 1],
      ["WAIT", 2, 50],
    ]);
    expect(confirmation).toEqual({ outcome: "ok", replies: ["OK"], acknowledged: 2 });
  });

  it.each<[string, Result[] | Error | null, string, number]>([
    ["too few acknowledgments", [OK, [null, 1]], "only 1 of 2 required replicas acknowledged the write", 1],
    [
      "an error reply",
      [
        [readonlyError, undefined],
        [null, 3],
      ],
      readonlyError.message,
      3,
    ],
    [
      "an error inside a transaction",
      [
        [null, [readonlyError]],
        [null, 3],
      ],
      readonlyError.message,
      3,
    ],
    ["a rejected WAIT", [OK, [readonlyError, undefined]], readonlyError.message, 0],
    [
      "a WAIT that was queued in a transaction",
      [OK, [null, "QUEUED"]],
      "a reply from the server is missing",
      0,
    ],
    ["a missing reply", [[null, 3]], "a reply from the server is missing", 0],
    ["a null pipeline result", null, "a reply from the server is missing", 0],
    ["a lost connection", new Error("Connection is closed."), "Connection is closed.", 0],
  ])("reports an unknown outcome after %s", async (_, results, why, acknowledged) => {
    expect(await confirmOneWrite(results)).toMatchObject({ outcome: "unknown", reason: why, acknowledged });
  });

  it("reports an unknown outcome after a reconnect, even if all replies succeed", async () => {
    expect(await confirmOneWrite([OK, [null, 3]], true)).toEqual({
      outcome: "unknown",
      reason: "the connection closed before the write was confirmed",
      acknowledged: 0,
      cause: null,
    });
  });

  it("uses a single WAIT for all writes that arrive during the previous WAIT", async () => {
    const client = new FakeClient([OK, [null, 2]]);
    const write = confirmedWrites(client, { replicas: 3 });
    const set = (key: string) => write((commands) => commands.call("SET", key, 1));
    const first = set("a");
    const second = set("b");
    await Promise.resolve();
    await Promise.resolve();
    const third = set("c");
    const fourth = set("d");
    const all = await Promise.all([first, second, third, fourth]);
    expect(all.every(({ outcome }) => outcome === "ok")).toBe(true);
    expect(client.sent.map(([command, key]) => (command === "WAIT" ? "WAIT" : key))).toEqual([
      "a",
      "b",
      "WAIT",
      "c",
      "d",
      "WAIT",
    ]);
  });

  it("does not starve the event loop when writes to a closed client are retried", async () => {
    const write = confirmedWrites(new FakeClient(new Error("Connection is closed.")), { replicas: 3 });
    let timerTicks = 0;
    const timer = setInterval(() => timerTicks++, 0);
    const end = performance.now() + 5_000;
    const isWaiting = () => timerTicks === 0 && performance.now() < end;
    while (isWaiting()) await write((commands) => commands.call("SET", "k", 1));
    clearInterval(timer);
    expect(timerTicks).toBeGreaterThan(0);
  });

  it("sends no command when the callback throws", async () => {
    const client = new FakeClient([OK, [null, 2]]);
    const write = confirmedWrites(client, { replicas: 3 });
    const broken = write((commands) => {
      commands.call("SET", "k", 1);
      throw new Error("the callback failed");
    });
    await expect(broken).rejects.toThrow("the callback failed");
    expect(client.sent).toEqual([]);
  });

  it("rejects a Redis Cluster client", () => {
    const cluster = Object.assign(new FakeClient([]), { isCluster: true });
    expect(() => confirmedWrites(cluster, { replicas: 3 })).toThrow(
      "Redis Cluster clients are not supported",
    );
  });

  it("rejects a callback that is asynchronous or queues no command", async () => {
    const write = confirmedWrites(new FakeClient([]), { replicas: 3 });
    await expect(write(() => {})).rejects.toThrow("did not queue any command");
    await expect(write(async (commands) => commands.call("SET", "k", 1))).rejects.toThrow(
      "must not return a promise",
    );
  });

  it("registers one close listener regardless of the number of pending writes", async () => {
    const client = new FakeClient([OK, [null, 2]]);
    const write = confirmedWrites(client, { replicas: 3 });
    const all = Array.from({ length: 20 }, () => write((commands) => commands.call("SET", "k", 1)));
    expect(client.listenerCount("close")).toBe(1);
    expect((await Promise.all(all)).every(({ outcome }) => outcome === "ok")).toBe(true);
  });

  it.each([0, -1, 1.5, NaN])("rejects a replica count of %d", (replicas) => {
    expect(() => confirmedWrites(new FakeClient([]), { replicas })).toThrow(
      "replicas must be an integer of at least 1",
    );
  });

  it.each([
    [2, "unknown"],
    [3, "ok"],
  ])("with confirmOn: all and %i of 3 acknowledgments, reports %s", async (acknowledged, outcome) => {
    const client = new FakeClient([OK, [null, acknowledged]]);
    const confirm = confirmedWrites(client, { replicas: 3, confirmOn: "all" });
    expect(await confirm((commands) => commands.call("SET", "k", 1))).toMatchObject({ outcome });
    expect(client.sent.at(-1)).toEqual(["WAIT", 3, 1000]);
  });

  it("rejects an unknown value of confirmOn", () => {
    expect(() => confirmedWrites(new FakeClient([]), { replicas: 3, confirmOn: "ALL" as "all" })).toThrow(
      'confirmOn must be "majority" or "all" (got ALL)',
    );
  });

  it("rejects a timeout of 0, which would wait indefinitely", () => {
    expect(() => confirmedWrites(new FakeClient([]), { replicas: 3, timeoutMs: 0 })).toThrow(
      "timeoutMs must be an integer of at least 1 (got 0)",
    );
  });
});
