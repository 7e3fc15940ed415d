import type { NodeId } from "../../topology/model.ts";
import type { Finding, FindingCode } from "../finding.ts";

/** What `doctor --fix` does by itself: steps that lose nothing, and that can be taken back. */
export type Remedy =
  | { do: "set-config"; node: NodeId; settings: [name: string, value: string][] }
  | { do: "use-passwords"; node: NodeId }
  | { do: "set-users"; nodes: NodeId[] }
  | { do: "set-sentinel"; node: NodeId; option: string; value: string }
  | { do: "start-steward" };

/** A finding with what a person wants to know at three in the morning. */
export interface Diagnosis extends Omit<Finding, "code"> {
  code: FindingCode | DoctorCode;
  /** The risk if nothing is done. */
  risk: string;
  /** The figures behind it, by name; units are in the names. Empty where the message has them all. */
  evidence: Record<string, number | string>;
  remedy: Remedy | null;
}

/** What only `doctor` sees, worst subjects first. As with other findings the codes are a contract. */
export const DOCTOR_CODES = [
  "PLAIN_TEXT_OPEN",
  "FILES_GONE",
  "SYNC_LOOP",
  "MASTER_LOGIN_WRONG",
  "PASSWORD_NOT_IN_FORCE",
  "USERS_DIFFER",
  "CONFIG_UNSAVED",
  "DISK_SPACE",
  "ADDRESS_UNREACHABLE",
  "PROXY_LEADS_NOWHERE",
  "SENTINEL_SETTING",
  "MASTER_PRIORITY_ZERO",
  "SETTING_DRIFT",
  "WRITES_AT_REPLICA",
  "BACKLOG_SMALL",
  "MEMORY_OVERCOMMITTED",
  "FRAGMENTED",
  "EVICTING",
  "CLIENTS_ENDED",
  "CONNECTION_CHURN",
  "SLOW_COMMANDS",
  "BIG_KEYS",
  "LOGINS_REFUSED",
  "DISK_SLOW",
  "CLOCK_SKEW",
  "FILE_LIMIT",
  "HEALTH_CHECK_BLIND",
  "UPGRADE_DUE",
  "SERVICE_BROKEN",
  "BACKUP_IN_FUTURE",
  "BACKUP_UNVERIFIED",
  "BACKUP_OLD",
  "NO_BACKUP",
  "NO_WRITE_FENCE",
  "OVERCOMMIT_OFF",
  "HUGE_PAGES",
  "SOMAXCONN_LOW",
] as const;

export type DoctorCode = (typeof DOCTOR_CODES)[number];
