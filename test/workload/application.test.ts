import { expect, it } from "vitest";
import { listChanges, listCommands, type Action } from "./actions.ts";
import { Application } from "./application.ts";

const MB = 1024 * 1024;
const SHAPE = { fillBytes: MB, bytesPerSecond: 0, clients: 2, cacheFlushMs: null };
const START = 1_000_000;

const countBytes = (actions: readonly Action[]) =>
  actions.flatMap((action, number) => listCommands({ number, action }).flat()).join("").length;

/** Returns the writes of two clients during some seconds, without those of the workers. */
function takeTurns(application: Application, seconds: number, from = START): Action[] {
  return Array.from({ length: seconds * 50 }, (_, turn) => application.takeTurn(from + 20 * turn)).filter(
    (turn) => turn.kind !== "work",
  );
}

it("fills the cluster to the requested level", () => {
  expect(countBytes(new Application(SHAPE).listFillActions(START)) / MB).toBeCloseTo(1.1, 1);
});

it.each([0.1, 4])("writes %s MB per second", (rate) => {
  const application = new Application({ ...SHAPE, bytesPerSecond: rate * MB });
  takeTurns(application, 1);
  const pages = takeTurns(application, 5, START + 1_000).filter(({ kind }) => kind === "cache-pages");
  expect(countBytes(pages) / (5 * rate * MB)).toBeCloseTo(1, 1);
});

it("sends no burst after an outage", () => {
  const application = new Application({ ...SHAPE, bytesPerSecond: MB });
  takeTurns(application, 1);
  expect(countBytes(takeTurns(application, 1, START + 60_000))).toBeLessThan(2.1 * MB);
});

it("keeps the fill level although remembered users log out", () => {
  const application = new Application({ ...SHAPE, fillBytes: 64 * 1024 });
  const sessions = new Set<string>();
  const apply = (action: Action) => {
    for (const { key, value } of listChanges({ number: 0, action }))
      if (value === null) sessions.delete(key);
      else if (action.kind === "save-sessions" && action.expiresAt > START + 3_600_000) sessions.add(key);
  };
  application.listFillActions(START).forEach(apply);
  const filled = sessions.size;
  takeTurns(application, 300).forEach(apply);
  expect(filled - sessions.size).toBe(8);
});
