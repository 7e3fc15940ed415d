import { DRY_RUN_OPTION, JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";
import {
  IN_CLUSTER_WITH_BACKUPS,
  IN_CLUSTER_WITH_TEMPORARY_SERVER,
  READS_BACKUPS,
  READS_BACKUPS_WITH_TEMPORARY_SERVER,
  RESTORE_ROUTES,
} from "./command-routes.ts";

const STORE_OPTION = [
  "--store <location>",
  "use this backup store instead of the one in vedette.yaml: a directory or s3://bucket/folder",
] as const;
const IDENTITY_OPTION = [
  "--identity <file>",
  "age identity file for decrypting an encrypted backup",
] as const;
const FROM_CLUSTER_OPTION = [
  "--from-cluster <name>",
  "read the backups and archive of this other cluster (see `backup list`); needs only read access",
] as const;
const FULL_OPTION = ["--full", "compute the digest from all keys instead of a sample"] as const;

/** The backup and restore commands. */
export const BACKUP_COMMANDS = defineCommandGroup("Data", [
  {
    usage: "backup",
    summary: "back up the most up-to-date replica, and verify the backup by loading it",
    common: true,
    options: [
      ["--from <node>", "back up this node"],
      STORE_OPTION,
      FULL_OPTION,
      ["--force", "start a new store if backup.dir has lost all files of this cluster"],
      ["--scheduled", "run the scheduled backup now, in the supervisor and with its credentials"],
      JSON_OPTION,
    ],
    // Passed by the console.
    hiddenFlags: ["--progress"],
    runs: IN_CLUSTER_WITH_TEMPORARY_SERVER,
    load: async () => (await import("../features/backup/backup-command.ts")).runBackupCommand,
  },
  {
    usage: "backup list",
    summary: "list backups and safety copies with their size, age and state",
    options: [
      [
        "--skip-hidden",
        "do not search a versioned bucket for backups behind delete markers, or the nodes for safety copies",
      ],
      FROM_CLUSTER_OPTION,
      STORE_OPTION,
      JSON_OPTION,
    ],
    runs: READS_BACKUPS,
    load: async () => (await import("../features/stored-backups/list-command.ts")).runBackupListCommand,
  },
  {
    usage: "backup archive",
    summary: "archive new AOF data now (the supervisor does this continuously)",
    options: [STORE_OPTION, JSON_OPTION],
    hiddenFlags: ["--worker", "--final", "--before-scale-down"],
    runs: IN_CLUSTER_WITH_BACKUPS,
    load: async () => (await import("../features/archive/backup-archive-command.ts")).runBackupArchiveCommand,
  },
  {
    usage: "backup writes",
    summary: "count or list the archive's writes, to find when a mistake began and what it wrote",
    options: [
      ["--since <time>", "start at this time: 2026-01-31T12:00:03Z, or 1h for an hour ago (default: 10m)"],
      ["--until <time>", "with --since, end with this second (default: the end of the archive)"],
      ["--keys <pattern>", "only the writes to keys that match this glob-style pattern (repeatable)"],
      ["--db <numbers>", "only the writes in these databases, separated by commas"],
      ["--command <names>", "only these commands, separated by commas"],
      ["--list", "list each write instead of counting them"],
      ["--values", "with --list, also show the arguments"],
      STORE_OPTION,
      IDENTITY_OPTION,
      JSON_OPTION,
    ],
    runs: IN_CLUSTER_WITH_BACKUPS,
    load: async () => (await import("../features/undo/writes-command.ts")).runBackupWritesCommand,
  },
  {
    usage: "backup show <id>",
    summary: "show the source and contents of a backup (`latest`: the newest verified one)",
    argument: "ID of a backup or safety copy, or `latest`",
    options: [STORE_OPTION, JSON_OPTION],
    runs: IN_CLUSTER_WITH_BACKUPS,
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupShowCommand,
  },
  {
    usage: "backup verify [ids...]",
    summary: "load backups into a temporary server and compare them with their source",
    argument: "IDs of backups or safety copies, or `latest`; required unless --all is given",
    options: [
      ["--all", "verify all backups and every file of the archive, but no safety copies"],
      FULL_OPTION,
      IDENTITY_OPTION,
      FROM_CLUSTER_OPTION,
      STORE_OPTION,
      JSON_OPTION,
    ],
    runs: READS_BACKUPS_WITH_TEMPORARY_SERVER,
    load: async () => (await import("../features/stored-backups/verify-command.ts")).runBackupVerifyCommand,
  },
  {
    usage: "backup download <id>",
    summary: "save a backup as a plain RDB file",
    argument: "ID of a backup, or `latest`",
    options: [["-o, --out <path>", "the new file"], IDENTITY_OPTION, FROM_CLUSTER_OPTION, STORE_OPTION],
    runs: READS_BACKUPS,
    load: async () =>
      (await import("../features/stored-backups/download-command.ts")).runBackupDownloadCommand,
  },
  {
    usage: "backup prune",
    summary: "show which backups can be deleted, and why the others are kept",
    options: [["--apply", "delete the backups that are not kept"], STORE_OPTION, JSON_OPTION],
    runs: IN_CLUSTER_WITH_BACKUPS,
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupPruneCommand,
  },
  {
    usage: "backup delete <ids...>",
    summary: "delete backups or safety copies, except the last verified backup",
    argument: "IDs of the backups, safety copies or saved values to delete",
    options: [["--force", "allow deleting the last verified backup"], STORE_OPTION, JSON_OPTION],
    runs: IN_CLUSTER_WITH_BACKUPS,
    load: async () => (await import("../features/backup/backup-catalog-commands.ts")).runBackupDeleteCommand,
  },
  {
    usage: "backup import <name>",
    summary: "take over the backups of a lost cluster, so that the retention policy deletes them",
    argument: "name of the other cluster's backups in `backup list`",
    options: [STORE_OPTION, JSON_OPTION],
    runs: IN_CLUSTER_WITH_BACKUPS,
    load: async () => (await import("../features/stored-backups/import-command.ts")).runBackupImportCommand,
  },
  {
    usage: "test-restore",
    summary: "restore the archive, or else the newest backup, into a temporary server; changes nothing",
    options: [IDENTITY_OPTION, FROM_CLUSTER_OPTION, STORE_OPTION, JSON_OPTION],
    runs: READS_BACKUPS_WITH_TEMPORARY_SERVER,
    load: async () =>
      (await import("../features/stored-backups/test-restore-command.ts")).runTestRestoreCommand,
  },
  {
    usage: "restore [id...]",
    summary:
      "replace all data with a backup or any RDB file, copy some of its keys (--keys), or undo writes (--undo)",
    argument:
      "ID of a backup, a safety copy or saved values, `latest`, or the path of an RDB file; with --undo, one or more periods FROM..TO",
    common: true,
    options: [
      [
        "--keys <pattern>",
        "copy the missing keys that match this glob-style pattern into the running cluster (repeatable)",
      ],
      [
        "--undo",
        "with --keys, remove the effects of the matching writes from the second FROM through the second TO, and keep all other writes",
      ],
      ["--command <names>", "with --undo, select only these commands, separated by commas"],
      ["--accept <risks>", "with --undo, do not leave keys alone for these reasons, separated by commas"],
      [
        "--into-db <number>",
        "with --undo and --db, only copy the values from just before the writes into this empty database",
      ],
      ["--db <numbers>", "with --keys, select only these databases, separated by commas"],
      ["--lost-writes <id>", "with --keys, copy only the keys of this failover's saved writes"],
      [
        "--overwrite",
        "with --keys, also replace the keys that have another value or TTL, after saving their values; with --undo, those that a key restore has replaced",
      ],
      [
        "--commit",
        "keep the restored data, and turn the old data into a safety copy; this rules out a rollback",
      ],
      ["--rollback", "return to the old data, and turn the current data into a safety copy"],
      ["--resume", "continue an interrupted restore"],
      [
        "--to-time <time>",
        "restore to a point in time from the archive: 2026-01-31T12:00:03Z, 10m for 10 minutes ago, or `latest` for its end",
      ],
      [
        "--before-flush",
        "with --to-time, and --keys or --inspect, also include the later writes up to the next FLUSHALL or FLUSHDB",
      ],
      [
        "--node <node>",
        "load the data on this node and make it the master; with --rollback, load this node's copy",
      ],
      ["--keep-expired", "also restore keys that have expired since the backup, without their TTL"],
      [
        "--force",
        "restore a backup that fails verification, if its checksum matches, a damaged or incomplete safety copy, or an AOF with commands that fail; with --commit, skip the check of the restored data; with --rollback, delete the current data if the disk has no room for it",
      ],
      ["--ignore-capacity", "restore even if the estimated memory or disk space is not available"],
      ["--into <file>", "restore into the cluster that this configuration file defines"],
      ["--inspect", "open redis-cli on a temporary server with the backup; no cluster is changed"],
      FROM_CLUSTER_OPTION,
      STORE_OPTION,
      IDENTITY_OPTION,
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    runs: RESTORE_ROUTES,
    load: async () => {
      const { runRestoreCommand } = await import("../features/restore/restore-command.ts");
      const { readLostKeys } = await import("../features/lost-writes/lost-keys.ts");
      const { runUndoCommand } = await import("../features/undo/undo-command.ts");
      return (invocation) =>
        invocation.options.undo === true
          ? runUndoCommand(invocation)
          : runRestoreCommand(invocation, readLostKeys);
    },
  },
]);
