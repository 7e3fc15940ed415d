import { expect, it } from "vitest";
import { describeStep, type Step } from "./steps.ts";

it.each<[Step, string]>([
  [{ do: "prepare", node: "a", initialMaster: null }, "bring the configuration of a up to date"],
  [
    { do: "prepare", node: "a", initialMaster: { master: { host: "h", port: 1 }, epoch: 0 } },
    "make the configuration of a (master h:1)",
  ],
  [{ do: "set-desired-state", nodes: ["a"], up: false }, "note that a is meant to be down"],
  [
    { do: "set-desired-state", nodes: ["a"], up: "temporarily-down" },
    "note that a is meant to be down as long as this lasts",
  ],
  [{ do: "set-desired-state", nodes: ["a", "b"], up: true }, "note that a, b are meant to be up"],
  [{ do: "start", node: "a", force: false }, "start a"],
  [{ do: "start", node: "a", force: true }, "start a as master, whatever the Sentinels say"],
  [{ do: "stop", node: "a", mode: "kill", timeoutMs: 1 }, "kill a"],
  [{ do: "stop", node: "a", mode: "graceful", timeoutMs: 1 }, "stop a"],
  [
    { do: "await", condition: "settled", stallTimeoutMs: 1 },
    "wait until every replica is in sync and all Sentinels agree",
  ],
  [{ do: "await", condition: "sentinels-reachable", stallTimeoutMs: 1 }, "wait until every Sentinel answers"],
  [{ do: "delete", resource: { kind: "path", name: "/x y" } }, "delete /x y"],
  [
    { do: "delete", resource: { kind: "volume", name: "redis-master-data" } },
    "delete volume redis-master-data",
  ],
  [{ do: "flush", node: "a", databases: ["db0", "db3"] }, "delete all keys of db0, db3 through a"],
  [{ do: "raise-down-after", ms: 1_800_000 }, "have every Sentinel wait 30m before it takes a node for down"],
  [{ do: "sleep", ms: 30_000 }, "wait 30s"],
])("describes the step $0.do in one sentence", (step, expected) => {
  expect(describeStep(step)).toBe(expected);
});
