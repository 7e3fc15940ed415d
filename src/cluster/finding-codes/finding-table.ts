import type { FindingTopic } from "./finding-definition.ts";
import { BACKUP_FINDINGS } from "./backup-findings.ts";
import { CLIENT_FINDINGS } from "./client-findings.ts";
import { CLUSTER_FINDINGS } from "./cluster-findings.ts";
import { HOST_FINDINGS } from "./host-findings.ts";
import { REPLICATION_FINDINGS } from "./replication-findings.ts";
import { RESOURCE_FINDINGS } from "./resource-findings.ts";
import { SECURITY_FINDINGS } from "./security-findings.ts";
import { SENTINEL_FINDINGS } from "./sentinel-findings.ts";
import { SERVICE_FINDINGS } from "./service-findings.ts";
import { STANDBY_FINDINGS } from "./standby-findings.ts";

/** The definitions by topic, in the order of docs/reference/findings.md. */
export const FINDING_TOPICS: Record<string, FindingTopic> = {
  "Cluster state and configuration": CLUSTER_FINDINGS,
  "Linux hosts": HOST_FINDINGS,
  "Master, replicas and failover": REPLICATION_FINDINGS,
  Sentinels: SENTINEL_FINDINGS,
  Clients: CLIENT_FINDINGS,
  "Memory, disk and host": RESOURCE_FINDINGS,
  Security: SECURITY_FINDINGS,
  "Supervisor, proxy and monitoring": SERVICE_FINDINGS,
  "Backups and restore": BACKUP_FINDINGS,
  Standby: STANDBY_FINDINGS,
};

/** Every finding code. The codes are a stable interface: scripts and alerts refer to them. */
export const FINDINGS = {
  ...CLUSTER_FINDINGS,
  ...HOST_FINDINGS,
  ...REPLICATION_FINDINGS,
  ...SENTINEL_FINDINGS,
  ...CLIENT_FINDINGS,
  ...RESOURCE_FINDINGS,
  ...SECURITY_FINDINGS,
  ...SERVICE_FINDINGS,
  ...BACKUP_FINDINGS,
  ...STANDBY_FINDINGS,
};

/** A code that `vedette status` or `vedette doctor` reports. */
export type AnyFindingCode = keyof typeof FINDINGS;

/** A code that only `vedette doctor` reports. */
export type DoctorFindingCode = {
  [Code in AnyFindingCode]: (typeof FINDINGS)[Code]["reportedBy"] extends "doctor" ? Code : never;
}[AnyFindingCode];

/** A code that `vedette status` reports. */
export type FindingCode = Exclude<AnyFindingCode, DoctorFindingCode>;

/** The codes that `vedette status` reports, most serious first. */
export const FINDING_CODES: readonly FindingCode[] = Object.keys(FINDINGS)
  .filter(isFindingCode)
  .filter((code): code is FindingCode => FINDINGS[code].reportedBy === "status")
  .sort((one, other) => FINDINGS[one].rank - FINDINGS[other].rank);

/** Returns true if the table has this code. */
export function isFindingCode(code: string): code is AnyFindingCode {
  return Object.hasOwn(FINDINGS, code);
}
