import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { catchUpArchive, findRestartedPromotableReplica } from "./rolling-restart.ts";

it("chooses the first restarted node with a nonzero priority for an early switchover", () => {
  const yaml = "redis: { nodes: { redis-slave-1: { config: { replica-priority: 0 } } } }";
  const { topology } = parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml");
  const findSuccessor = (...pending: string[]) =>
    findRestartedPromotableReplica(topology, buildDefaultCluster().snapshot, new Set(pending));
  expect(findSuccessor("redis-master", "redis-slave-2", "redis-slave-3")).toBeUndefined();
  expect(findSuccessor("redis-master", "redis-slave-3")).toBe("redis-slave-2");
});

it("only warns if the archiver misses its deadline", async () => {
  const timeout = vi.spyOn(AbortSignal, "timeout").mockReturnValue(AbortSignal.abort());
  onTestFinished(() => timeout.mockRestore());
  const report = vi.fn<(line: string) => void>();
  const topology = { ...buildDefaultCluster().topology, baseDir: import.meta.dirname };
  await catchUpArchive({ topology, report }, new AbortController().signal);
  expect(report).toHaveBeenLastCalledWith(expect.stringMatching(/may have a gap: .* did not finish within/), {
    level: "warn",
  });
});
