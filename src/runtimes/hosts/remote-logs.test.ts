import { readFileSync, statSync } from "node:fs";
import { Readable } from "node:stream";
import { describe, expect, it } from "vitest";
import type { AgentApi } from "./agent-api.ts";
import { HostAgent } from "./host-group.ts";
import { RemoteLogMirrors } from "./remote-logs.ts";

const LOG_SETTINGS = { maxBytes: 1024, keep: 5 };

it("fetches the end of a rotated log without a partial first line", async () => {
  const contents: Record<string, string> = { oldest: "zero\n", old: "one\ntwo\n", new: "three\n" };
  const logs: AgentApi["logs"] = {
    list: async () =>
      Object.entries(contents).map(([identity, text]) => ({
        path: "",
        identity,
        bytes: text.length,
        modifiedAtMs: 0,
      })),
    read: async (_, identity, start) => Readable.from([Buffer.from(contents[identity]!.slice(start))]),
  };
  const host = new HostAgent("b", { createProxy: () => ({ logs }) as AgentApi });
  const file = await new RemoteLogMirrors(LOG_SETTINGS).fetchTail(host, "redis-b", "e\ntwo\nthree\n".length);
  expect(readFileSync(file, "utf8")).toBe("two\nthree\n");
});

it("writes no mirror outside its directory for a log identity that a peer has chosen", async () => {
  const logs: AgentApi["logs"] = {
    list: async () => [{ path: "", identity: "/../planted", bytes: 1, modifiedAtMs: 0 }],
    read: async () => Readable.from(["x"]),
  };
  const host = new HostAgent("b", { createProxy: () => ({ logs }) as AgentApi });
  expect(await new RemoteLogMirrors(LOG_SETTINGS).listFiles(host, "redis-b")).toEqual([]);
});

describe("logs that a compromised server controls", () => {
  /** Returns a host that lists logs of these sizes, oldest first, and sends 100 bytes for each. */
  function createHost(sizes: number[]): HostAgent {
    const logs: AgentApi["logs"] = {
      list: async () =>
        sizes.map((bytes, index) => ({ path: "", identity: `${index}`, bytes, modifiedAtMs: 0 })),
      read: async () => Readable.from(Array.from({ length: 50 }, () => Buffer.from("x\n"))),
    };
    return new HostAgent("b", { createProxy: () => ({ logs }) as AgentApi });
  }
  const getSizes = (files: string[]) => files.map((file) => statSync(file).size);

  it("are copied only up to their listed size", async () => {
    const [mirrors, host] = [new RemoteLogMirrors(LOG_SETTINGS), createHost([0, 4])];
    expect(getSizes(await mirrors.listFiles(host, "redis-b"))).toEqual([0, 4]);
    expect(getSizes([await mirrors.fetchTail(host, "redis-b", 10)])).toEqual([4]);
  });

  it("are omitted if they are far larger than the rotation allows", async () => {
    const files = await new RemoteLogMirrors(LOG_SETTINGS).listFiles(createHost([2, 2 ** 40, 4]), "redis-b");
    expect(getSizes(files)).toEqual([2, 4]);
  });
});
