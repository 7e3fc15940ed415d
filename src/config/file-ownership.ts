import { UsageError } from "../base/errors.ts";
import { advise, shell } from "../base/remedy.ts";
import { listParentDirs } from "../base/paths.ts";
import { isOnWorkstation, type Topology } from "./topology.ts";

const ROOT_UID = 0;

/** A file or directory whose owner controls which commands Vedette executes. */
export interface PathOwnership {
  path: string;
  uid: number;
  /**
   * `topology` is the configuration file or its directory, and `state` is the state directory. `other` is an
   * included file or the parent of the state directory; it must be trusted too, but never selects the user
   * that root switches to.
   */
  role: "topology" | "state" | "other";
}

/**
 * Returns the directories whose owners must be trusted. These include `baseDir`, because relative paths are
 * resolved against it.
 */
export function listOwnerCheckedDirectories(
  topology: Topology,
  currentUid: number,
): Omit<PathOwnership, "uid">[] {
  const { baseDir, stateDir } = topology;
  if (isOnWorkstation(topology)) return [{ path: baseDir, role: "topology" }];
  // On a plain host, the service user may own a higher directory, and could replace the state directory after the check.
  const isRootOnHost = currentUid === ROOT_UID && topology.localHost !== null;
  return [
    { path: baseDir, role: "topology" },
    { path: stateDir, role: "state" },
    ...listParentDirs(stateDir)
      .slice(0, isRootOnHost ? undefined : 1)
      .map((path) => ({ path, role: "other" as const })),
  ];
}

/**
 * Thrown when root opens another user's cluster. The CLI reruns the command as `uid`; all other
 * callers treat it as a failure.
 */
export class MustRunAsClusterOwnerError extends UsageError {
  constructor(
    readonly uid: number,
    path: string,
  ) {
    super(`opening the cluster as root: ${path} belongs to uid ${uid}, who could run commands as root`, {
      next: advise`run the command as that user: ${shell`sudo -u ${`#${uid}`} COMMAND`}`,
    });
  }
}

/**
 * Checks that the current user can safely execute the commands that a cluster's files specify: every path
 * must belong to that user or to root.
 *
 * @throws `MustRunAsClusterOwnerError` if the current user is root and the cluster belongs to exactly one other
 *   user
 * @throws {UsageError} in all other cases where a path belongs to another user
 */
export function assertTrustedFileOwners(currentUid: number, paths: readonly PathOwnership[]): void {
  const foreign = paths.filter(({ uid }) => uid !== ROOT_UID && uid !== currentUid);
  const [first] = foreign;
  if (first === undefined) return;
  const owner = foreign.find(({ role }) => role !== "other");
  if (currentUid !== ROOT_UID || owner === undefined)
    throw new UsageError(
      `opening the cluster: ${first.path} belongs to uid ${first.uid}, who could run commands as you (uid ${currentUid})`,
      {
        next: advise`run the command as that user (${shell`sudo -u ${`#${first.uid}`} COMMAND`}), or review the contents and run ${shell`sudo chown -h ${currentUid} ${first.path}`}`,
      },
    );
  // A state directory that belongs to root is also a conflict, because the cluster's owner could not use it.
  const conflict =
    foreign.find(({ uid }) => uid !== owner.uid) ??
    paths.find(({ role, uid }) => role === "state" && uid === ROOT_UID);
  if (conflict === undefined) throw new MustRunAsClusterOwnerError(owner.uid, owner.path);
  throw new UsageError(
    `opening the cluster: ${owner.path} belongs to uid ${owner.uid} and ${conflict.path} to uid ${conflict.uid}, so one user could run commands as the other`,
    {
      next: advise`review the contents and give both the same owner, for example with ${shell`chown -h ${conflict.uid} ${owner.path}`}`,
    },
  );
}
