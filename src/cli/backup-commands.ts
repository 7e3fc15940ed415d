import { DRY_RUN_OPTION, JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";

const TO_OPTION = [
  "--to <location>",
  "another place than the one in vedette.yaml: a directory, or s3://bucket/folder",
] as const;
const IDENTITY_OPTION = ["--identity <file>", "age identities, to open an encrypted backup"] as const;
const FULL_OPTION = ["--full", "read every key for the digest, instead of some"] as const;

/** The backup and restore commands. */
export const BACKUP_COMMANDS = defineCommandGroup("Data", [
  {
    usage: "backup",
    summary: "save all data from the most caught-up replica, and prove it by loading it",
    common: true,
    options: [
      ["--from <node>", "from this node"],
      TO_OPTION,
      FULL_OPTION,
      ["--scheduled", "have Vedette's supervisor make the scheduled one now, with its own credentials"],
      ["--cron", "print lines for cron and units for systemd that do it by a schedule, instead"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/backup/backup-command.ts")).runBackupCommand,
  },
  {
    usage: "backup list",
    summary: "every backup: size, age, whether it is good",
    options: [
      ["--skip-hidden", "do not search a versioned bucket for backups behind delete markers"],
      TO_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupListCommand,
  },
  {
    usage: "backup archive",
    summary: "add what is new in append-only files to the archive, as the supervisor does all the time",
    options: [TO_OPTION, JSON_OPTION],
    load: async () => (await import("../features/backup/backup-archive-command.ts")).runBackupArchiveCommand,
  },
  {
    usage: "backup show <id>",
    summary: "one backup: where it is from and what is in it; latest is the newest good one",
    options: [TO_OPTION, JSON_OPTION],
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupShowCommand,
  },
  {
    usage: "backup verify [ids...]",
    summary: "load backups into a server of their own and compare them with their source",
    options: [["--all", "every one"], FULL_OPTION, IDENTITY_OPTION, TO_OPTION, JSON_OPTION],
    load: async () => (await import("../features/backup/backup-command.ts")).runBackupVerifyCommand,
  },
  {
    usage: "backup prune",
    summary: "show which backups may go and why the others stay",
    options: [["--apply", "delete those that may go"], TO_OPTION, JSON_OPTION],
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupPruneCommand,
  },
  {
    usage: "backup delete <ids...>",
    summary: "delete backups; not the last good one",
    options: [["--force", "even the last good one"], TO_OPTION, JSON_OPTION],
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupDeleteCommand,
  },
  {
    usage: "backup release <ids...>",
    summary: "let backups go that are kept since many keys went after them: it was meant so",
    options: [TO_OPTION, JSON_OPTION],
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupReleaseCommand,
  },
  {
    usage: "backup import <name>",
    summary: "make what a lost cluster has left this cluster's own, as backup list names it",
    options: [TO_OPTION, JSON_OPTION],
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupImportCommand,
  },
  {
    usage: "restore [id]",
    summary: "put a backup (or a dump.rdb of anybody) in the place of all data, which is kept until --commit",
    options: [
      ["--commit", "delete the data that was kept: there is no way back then"],
      ["--rollback", "bring it back"],
      ["--resume", "go on with a restore that was cut short"],
      [
        "--to-time <time>",
        "the cluster's data at that time, from the archive: 2026-01-31T12:00:03Z, or 10m ago as 10m",
      ],
      ["--node <node>", "the node that gets the data and is master then"],
      ["--parallel <n>", "how many replicas copy the data at a time; all of them unless given"],
      ["--keep-expired", "keys that have run out since the backup come back, without a lifetime"],
      ["--force", "restore a backup that fails verification, if its checksum matches"],
      ["--ignore-capacity", "restore even if the estimated memory or disk space is not free"],
      ["--into <file>", "into another cluster, named by its file"],
      ["--inspect", "redis-cli on a server that has loaded it; no cluster is touched"],
      TO_OPTION,
      IDENTITY_OPTION,
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/backup/restore/restore-command.ts")).runRestoreCommand,
  },
]);
