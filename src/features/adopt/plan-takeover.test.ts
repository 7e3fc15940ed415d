import { expect, it } from "vitest";
import { renderAdvice } from "../../base/remedy.ts";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { checkPreconditions } from "../../cluster/preconditions/check-preconditions.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { RedisStatus, SentinelStatus } from "../../cluster/snapshot.ts";
import { selectTakeover } from "./plan-takeover.ts";

const OLD = { host: "10.0.0.9", port: 6379 };
const synced = (offset: number) => ({ replId: "old", offset, keys: { db0: 5 } });
const restarted = (keys: number) => ({ replId: `new${keys}`, offset: 0, priority: 0, keys: { db0: keys } });

/** Builds a cluster of the nodes n0, n1, … that replicate from `OLD`. Null is a node that is down. */
function buildAdoption(nodes: (Partial<RedisStatus> | null)[], sentinel: Partial<SentinelStatus> = {}) {
  const builder = createClusterBuilder();
  nodes.forEach((status, i) =>
    status === null ? builder.down(`n${i}`) : builder.replica(`n${i}`, { replicaOf: OLD, ...status }),
  );
  const { topology, snapshot } = builder.sentinels(3, {
    master: OLD,
    masterNode: null,
    monitoredNode: null,
    ...sentinel,
  });
  return { topology, snapshot: { ...snapshot, externalMaster: { ...OLD, isSynced: true } } };
}

it.each<[string, (Partial<RedisStatus> | null)[], object]>([
  ["the highest offset", [synced(1), synced(3), synced(2)], { node: "n1", preserved: [] }],
  [
    "a synced node over a restarted one",
    [restarted(9), synced(1), null],
    { node: "n1", preserved: ["n0", "n2"] },
  ],
  ["a newer node that restarted from its RDB", [synced(1), { ...synced(2), priority: 0 }], { node: "n1" }],
  ["the most keys if all nodes restarted", [restarted(0), restarted(7)], { node: "n1", preserved: ["n0"] }],
  [
    "the later write among equal key counts",
    [
      { ...restarted(7), lastWriteAt: 1 },
      { ...restarted(7), replId: "other", lastWriteAt: 2 },
    ],
    { node: "n1", preserved: ["n0"] },
  ],
  [
    "an older node over a diverged one",
    [synced(1), { ...synced(2), rejectedCommands: 1 }],
    { node: "n0", preserved: ["n1"] },
  ],
  ["a node that is already master", [synced(9), { ...restarted(1), role: "master" }], { node: "n1" }],
  [
    "no node while a stopped one may be newer",
    [restarted(0), null],
    { reason: expect.stringContaining("n1 may have") },
  ],
  [
    "no node if two are master",
    [{ role: "master" }, { role: "master" }],
    { reason: expect.stringContaining("n0 and n1") },
  ],
])("selects %s", (_, nodes, expected) => {
  const { topology, snapshot } = buildAdoption(nodes);
  expect(selectTakeover(topology, snapshot)).toMatchObject(expected);
});

const STOPPED_SENTINELS = { quorumOk: false, otherSentinels: 5 };
const SWITCHOVER = { operation: "switchover", to: null, lastMoveAt: null } as const;

it("advises only the commit after the whole old deployment has stopped", () => {
  const flags = ["master", "s_down", "o_down", "failover_in_progress"];
  const { topology, snapshot } = buildAdoption([synced(1), synced(1)], {
    ...STOPPED_SENTINELS,
    flags,
    replicas: [],
  });
  const nodes = snapshot.nodes.map((node) => ({ ...node, link: "down" as const }));
  const problems = evaluateFindings(topology, { ...snapshot, nodes }).filter(
    ({ severity }) => severity !== "info",
  );
  expect(problems).toMatchObject([
    { code: "MASTER_DOWN", action: expect.stringContaining("adopt --commit") },
  ]);
  for (const intent of [SWITCHOVER, { operation: "reset" } as const])
    expect(renderAdvice(checkPreconditions(topology, snapshot, intent)?.next ?? "")).toContain(
      "vedette adopt --commit",
    );
});

it("advises and allows a reset if only the old Sentinels have stopped", () => {
  const { topology, snapshot } = buildAdoption([synced(1), synced(1)], STOPPED_SENTINELS);
  expect(renderAdvice(checkPreconditions(topology, snapshot, SWITCHOVER)?.next ?? "")).toContain(
    "vedette sentinel reset",
  );
  expect(checkPreconditions(topology, snapshot, { operation: "reset" })).toBeNull();
});
