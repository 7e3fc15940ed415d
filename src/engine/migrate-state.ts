import { assertChangedDefaultsChosen } from "../config/changed-defaults.ts";
import { MIGRATIONS } from "../state/migrations.ts";
import { STATE_FORMAT_VERSION } from "../state/state-format.ts";
import type { Clock } from "../base/clock.ts";
import type { Reporter } from "../base/reporter.ts";
import type { Topology } from "../config/topology.ts";
import type { ObservingRuntime } from "../runtimes/runtime.ts";
import { DURABLE_RECORDS } from "./damaged-records.ts";
import { stretchTimeout } from "../base/cpu-starvation.ts";

const STOP_TIMEOUT_MS = 10_000;

interface MigrationContext {
  topology: Topology;
  runtime: ObservingRuntime;
  clock: Clock;
  report: Reporter;
}

/**
 * Migrates the state directory in place if it has an earlier format. The caller holds the lease. Every step can be
 * repeated, so the next operation completes a migration that was killed.
 *
 * @throws {UsageError} before any change, if the new supervisor would apply a default that has changed
 */
export async function migrateState({ topology, runtime, clock, report }: MigrationContext): Promise<void> {
  const { stateDirectory, supervisor, store } = runtime;
  const from = stateDirectory.getUnmigratedFormat();
  if (from === null) return;
  assertChangedDefaultsChosen(topology, stateDirectory.getAppliedDefaultsVersion());
  // The earlier version must never overwrite a migrated record. Its supervisor goes first, because it would seem to
  // run, but fail to archive, once the format is raised.
  const { pid } = await supervisor.getStatus();
  const mustRestart = supervisor.restartOutdated === undefined && pid !== null && pid !== process.pid;
  await (mustRestart ? supervisor.stop(stretchTimeout(STOP_TIMEOUT_MS)) : supervisor.restartOutdated?.());
  await stateDirectory.setUnmigratedFormat(from);
  if (mustRestart) await supervisor.start();
  // A read converts the value. A record that can be rebuilt is converted by its next write.
  for (const record of DURABLE_RECORDS)
    if (MIGRATIONS.some(({ format, records }) => format > from && record.name in records))
      await store.update(record, (value) => value);
  await stateDirectory.setUnmigratedFormat(null);
  const cause = `migrated the state from format ${from} to ${STATE_FORMAT_VERSION}`;
  report(cause);
  await store.appendEvent({
    time: clock.now(),
    kind: "operation",
    operation: "migration",
    ok: true,
    cause,
    by: "vedette",
  });
}
