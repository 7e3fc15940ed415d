import { expect, it } from "vitest";
import { describeStep, type Step } from "./steps.ts";

it.each<[Step, string]>([
  [{ do: "prepare", node: "a", initialMaster: null }, "update the configuration of a"],
  [
    { do: "prepare", node: "a", initialMaster: { master: { host: "h", port: 1 }, epoch: 0 } },
    "create the configuration of a (master h:1)",
  ],
  [{ do: "set-desired-state", nodes: ["a"], up: false }, "set the desired state of a to stopped"],
  [
    { do: "set-desired-state", nodes: ["a"], up: "temporarily-down" },
    "set the desired state of a to stopped until this operation ends",
  ],
  [{ do: "set-desired-state", nodes: ["a", "b"], up: true }, "set the desired state of a, b to running"],
  [{ do: "start", node: "a", force: false }, "start a"],
  [{ do: "start", node: "a", force: true }, "start a as master, overriding the Sentinels"],
  [{ do: "stop", node: "a", mode: "kill", timeoutMs: 1 }, "kill a"],
  [{ do: "stop", node: "a", mode: "graceful", timeoutMs: 1 }, "stop a"],
  [
    { do: "await", condition: "settled", stallTimeoutMs: 1 },
    "wait until every replica is in sync and all Sentinels agree",
  ],
  [
    { do: "await", condition: "sentinels-reachable", stallTimeoutMs: 1 },
    "wait until every Sentinel responds",
  ],
  [{ do: "delete", resource: { kind: "path", name: "/x y" } }, "delete /x y"],
  [
    { do: "delete", resource: { kind: "volume", name: "redis-master-data" } },
    "delete volume redis-master-data",
  ],
  [{ do: "flush", node: "a", databases: ["db0", "db3"] }, "delete all keys in db0, db3 on a"],
  [{ do: "raise-down-after", ms: 1_800_000 }, "raise down-after-milliseconds to 30m on every Sentinel"],
  [{ do: "sleep", ms: 30_000 }, "wait 30s"],
])("describes the step $0.do in one sentence", (step, expected) => {
  expect(describeStep(step)).toBe(expected);
});
