import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import type { Context } from "./context.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import { filterNotableEvents, formatHistoryRow } from "../features/history/history-entries.ts";
import { recordProgress } from "./operation-progress.ts";

/** Records one event per text, such as `ab` if a and b remain or `b!` for a failure, and returns the history's rows. */
async function listRows(progress: readonly string[]): Promise<string[]> {
  const events: HistoryEvent[] = [];
  const store = { appendEvent: async (event: HistoryEvent) => void events.push(event) };
  const ctx = { runtime: { store }, clock: { now: () => events.length } } as unknown as Context;
  for (const text of progress)
    await recordProgress(
      ctx,
      { operation: "rolling restart", by: "supervisor" },
      text.match(/\w/g) ?? [],
      text.endsWith("!") ? "SIGHUP" : undefined,
    );
  return filterNotableEvents(buildDefaultCluster().topology, events).map(
    (event) => formatHistoryRow({ time: event.time, event }).details,
  );
}

it.each([
  ["finished", ["abc", "bc", "c", ""], ["done"]],
  ["was killed", ["abc", "bc"], ["not finished; remaining: b, c"]],
  ["was stopped", ["abc", "bc", "bc!"], ["stopped: SIGHUP; remaining: b, c"]],
  ["was killed and repeated", ["abc", "bc", "abc", "bc", "c", ""], ["not finished; remaining: b, c", "done"]],
])("shows one entry for each run of a rolling restart that %s", async (_, progress, expected) => {
  expect(await listRows(progress)).toEqual(expected.map((text) => `rolling restart: ${text}`));
});
