import { describeError } from "../base/errors.ts";
import type { DamagedRecord } from "../cluster/status/maintenance-status.ts";
import {
  EXTERNAL_MASTER_LOGIN_RECORD,
  EXTERNAL_MASTER_RECORD,
  SAVED_USERS_RECORD,
} from "../state/adoption-records.ts";
import { DamagedRecordError, type ClusterStore, type StateRecord } from "../state/cluster-store.ts";
import { RESTORE_RECORD } from "../state/restore-record.ts";
import { PASSWORD_ROTATION_RECORD } from "../state/rotation-record.ts";
import {
  DESIRED_STATE_RECORD,
  DISMISSED_FINDINGS_RECORD,
  FAILOVER_PAUSE_RECORD,
  IMPORTED_BACKUP_ORIGINS_RECORD,
  PREVIOUS_BINARY_RECORD,
  SWITCHOVER_SCHEDULE_RECORD,
} from "../state/state-records.ts";
import { STANDBY_RECORD } from "../state/standby-records.ts";
import { STOPPED_FILES_RECORD } from "../state/stop-record.ts";
import { SWITCHOVER_RECORD } from "../state/switchover-record.ts";

/** The records that Vedette cannot rebuild. Each entry of the lost writes is checked where it is listed. */
export const DURABLE_RECORDS: readonly StateRecord<unknown>[] = [
  RESTORE_RECORD,
  PASSWORD_ROTATION_RECORD,
  FAILOVER_PAUSE_RECORD,
  SWITCHOVER_RECORD,
  SWITCHOVER_SCHEDULE_RECORD,
  EXTERNAL_MASTER_RECORD,
  EXTERNAL_MASTER_LOGIN_RECORD,
  SAVED_USERS_RECORD,
  PREVIOUS_BINARY_RECORD,
  STOPPED_FILES_RECORD,
  IMPORTED_BACKUP_ORIGINS_RECORD,
  DISMISSED_FINDINGS_RECORD,
  DESIRED_STATE_RECORD,
  STANDBY_RECORD,
];

/** Throws the error of a damaged record, so that an operation does not meet it halfway. */
export async function assertRecordsIntact(store: ClusterStore): Promise<void> {
  await Promise.all(DURABLE_RECORDS.map((record) => store.read(record)));
}

/** Lists the damaged records with the way out. */
export async function listDamagedRecords(store: ClusterStore): Promise<DamagedRecord[]> {
  const check = (record: StateRecord<unknown>) =>
    store.read(record).then(
      () => [],
      (error: unknown) =>
        error instanceof DamagedRecordError
          ? [{ name: record.name, problem: describeError(error), next: error.remedy ?? [] }]
          : [],
    );
  return (await Promise.all(DURABLE_RECORDS.map(check))).flat();
}

/** Handles a failed read for an observation, which reports the damage through `listDamagedRecords`. */
export function nullIfDamaged(error: unknown): null {
  if (error instanceof DamagedRecordError) return null;
  throw error;
}
