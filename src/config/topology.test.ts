import { describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../test/support/fixtures/cluster-builder.ts";
import { isPersistenceDisabled } from "./topology.ts";

describe("isPersistenceDisabled", () => {
  const isDisabledWith = (appendOnly: boolean, ...saves: string[][]) => {
    const [redis] = createClusterBuilder().master("redis-master", {}, { appendOnly }).sentinels(1).topology
      .redis.nodes;
    const directives = saves.map((args) => ({ name: "save", args, origin: { from: "default" as const } }));
    return isPersistenceDisabled({ ...redis, directives });
  };

  it("returns true only if the AOF is off and the last save directive is empty", () => {
    expect(isDisabledWith(false, [""])).toBe(true);
    expect(isDisabledWith(false, ["3600", "1"], [""])).toBe(true);
    expect(isDisabledWith(false, [""], ["3600", "1"])).toBe(false);
    expect(isDisabledWith(false)).toBe(false); // Redis uses its default save points.
    expect(isDisabledWith(true, [""])).toBe(false);
  });
});
