import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createContext } from "../../engine/context.ts";
import { readFailovers, findUnparsableSentinelLogs } from "./read-failovers.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "vedette-logs-"))));
afterEach(() => rmSync(dir, { recursive: true }));

/** Creates a context in which the log of `redis-sentinel-1` has these lines and no other node has a log. */
function createContextWithLog(...lines: string[]) {
  const file = join(dir, "log");
  writeFileSync(file, lines.map((line) => `${line}\n`).join(""));
  const runtime = createFakeRuntime({
    logs: { listFiles: async (id) => (id === "redis-sentinel-1" ? [file] : []) },
  });
  return createContext(buildDefaultCluster().topology, runtime, NO_SECRETS);
}

const SWITCH_MESSAGE = "+switch-master mymaster 127.0.0.1 6379 127.0.0.1 6381";

it.each([
  ["Redis", `7:X 23 Nov 2026 09:02:05.123 # ${SWITCH_MESSAGE}`],
  ["Valkey with ISO 8601 timestamps", `7:X 2026-11-23T09:02:05.123+01:00 # ${SWITCH_MESSAGE}`],
  [
    "logfmt",
    `pid=7 role=sentinel timestamp="23 Nov 2026 09:02:05.123" level=warning message="${SWITCH_MESSAGE}"`,
  ],
])("reads a failover from a log in this format: %s", async (_, line) => {
  const ctx = createContextWithLog(line);
  expect(await readFailovers(ctx, [], 0)).toMatchObject([{ from: "redis-master", to: "redis-slave-2" }]);
  expect(await findUnparsableSentinelLogs(ctx)).toEqual([]);
});

it("reports a log in an unknown format instead of assuming that it has no failovers", async () => {
  expect(
    await findUnparsableSentinelLogs(createContextWithLog(`{"level":"warning","msg":"${SWITCH_MESSAGE}"}`)),
  ).toEqual(["redis-sentinel-1"]);
  expect(await findUnparsableSentinelLogs(createContextWithLog())).toEqual([]);
});
