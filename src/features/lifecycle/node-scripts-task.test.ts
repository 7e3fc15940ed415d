import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { getScriptVersion } from "../../runtimes/control-plane/package-files.ts";
import { LocalNodeDataFileManager } from "../../runtimes/local/local-data.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { SCRIPT_PROBLEMS_RECORD } from "../../state/state-records.ts";
import { NodeScriptsTask } from "./node-scripts-task.ts";

/** Creates a cluster whose master has an observer of this version. The replicas' observers are current, and work. */
function setUp(version = getScriptVersion("node-start.sh")) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-scripts-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { topology, snapshot } = buildDefaultCluster();
  for (const status of snapshot.nodes) status.runId = status.node;
  const [masterFile = "", ...replicaFiles] = topology.redis.nodes.map((node, index) => {
    node.dataDir = join(dir, node.id);
    mkdirSync(join(node.dataDir, "held/current"), { recursive: true });
    const file = join(
      node.dataDir,
      `held/current/observer.${index === 0 ? version : getScriptVersion("node-start.sh")}`,
    );
    writeFileSync(file, "");
    return file;
  });
  const store = createMemoryStore();
  const data = new LocalNodeDataFileManager(topology, getStatePaths(topology));
  let seconds = 0;
  const clock = { monotonic: () => seconds * 1000 };
  const task = new NodeScriptsTask({ topology, runtime: { store, data }, clock } as unknown as Context);

  /** Observes the cluster `count` times, and returns the findings about scripts. */
  return async (
    count: number,
    {
      works = false,
      stepSeconds = 1,
      master = {},
    }: { works?: boolean; stepSeconds?: number; master?: Partial<RedisStatus> } = {},
  ) => {
    const nodes = snapshot.nodes.map((each, index) => (index === 0 ? { ...each, ...master } : each));
    const observe = async () => ({
      ...snapshot,
      nodes,
      scriptProblems: await store.read(SCRIPT_PROBLEMS_RECORD),
    });
    for (let i = 0; i < count; i++) {
      seconds += stepSeconds;
      for (const file of works ? [masterFile, ...replicaFiles] : replicaFiles)
        utimesSync(file, seconds, seconds);
      const current = await observe();
      task.observe(current);
      await task.run(current);
    }
    return evaluateFindings(topology, await observe())
      .filter(({ code }) => code.startsWith("NODE_SCRIPT"))
      .map(({ severity, action }) => `${severity}: ${action}`);
  };
}

it("reports a script without a heartbeat for 30 s, until it works again or the node restarts", async () => {
  const run = setUp();
  expect(await run(30)).toEqual([]);
  expect(await run(1)).toEqual(["warning: vedette restart redis-master"]);
  expect(await run(0, { master: { runId: "restarted" } })).toEqual([]);
  expect(await run(30, { works: true })).toEqual([]);
});

it("does not blame the script while its server hangs or the host is suspended", async () => {
  const run = setUp();
  await run(1);
  await run(29, { master: { state: "unreachable" } });
  expect(await run(1)).toEqual([]);
  expect(await run(2, { stepSeconds: 60 })).toEqual([]);
});

it("reports a working script of another version as information", async () => {
  expect(await setUp("other")(31, { works: true })).toEqual(["info: vedette restart"]);
});
