import { statSync } from "node:fs";
import path from "node:path";
import { tryOrNull, UsageError } from "../../base/errors.ts";
import { findPathOwners, isInSupervisorPod, WORLD_WRITABLE } from "../../config/load-topology.ts";
import type { Topology } from "../../config/topology.ts";
import { assertTrustedFileOwners } from "../../config/file-ownership.ts";

/**
 * Refuses a state directory that does not exist yet and that any user could create, such as `/tmp/.vedette`. An attacker could create it
 * after the ownership check. Call this before using the state directory; commands that only read the topology do not need it.
 *
 * @throws {UsageError} also if another user has already created that part of the path
 */
export function assertStateDirNotHijackable(topology: Topology): void {
  const self = process.geteuid?.();
  if (self === undefined || isInSupervisorPod()) return;
  // From the root down: an entry can be trusted only after its parent.
  let parent: string = path.sep;
  for (const name of topology.stateDir.split(path.sep).slice(1)) {
    const entry = path.join(parent, name);
    const mode = tryOrNull(() => statSync(parent).mode) ?? 0;
    if ((mode & WORLD_WRITABLE) !== 0) assertEntryReserved(self, entry);
    parent = entry;
  }
}

function assertEntryReserved(self: number, entry: string): void {
  const owners = findPathOwners(entry, "other");
  if (owners.length === 0)
    throw new UsageError(
      `opening the cluster: ${path.dirname(entry)} is world-writable, so another user could create ${entry} and run commands as you`,
      { next: `use a directory of your own, or run: mkdir -m 700 ${entry}` },
    );
  assertTrustedFileOwners(self, owners);
}
