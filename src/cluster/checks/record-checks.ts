import type { Snapshot } from "../snapshot.ts";
import { createFinding, type Finding } from "../finding.ts";

/** Reports each state record that cannot be read or rebuilt. */
export function checkStateRecords({ damagedRecords = [] }: Snapshot): Finding[] {
  return damagedRecords.map(({ problem, next }) =>
    createFinding("STATE_RECORD_DAMAGED", "error", null, {
      message: `a state record is damaged: ${problem}`,
      action: next,
    }),
  );
}
