import { expect, it } from "vitest";
import type { RedisStatus } from "../../../cluster/snapshot.ts";
import { assertNodesLoadPayloads } from "../../../data/keys/key-master.ts";

const createNode = (node: string, version: string | null) =>
  ({ node, product: "Redis", version }) as RedisStatus;

it("refuses a key restore while a replica runs a version that cannot load the payloads", () => {
  const nodes = [
    createNode("redis-1", "8.0.2"),
    createNode("redis-2", null),
    createNode("redis-3", "7.0.15"),
  ];
  const check = (version: string) => () =>
    assertNodesLoadPayloads({ nodes }, { product: "Redis", version }, "restoring");
  expect(check("8.0.2")).toThrow(
    "redis-3 runs Redis 7.0.15, which cannot load values from the installed Redis 8.0.2",
  );
  expect(check("7.0.15")).not.toThrow();
});
