import { advise, setting, type Advice } from "../../base/remedy.ts";
import type { RuntimeKind, Topology } from "../../config/topology.ts";

const STORES_BACKUPS_IN_POD: Record<RuntimeKind, boolean> = {
  local: false,
  docker: false,
  hosts: false,
  kubernetes: true,
};

/** Returns true if the configured backup store is a directory whose disk may not be mounted. A pod never starts without its volume. */
export function canBackupDiskBeMissing({ runtime, backup }: Topology): boolean {
  return backup.s3 === null && !STORES_BACKUPS_IN_POD[runtime];
}

/** Returns a warning if the configured backup store is the volume of the supervisor's pod, or else null. */
export function findBackupLocationRisk({
  runtime,
  backup,
  kubernetes,
}: Topology): { message: string; remedy: Advice } | null {
  if (!STORES_BACKUPS_IN_POD[runtime] || backup.s3 !== null) return null;
  const loss = kubernetes.persistence ? "can be lost with its Kubernetes node" : "is deleted with its pod";
  return {
    message: `backups are stored only on the supervisor's volume, which ${loss}`,
    remedy: advise`set ${setting("backup.s3")} to store backups elsewhere`,
  };
}

/** Returns true if the backups are encrypted, and the cluster has a password or a certificate. */
export function shouldSaveCredentials({ backup, security }: Topology): boolean {
  return backup.recipients.length > 0 && (security.auth !== "off" || security.tls !== null);
}
