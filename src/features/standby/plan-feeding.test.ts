import { expect, it } from "vitest";
import { canReload, selectUpstream, type StandbyNode } from "./plan-feeding.ts";

const crashed: StandbyNode = {
  id: "b",
  upstream: "parked",
  link: "down",
  isLoading: false,
  hasKeys: true,
  position: null,
};
const position = { replId: "one", offset: 2_000, completeUntil: 5_000, lastWriteAt: null };
const fed: StandbyNode = { ...crashed, id: "a", upstream: "feeder", link: "up", position };

it("keeps the data of a crashed node, and reloads, if the fed node cannot finish its chain", () => {
  expect(canReload(fed, [crashed], false)).toBe(true);
  expect(selectUpstream(crashed, fed, "stopped")).toBe("parked");
});

it("copies a whole chain to a crashed node before it reloads", () => {
  expect(canReload(fed, [crashed], true)).toBe(false);
  expect(selectUpstream(crashed, fed, "ended")).toBe("a");
  expect(canReload(fed, [{ ...crashed, position }], true)).toBe(true);
});
