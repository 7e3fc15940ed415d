import { expect, it } from "vitest";
import type { Context } from "../../engine/context.ts";
import { isLosslessShutdown } from "./shutdown-marker.ts";
import type { UnreplicatedTail } from "./unreplicated-tail.ts";

it.each([
  [true, "the new master received the last write", ["abc.100"], ["3.aof"]],
  [false, "the new master was behind", ["abc.101"], ["3.aof"]],
  [false, "the marker has another replication ID", ["def.100"], ["3.aof"]],
  [false, "the marker has no offset", ["abc."], ["3.aof"]],
  [false, "there is no marker", [], ["3.aof"]],
  [false, "some files are from a later epoch", ["abc.100"], ["3.aof", "5.aof"]],
])("returns %s if %s", async (expected, _, markers, preservedNames) => {
  const list = async () => markers.map((name) => ({ name }));
  const ctx = { runtime: { data: { list } } } as unknown as Context;
  const divergence = { epoch: 3, replId: "abc", offset: 100 };
  const tail = { node: { id: "redis-1" }, divergence, preservedNames } as unknown as UnreplicatedTail;
  expect(await isLosslessShutdown(ctx, tail)).toBe(expected);
});
