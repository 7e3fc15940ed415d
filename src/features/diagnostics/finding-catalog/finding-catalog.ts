import { STATUS_FINDINGS } from "../../../cluster/finding.ts";
import type { Diagnosis } from "../doctor/diagnosis.ts";
import type { FindingDescription, FindingTopic } from "./finding-description.ts";
import { BACKUP_FINDINGS } from "./backup-findings.ts";
import { CLIENT_FINDINGS } from "./client-findings.ts";
import { CLUSTER_FINDINGS } from "./cluster-findings.ts";
import { HOST_FINDINGS } from "./host-findings.ts";
import { REPLICATION_FINDINGS } from "./replication-findings.ts";
import { RESOURCE_FINDINGS } from "./resource-findings.ts";
import { SECURITY_FINDINGS } from "./security-findings.ts";
import { SENTINEL_FINDINGS } from "./sentinel-findings.ts";
import { SERVICE_FINDINGS } from "./service-findings.ts";

/** The descriptions by topic, in the order of docs/reference/findings.md. */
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
};

/** The type makes a code without a description a compile error. */
const FINDING_CATALOG: Record<Diagnosis["code"], FindingDescription> = {
  ...CLUSTER_FINDINGS,
  ...HOST_FINDINGS,
  ...REPLICATION_FINDINGS,
  ...SENTINEL_FINDINGS,
  ...CLIENT_FINDINGS,
  ...RESOURCE_FINDINGS,
  ...SECURITY_FINDINGS,
  ...SERVICE_FINDINGS,
  ...BACKUP_FINDINGS,
};

export interface FindingCatalogEntry extends FindingDescription {
  /** The commands that report the finding, such as `doctor`. */
  commands: readonly string[];
}

/**
 * Returns the catalog entry of a finding code of `status` or `doctor`, or null for an unknown code.
 *
 * The checks do not import the catalog, so that commands start without evaluating it.
 */
export function getFindingCatalogEntry(code: string): FindingCatalogEntry | null {
  if (!isCatalogCode(code)) return null;
  const commands = code in STATUS_FINDINGS ? ["status", "health", "doctor"] : ["doctor"];
  return { ...FINDING_CATALOG[code], commands };
}

function isCatalogCode(code: string): code is Diagnosis["code"] {
  return Object.hasOwn(FINDING_CATALOG, code);
}
