import { describe, expect, it } from "vitest";
import { cluster } from "../../test/kit/cluster.ts";
import { keepsNothing } from "./model.ts";

describe("keepsNothing", () => {
  const node = (appendOnly: boolean, ...saves: string[][]) => {
    const [redis] = cluster().master("redis-master", {}, { appendOnly }).sentinels(1).topology.redis.nodes;
    const directives = saves.map((args) => ({ name: "save", args, origin: { from: "default" as const } }));
    return keepsNothing({ ...redis, directives });
  };

  it("is true only of a node without append-only file whose last word on save points is none", () => {
    expect(node(false, [""])).toBe(true);
    expect(node(false, ["3600", "1"], [""])).toBe(true);
    expect(node(false, [""], ["3600", "1"])).toBe(false);
    expect(node(false)).toBe(false); // Redis' own save points
    expect(node(true, [""])).toBe(false);
  });
});
