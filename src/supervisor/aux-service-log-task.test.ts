import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { parseTestTopology } from "../../test/support/fixtures/topology-text.ts";
import type { LogFields } from "../base/reporter.ts";
import { listLogFiles } from "../state/log-files.ts";
import { getStatePaths } from "../state/state-paths.ts";
import { createAuxServiceLogTask } from "./aux-service-log-task.ts";

const OVERSIZED = "x".repeat(2_000);

function setUpTask(getFreeBytes?: () => Promise<number>) {
  const { topology } = parseTestTopology("logs: { maxSize: 1kb }");
  const paths = getStatePaths({ ...topology, stateDir: mkdtempSync(join(tmpdir(), "vedette-log-")) });
  mkdirSync(paths.logs);
  for (const id of ["redis-console", "redis-prometheus", "redis-master"])
    writeFileSync(paths.log(id), OVERSIZED);
  const entries: LogFields[] = [];
  const task = createAuxServiceLogTask(
    topology,
    paths,
    (line, fields) => entries.push({ line, ...fields }),
    getFreeBytes,
  );
  return {
    paths,
    entries,
    run: () => task.run(buildDefaultCluster().snapshot, new AbortController().signal),
    readLogs: (id: string) => listLogFiles(paths.log(id)).map((file) => readFileSync(file, "utf8")),
  };
}

it.each([
  [1000, [OVERSIZED]],
  [0, [OVERSIZED, ""]],
])(
  "rotates the oversized logs of auxiliary services, and those of nodes only for root (uid %d)",
  async (uid, nodeLogs) => {
    const spy = vi.spyOn(process, "geteuid").mockReturnValue(uid);
    onTestFinished(() => spy.mockRestore());
    const { run, readLogs, entries } = setUpTask();
    await run();
    expect(readLogs("redis-console")).toEqual([OVERSIZED, ""]);
    expect(readLogs("redis-prometheus")).toEqual([OVERSIZED, ""]);
    expect(readLogs("redis-master")).toEqual(nodeLogs);
    expect(entries).toEqual([]);
  },
);

it("discards a log and warns if a copy would take more than half of the free space", async () => {
  const { run, readLogs, entries } = setUpTask(vi.fn(async () => 4_000).mockResolvedValueOnce(3_999));
  await run();
  expect(readLogs("redis-console")).toEqual([""]);
  expect(entries).toMatchObject([
    { level: "warn", node: "redis-console", line: expect.stringContaining("discarded") },
  ]);
});

it("rotates the remaining logs if one fails, and then names the failed service", async () => {
  const { run, readLogs } = setUpTask(
    vi.fn(async () => 4_000).mockRejectedValueOnce(new Error("input/output error")),
  );
  await expect(run()).rejects.toThrow("redis-console: input/output error");
  expect(readLogs("redis-prometheus")).toEqual([OVERSIZED, ""]);
});
