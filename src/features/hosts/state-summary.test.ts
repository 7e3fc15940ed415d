import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { ClusterStateFile } from "../../runtimes/hosts/cluster-state-file.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { selectProbedHost, sortReplicaHostsFirst } from "./forward-command.ts";
import { formatStateSummaryProbe, parseStateSummary } from "./state-summary.ts";

const createSummary = (token: number, ...excluded: string[]) => ({
  id: "x",
  revision: { token, write: 1 },
  excluded,
});

it("reads the summary of the state that an agent has saved, without the passwords", async () => {
  const stateDir = mkdtempSync(join(tmpdir(), "vedette-state-"));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const topology = { ...createTestDeployment().topology, stateDir };
  const probe = () =>
    execFileSync("sh", ["-c", formatStateSummaryProbe(topology, "")], { encoding: "utf8" }).slice(
      "state ".length,
      -1,
    );
  expect(parseStateSummary(probe())).toBeNull();
  const summary = createSummary(3, "a", "b");
  await new ClusterStateFile(getStatePaths(topology)).write({
    files: { "secrets/app": "top-secret" },
    ...summary,
  });
  expect(parseStateSummary(probe())).toEqual(summary);
  expect(probe()).not.toContain("top-secret");
});

it.each([
  ["the first host if all are current", {}, {}, "a"],
  ["the first host if an operation is still writing", {}, { state: createSummary(2) }, "a"],
  ["another host if the first missed an operation", {}, { state: createSummary(2, "a") }, "b"],
  ["another host if the first has no state", { state: null }, {}, "b"],
  ["another host if the first missed a deployment", {}, { revision: 2 }, "b"],
  ["another host if the first has no agent", { hasAgent: false }, {}, "b"],
])("runs a command on %s", (_, first, second, expected) => {
  const host = { hasAgent: true, revision: 1, state: createSummary(1) };
  expect(
    selectProbedHost([
      { ...host, name: "a", ...first },
      { ...host, name: "b", ...second },
    ])?.name,
  ).toBe(expected);
});

it("prefers a replica's host for a temporary server, and keeps the order if the master is unknown", () => {
  const { topology } = createTestDeployment();
  const sessions = topology.hosts.map((host) => ({ host }));
  const [first, ...others] = sessions;
  expect(sortReplicaHostsFirst(topology, sessions, topology.redis.nodes[0].id)).toEqual([...others, first]);
  expect(sortReplicaHostsFirst(topology, sessions, null)).toEqual(sessions);
});
