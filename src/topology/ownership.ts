import { dirname } from "node:path";
import { UsageError } from "../errors.ts";
import type { Topology } from "./model.ts";

const ROOT_UID = 0;

/** A file or directory whose owner controls which programs Vedette executes. */
export interface OwnedPath {
  path: string;
  uid: number;
  /**
   * `topology`: the topology file or its directory. `state`: the state directory. `other`: an included file or the parent of the state
   * directory; these must be trusted too, but they never select the user that root switches to.
   */
  role: "topology" | "state" | "other";
}

/** Returns the directories whose owners must be trusted. Relative paths in the topology start from `baseDir`. */
export function listCheckedDirectories({ baseDir, stateDir }: Topology): Omit<OwnedPath, "uid">[] {
  return [
    { path: baseDir, role: "topology" },
    { path: stateDir, role: "state" },
    { path: dirname(stateDir), role: "other" },
  ];
}

/** Root opened another user's cluster. The CLI switches to `uid` and runs the command again; for all other callers this is a refusal. */
export class OwnerSwitchRequiredError extends UsageError {
  constructor(
    readonly uid: number,
    path: string,
  ) {
    super(`opening the cluster as root: ${path} belongs to uid ${uid}, who could run commands as root`, {
      next: `run this program as that user: sudo -u '#${uid}' COMMAND`,
    });
  }
}

/**
 * Checks that the user `self` may execute what a cluster's files name: every path must belong to that user or to root.
 *
 * @throws {OwnerSwitchRequired} if `self` is root and the cluster belongs to exactly one other user
 * @throws {UsageError} for any other path that belongs to another user
 */
export function assertTrustedOwners(currentUid: number, paths: readonly OwnedPath[]): void {
  const foreign = paths.filter(({ uid }) => uid !== ROOT_UID && uid !== currentUid);
  const [first] = foreign;
  if (first === undefined) return;
  const owner = foreign.find(({ role }) => role !== "other");
  if (currentUid !== ROOT_UID || owner === undefined)
    throw new UsageError(
      `opening the cluster: ${first.path} belongs to uid ${first.uid}, who could run commands as you (uid ${currentUid})`,
      {
        next: `run the command as that user (sudo -u '#${first.uid}' vedette ...), or review the contents and run: sudo chown -h ${currentUid} ${first.path}`,
      },
    );
  // The owner could not use a state directory that belongs to root.
  const conflict =
    foreign.find(({ uid }) => uid !== owner.uid) ??
    paths.find(({ role, uid }) => role === "state" && uid === ROOT_UID);
  if (conflict === undefined) throw new OwnerSwitchRequiredError(owner.uid, owner.path);
  throw new UsageError(
    `opening the cluster: ${owner.path} belongs to uid ${owner.uid} and ${conflict.path} to uid ${conflict.uid}, so one user could run commands as the other`,
    {
      next: `review the contents and give both the same owner, for example: chown -h ${conflict.uid} ${owner.path}`,
    },
  );
}
