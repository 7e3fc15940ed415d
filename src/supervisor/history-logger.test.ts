import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { systemClock } from "../base/clock.ts";
import type { LogFields } from "../base/reporter.ts";
import { createContext } from "../engine/context.ts";
import { NO_SECRETS } from "../runtimes/interface/credentials.ts";
import { createLocalRuntime } from "../runtimes/local/local-runtime.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import { HistoryLogger } from "./history-logger.ts";

function setUpLogger() {
  const stateDir = mkdtempSync(join(tmpdir(), "vedette-history-"));
  const topology = { ...buildDefaultCluster().topology, stateDir };
  const runtime = createLocalRuntime(topology, NO_SECRETS);
  const entries: LogFields[] = [];
  const ctx = createContext(topology, runtime, NO_SECRETS, (line, fields) =>
    entries.push({ line, ...fields }),
  );
  const logger = new HistoryLogger({ ...ctx, clock: { ...systemClock, now: () => 1_000 } });
  return { logger, entries, store: runtime.store };
}

it("logs each event since its start once, with its fields, whichever process recorded it", async () => {
  const { logger, entries, store } = setUpLogger();
  await store.appendEvent({ time: 999, kind: "backup", by: "vedette backup" });
  const failover: HistoryEvent = {
    time: 1_001,
    kind: "failover",
    from: "a",
    to: "b",
    epoch: 2,
    by: "supervisor",
  };
  logger.logNow(failover);
  await store.appendEvent(failover);
  await store.appendEvent({ time: 1_002, kind: "pause", by: "vedette pause" });
  await logger.run();
  await store.appendEvent({ time: 1_003, kind: "writes-stopped", cause: "no master", by: "supervisor" });
  await logger.run();
  expect(entries).toMatchObject([
    { line: "failover a -> b", level: "warn", event: "failover", from: "a", to: "b", epoch: 2 },
    { event: "pause", level: "info", by: "vedette pause", eventTime: "1970-01-01T00:00:01.002Z" },
    { line: "writes-stopped no master", level: "error" },
  ]);
});

it("logs failing writes as an error, unless `up` is still starting the master", () => {
  const { logger, entries } = setUpLogger();
  const outage: HistoryEvent = { time: 1_500, kind: "writes-stopped", periods: [], by: "supervisor" };
  logger.observe({ ...buildDefaultCluster().snapshot, operation: null, observedAt: 2_000 });
  logger.logNow(outage);
  logger.logNow({ ...outage, periods: [{ check: "writes", ok: true, fromMs: 1_000, toMs: 1_500 }] });
  logger.logNow({ ...outage, time: 2_000 });
  expect(entries.map(({ level }) => level)).toEqual(["info", "error", "error"]);
  expect(entries[1]).not.toHaveProperty("periods");
});

it("logs a new cause of failing writes as an error only after `up` has ended", () => {
  const { logger, entries } = setUpLogger();
  logger.observe({ ...buildDefaultCluster().snapshot, operation: null, observedAt: 2_000 });
  for (const time of [1_500, 2_500])
    logger.logNow({
      time,
      kind: "writes-stopped",
      periods: [{ check: "writes", ok: false, fromMs: 1_000, toMs: time }],
      by: "supervisor",
    });
  expect(entries.map(({ level }) => level)).toEqual(["info", "error"]);
});

it.each<[Partial<HistoryEvent>, string]>([
  [{ kind: "node-down", cause: "killed by SIGKILL" }, "warn"],
  [{ kind: "node-down", onRequest: true }, "info"],
  [{ kind: "failover", onRequest: true }, "info"],
  [{ kind: "flush", incident: "dump-1-deletion" }, "warn"],
  [{ kind: "flush", by: "vedette flush-all" }, "info"],
  [{ kind: "operation", ok: true }, "info"],
  [{ kind: "operation", ok: false }, "warn"],
])("logs %j at level %s", (event, level) => {
  const { logger, entries } = setUpLogger();
  logger.logNow({ time: 1_000, kind: "config", by: "supervisor", ...event });
  expect(entries).toMatchObject([{ level }]);
});
