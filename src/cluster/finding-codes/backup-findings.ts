import type { FindingTopic } from "./finding-definition.ts";

export const BACKUP_FINDINGS = {
  RESTORE_UNFINISHED: {
    rank: 40,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "the nodes hold a mix of old and restored data, so no node is allowed to start",
    meaning:
      "A restore is in progress or was interrupted. The nodes may hold a mix of old and restored data, so they cannot be started.",
    action:
      "Wait for a running restore to finish. After an interruption, run `vedette restore --resume` to continue, or `vedette restore --rollback` to return to the old data.",
  },
  RESTORE_NOT_COMMITTED: {
    rank: 800,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "the old data uses disk space, and no other restore can start",
    meaning:
      "A restore is complete, and the previous data is still on disk. No other restore can start until you commit or roll back this one.",
    action:
      "Check the restored data. Then run `vedette restore --commit` to keep it, or `vedette restore --rollback` to return to the old data.",
  },
  BACKUP_FAILED: {
    rank: 730,
    reportedBy: "status",
    group: "backups",
    severities: ["warning", "info"],
    risk: "a restore would have to use an older backup",
    meaning:
      "The last scheduled backup failed. A manual backup does not clear the finding, because it may use different credentials. With the default schedule, the finding is informational.",
    action: "Fix the cause in the message, then run `vedette backup --scheduled`.",
  },
  BACKUP_MISSING: {
    rank: 735,
    reportedBy: "status",
    group: "backups",
    severities: ["warning"],
    risk: "a restore would have to use an older backup, if one is left",
    meaning:
      "The cluster's newest backup has vanished from the store, and the cluster has not deleted it. The finding ends when that backup returns, or with the next backup.",
    action:
      "If the store's disk is not mounted, mount it. Otherwise, run `vedette backup --force`, and find out what deletes files there, such as a cleanup job or a lifecycle rule.",
  },
  PRUNE_FAILED: {
    rank: 740,
    reportedBy: "status",
    group: "backups",
    severities: ["warning", "info"],
    risk: "backups accumulate until there is no space for the next one",
    meaning:
      "Old backups could not be deleted after the scheduled backup. With the default schedule, the finding is informational.",
    action:
      "Fix the cause in the message, then run `vedette backup --scheduled`. With S3 Object Lock, set `backup.keep` to keep backups for longer than the lock.",
  },
  CREDENTIALS_NOT_SAVED: {
    rank: 755,
    reportedBy: "status",
    group: "backups",
    severities: ["warning"],
    risk: "if the cluster is lost, its clients may need new passwords and a new CA",
    meaning:
      "The backups are encrypted, but the current passwords and CA could not be saved in the backup store. The store may have older ones.",
    action:
      "Fix the cause in the message. The supervisor retries every 30 seconds, and `vedette backup` saves them too.",
  },
  ARCHIVE_BEHIND: {
    rank: 750,
    reportedBy: "status",
    group: "backups",
    severities: ["warning"],
    risk: "point-in-time recovery cannot restore the most recent writes",
    meaning:
      "The AOF archive is behind by more than three times `backup.archiveInterval` and more than 15 seconds (3 minutes while a run is in progress), or ends in the future. Point-in-time recovery cannot restore the most recent writes. The finding appears earlier if a node has used half of its disk space for unarchived writes, and also if the last run left a gap because the nodes no longer had the files.",
    action:
      "Run `vedette backup archive` to retry and see the error. If the message names disk space, free some on the nodes.",
  },
  DRILL_FAILED: {
    rank: 770,
    reportedBy: "status",
    group: "backups",
    severities: ["warning"],
    risk: "a restore may fail when it is needed",
    meaning:
      "The last restore test found the archive or the newest backup damaged or stale, or the scheduled test could not finish. The finding ends when a test passes.",
    action:
      "Run `vedette test-restore` to see the cause. If the data in the store is damaged, run `vedette backup` and `vedette backup verify --all`, and test again.",
  },
  RESTORE_TEST_DUE: {
    rank: 775,
    reportedBy: "status",
    group: "backups",
    severities: ["info"],
    risk: "a damaged backup or a lost private key stays unnoticed until a restore fails",
    meaning:
      "`backup.drill` is set, but the backups are encrypted and the cluster has no private key, so the supervisor skips the restore test. No test has passed in the last 35 days.",
    action:
      "Run `vedette test-restore --identity FILE` on the machine that has the private key and `vedette.yaml`. You can set `backup.identityFile` instead, or `kubernetes.identitySecret` on Kubernetes.",
  },
  NO_BACKUP: {
    rank: 1290,
    reportedBy: "doctor",
    severities: ["info", "warning"],
    risk: "data that is deleted by mistake cannot be recovered, because deletions are replicated",
    meaning: "The cluster has no backup. The finding is a warning if the backup store cannot be accessed.",
    action: "Run `vedette backup`, and set `backup.schedule`. `vedette backup list` shows an access error.",
  },
  BACKUP_OLD: {
    rank: 1280,
    reportedBy: "doctor",
    severities: ["warning", "info"],
    risk: "a restore would lose all writes since that backup",
    meaning:
      "The newest verified backup is older than two intervals of `backup.schedule`. Without a schedule, the finding is informational and the limit is 7 days.",
    action: "Run `vedette backup`. Run `vedette logs supervisor` to see why no scheduled backup was created.",
  },
  BACKUP_UNVERIFIED: {
    rank: 1270,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "an unverified backup may fail to load when you need to restore it",
    meaning: "The newest backup has not been verified, so it may fail to load.",
    action: "Run `vedette backup verify --all`, or create a new backup with `vedette backup`.",
  },
  BACKUP_IN_FUTURE: {
    rank: 1260,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "a clock was wrong when the backup was created, or an attacker wants it to appear as the newest; Vedette never selects it as the latest backup or prunes other backups because of it",
    meaning:
      "A backup has a creation time in the future. A clock was wrong, or an attacker wants the backup to appear as the newest. Vedette never selects it as `latest`.",
    action:
      "Correct this host's clock if it is wrong. Otherwise, find out who created the backup, and run `vedette backup delete ID`.",
  },
} satisfies FindingTopic;
