import type { Action } from "./actions.ts";
import type { Write } from "./data-model.ts";

/** Returns an acknowledged write for a unit test. Its number is also its time, so no two writes overlap. */
export function createWrite(number: number, action: Action, fields: Partial<Write> = {}): Write {
  const times = { sentAt: number, endedAt: number };
  return {
    number,
    action,
    outcome: "acknowledged",
    replicas: 0,
    server: "a",
    dataSet: null,
    ...times,
    ...fields,
  };
}
