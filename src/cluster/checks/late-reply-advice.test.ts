import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";

type Builder = ReturnType<typeof createClusterBuilder>;
type Evidence = { queryFailure: "timeout"; pid: number; isSuspended?: true };

const createSilentNode = (evidence: Evidence) => ({ ...createUnreachableStatus("unreachable"), ...evidence });

function listRestartAdvice({ topology, snapshot }: Builder): string[] {
  return evaluateFindings(topology, snapshot).flatMap(({ code, action }) =>
    action.includes("restart") ? [code] : [],
  );
}

describe.each<[string, (evidence: Evidence) => Builder, string[]]>([
  [
    "a replica that the master needs",
    (evidence) =>
      createClusterBuilder()
        .master("a", { minReplicas: { toWrite: 1, good: 0 } })
        .replica("b", createSilentNode(evidence))
        .sentinels(3),
    ["NODE_UNREACHABLE", "TOO_FEW_REPLICAS"],
  ],
  [
    "a master that cannot be replaced",
    (evidence) => createClusterBuilder().master("a", createSilentNode(evidence)).sentinels(3),
    ["MASTER_DOWN"],
  ],
  [
    "most Sentinels",
    (evidence) =>
      createClusterBuilder()
        .master("a")
        .replica("b")
        .sentinels(1)
        .sentinelDown("s2", evidence)
        .sentinelDown("s3", evidence),
    ["NO_QUORUM", "SENTINEL_DOWN"],
  ],
])("a timeout of %s", (_, build, codes) => {
  it("is no reason to advise a restart", () => {
    expect(listRestartAdvice(build({ queryFailure: "timeout", pid: 7 }))).toEqual([]);
  });

  it("leads to that advice if the process is suspended", () => {
    const advised = listRestartAdvice(build({ queryFailure: "timeout", pid: 7, isSuspended: true }));
    expect(advised).toEqual(expect.arrayContaining(codes));
  });
});

it("advises no restart of Sentinels that have waited long for the master", () => {
  const late = { flags: ["master", "s_down"], lastPingReplyMs: 60_000 };
  expect(listRestartAdvice(createClusterBuilder().master("a").replica("b").sentinels(3, late))).toEqual([]);
});
