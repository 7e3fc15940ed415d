import { readFileSync } from "node:fs";
import { Readable } from "node:stream";
import { expect, it } from "vitest";
import type { AgentApi } from "./agent-api.ts";
import { HostAgent } from "./host-group.ts";
import { RemoteLogMirrors } from "./remote-logs.ts";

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
    read: async (_, identity, start) => Readable.from([contents[identity]!.slice(start)]),
  };
  const host = new HostAgent("b", { createProxy: () => ({ logs }) as AgentApi });
  const file = await new RemoteLogMirrors().fetchTail(host, "redis-b", "e\ntwo\nthree\n".length);
  expect(readFileSync(file, "utf8")).toBe("two\nthree\n");
});

it("writes no mirror outside its directory for a log identity that a peer has chosen", async () => {
  const logs: AgentApi["logs"] = {
    list: async () => [{ path: "", identity: "/../planted", bytes: 1, modifiedAtMs: 0 }],
    read: async () => Readable.from(["x"]),
  };
  const host = new HostAgent("b", { createProxy: () => ({ logs }) as AgentApi });
  expect(await new RemoteLogMirrors().listFiles(host, "redis-b")).toEqual([]);
});
