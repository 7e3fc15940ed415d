import { advise, vedette } from "../../base/remedy.ts";
import type { OperationRefusal } from "../cluster-view.ts";
import type { Address, RedisStatus, Snapshot } from "../snapshot.ts";
import type { ExternalMasterStatus } from "./maintenance-status.ts";

/**
 * Returns true if the address is that of the server adopted with `vedette adopt`. That server has the
 * cluster's users, so it may be sent passwords.
 */
export function isExternalMaster(
  { externalMaster }: { externalMaster?: Address | null },
  { host, port }: Address,
): boolean {
  return externalMaster?.host === host && externalMaster.port === port;
}

/**
 * Returns true for a replica of the adopted server that a full resync has left empty. A replica deletes its data before
 * it loads the RDB, and then reports offset 1. If Valkey cannot load the RDB of Redis, that state lasts.
 */
export function isEmptiedByResync(
  snapshot: Pick<Snapshot, "externalMaster">,
  { role, link, replicaOf, offset, keys }: RedisStatus,
): boolean {
  if (role !== "replica" || link === "up" || replicaOf === null || !isExternalMaster(snapshot, replicaOf))
    return false;
  return (offset ?? 0) <= 1 && Object.values(keys ?? {}).every((count) => count === 0);
}

/**
 * Returns a refusal with the command to resume if an adoption or its rollback was interrupted, or null
 * otherwise.
 */
export function checkInterruptedAdoption({
  host,
  port,
  isSynced,
  isRollingBack,
}: ExternalMasterStatus): OperationRefusal | null {
  const server = `${host}:${port}`;
  if (isRollingBack === true)
    return {
      reason: `the rollback of the adoption of ${server} was interrupted`,
      next: advise`run ${vedette`adopt --rollback`} to continue the rollback`,
    };
  if (isSynced) return null;
  return {
    reason: `the adoption of ${server} was interrupted`,
    next: advise`run ${vedette`adopt ${server}`} to continue, or ${vedette`adopt --rollback`} to return that server to its original state`,
  };
}

/** Returns true if an interrupted rollback has pointed the Sentinels to the old server, and no node replies as master. */
export function isPromotionPending(snapshot: Snapshot): boolean {
  const { externalMaster, master, nodes } = snapshot;
  if (externalMaster?.isPromoting !== true || master === null) return false;
  return isExternalMaster(snapshot, master) && nodes.every(({ role }) => role !== "master");
}

/**
 * Returns a refusal if completing a pending promotion could create a second master, or null. A node without a server
 * process is harmless, because safe start makes it follow the Sentinels.
 */
export function checkNoOtherMaster({ nodes, sentinels }: Snapshot): OperationRefusal | null {
  const silent = nodes.find(({ state }) => state === "unreachable" || state === "loading");
  if (silent !== undefined)
    return {
      reason: `${silent.node} is ${silent.state}, and may be a master`,
      next: advise`retry once ${vedette`status`} shows it as up or down`,
    };
  const leader = sentinels.find(({ flags }) => flags.includes("failover_in_progress"));
  if (leader === undefined) return null;
  return {
    reason: `${leader.node} is running a failover`,
    next: advise`retry once ${vedette`status`} shows that it has ended`,
  };
}

/**
 * Returns true if, during an adoption, the master is a server of the old deployment and every Sentinel that reports it
 * considers it down.
 */
export function isAdoptedMasterDown({ externalMaster, master, sentinels }: Snapshot): boolean {
  if (externalMaster == null || master === null || master.node !== null) return false;
  const reporting = sentinels.filter(
    (each) => each.master?.host === master.host && each.master.port === master.port,
  );
  return reporting.length > 0 && reporting.every(({ flags }) => flags.includes("s_down"));
}

/**
 * Returns a refusal with the command that recovers from a master for which `isAdoptedMasterDown` holds, or null. No
 * other operation helps then: stopped old Sentinels still count toward the majority, and a reset needs a master.
 */
export function checkAdoptedMasterUp({ snapshot }: { snapshot: Snapshot }): OperationRefusal | null {
  const { externalMaster, master } = snapshot;
  if (externalMaster == null || master === null || !isAdoptedMasterDown(snapshot)) return null;
  if (isPromotionPending(snapshot))
    return {
      reason: `the rollback to ${master.host}:${master.port} was interrupted, and the cluster has no master`,
      next: advise`run ${vedette`adopt --rollback`} to continue the rollback`,
    };
  return {
    reason: `the Sentinels consider the adopted master ${master.host}:${master.port} down, and no node has replaced it`,
    next: externalMaster.isSynced
      ? advise`if that server is permanently stopped, run ${vedette`adopt --commit`}, which promotes a node; add --accept unreachable if its host is off`
      : advise`the initial sync did not complete: start that server and run ${vedette`adopt ${externalMaster.host}:${externalMaster.port}`}; if its data is gone, run ${vedette`adopt --commit --accept incomplete-sync`}`,
  };
}
