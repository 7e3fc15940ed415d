import { advise, vedette } from "../../base/remedy.ts";
import type { OperationRefusal } from "../cluster-view.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";

/**
 * Returns true for a replica that has rejected a replicated command. It advances its offset anyway (`afterErrorReply` in
 * networking.c), so equal offsets do not show that it has its master's data.
 */
export function hasDiverged({ role, rejectedCommands }: RedisStatus): boolean {
  return role === "replica" && (rejectedCommands ?? 0) > 0;
}

/** Describes the commands that a node has rejected, such as `redis-2 has rejected 1 replicated command`. */
export function describeRejectedCommands(node: string, count: number): string {
  return `${node} has rejected ${count} replicated ${count === 1 ? "command" : "commands"}`;
}

/** Returns the refusal for an operation that would rely on the data of a replica that has rejected `count` commands. */
export function refuseDivergedReplica(node: string, count: number): OperationRefusal {
  return {
    reason: `${describeRejectedCommands(node, count)}, so its data may differ from the master's`,
    next: advise`find the cause with ${vedette`logs ${node}`} and correct it, then run ${vedette`reinit ${node}`}`,
  };
}

/** Refuses a replica that has diverged from its master. */
export function checkNotDiverged(status: RedisStatus): OperationRefusal | null {
  return hasDiverged(status) ? refuseDivergedReplica(status.node, status.rejectedCommands ?? 0) : null;
}

/** Refuses if any replica has diverged from its master. */
export function checkNoReplicaDiverged({ nodes }: Pick<Snapshot, "nodes">): OperationRefusal | null {
  const diverged = nodes.find(hasDiverged);
  return diverged === undefined ? null : checkNotDiverged(diverged);
}
