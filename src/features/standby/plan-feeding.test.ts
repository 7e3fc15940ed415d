import { describe, expect, it } from "vitest";
import { buildStandbyCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { canReload, selectFedNode, selectUpstream, type StandbyNode } from "./plan-feeding.ts";

const at = (offset: number, replId = "old", completeUntil = offset) => ({
  position: { replId, offset, completeUntil, lastWriteAt: null },
});

const createNode = (id: string, fields: Partial<StandbyNode> = {}): StandbyNode => ({
  id,
  upstream: "parked",
  link: "up",
  isLoading: false,
  hasKeys: true,
  ...at(100),
  ...fields,
});

const FED = createNode("fed", { upstream: "feeder" });

it("keeps feeding the same node, although another one is ahead", () => {
  const { topology, snapshot } = buildStandbyCluster({}, { replId: "ba5efeed1", offset: 9e9 });
  expect(selectFedNode(topology, snapshot)).toBe("redis-1");
});

describe("a reload of the fed node", () => {
  it.each<[string, Partial<StandbyNode>, boolean]>([
    ["has the same data", {}, true],
    ["is behind", at(99), false],
    ["has an older chain", at(500, "older", 50), false],
    ["is resynchronizing", { link: "sync" }, false],
    ["is loading", { isLoading: true }, false],
    ["has an unknown position", { position: null }, false],
  ])("if the other node %s", (_, other, expected) => {
    expect(canReload(FED, [createNode("other", other)], true)).toBe(expected);
  });

  it("relies on a node with an unknown position if the fed node cannot finish its chain", () => {
    expect(canReload(FED, [createNode("other", { position: null })], false)).toBe(true);
  });

  it("needs another node unless it is empty", () => {
    expect(canReload({ ...FED, position: null }, [], false)).toBe(false);
    expect(canReload({ ...FED, position: null, hasKeys: false }, [], false)).toBe(true);
  });
});

describe("the other nodes", () => {
  const reloaded = { ...FED, ...at(10, "new", 50) };

  it("are parked while the fed node reloads", () => {
    expect(selectUpstream(createNode("other", { upstream: "fed" }), FED, "reloading")).toBe("parked");
  });

  it.each(["applying", "stopped"] as const)("keep their newer data while the fed node is %s", (state) => {
    expect(selectUpstream(createNode("other"), reloaded, state)).toBe("parked");
    expect(selectUpstream(createNode("other", { position: null }), reloaded, state)).toBe("parked");
  });

  it("copy a whole chain before the next reload, if a crash has erased their position", () => {
    expect(selectUpstream(createNode("other", { position: null }), reloaded, "ended")).toBe("fed");
  });

  it("follow once the fed node has caught up, or at once if they need no full resync", () => {
    expect(selectUpstream(createNode("other"), reloaded, "caught-up")).toBe("fed");
    expect(selectUpstream(createNode("other", at(50)), FED, "applying")).toBe("fed");
  });
});
