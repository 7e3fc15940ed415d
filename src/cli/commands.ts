import { BACKUP_COMMANDS } from "./backup-commands.ts";
import {
  CONSOLE_JOB_FLAGS,
  DRY_RUN_OPTION,
  JSON_OPTION,
  defineCommandGroup,
  type CliCommandSpec,
} from "../terminal/command.ts";
import { SECURITY_COMMANDS } from "./security-commands.ts";
import { TESTING_COMMANDS } from "./testing-commands.ts";
import { MONITORING_COMMANDS } from "./monitoring-commands.ts";
import {
  ADOPT_ROUTES,
  CLEAN_ROUTES,
  DOWN_ROUTES,
  INIT_ROUTES,
  IN_CLUSTER,
  IN_CLUSTER_WITHOUT_STATE,
  ON_WORKSTATION,
  RENDER_ROUTES,
  RESTART_ROUTES,
  SERVICE_INSTALL_ROUTES,
  SERVICE_UNINSTALL_ROUTES,
  UPGRADE_ROUTES,
  UP_ROUTES,
} from "./command-routes.ts";

const OVERWRITE_REVISION_OPTION = [
  "--overwrite-revision <number>",
  "on Linux hosts, let vedette.yaml undo earlier changes if this is the deployed revision",
] as const;

const LIFECYCLE_COMMANDS = defineCommandGroup("Lifecycle", [
  {
    usage: "up",
    summary: "start the cluster, or apply changes from vedette.yaml",
    common: true,
    options: [
      ["--force-master <node>", "start with this node as master, ignoring the recorded state"],
      [
        "--accept <risks>",
        "apply settings that can lose data: `eviction`, `durability`, `backups`, `modules` (comma-separated)",
      ],
      ["--no-supervisor", "do not start the supervisor"],
      [
        "--credentials-from <name>",
        "start a replacement with the passwords and CA that this cluster has saved",
      ],
      ["--identity <file>", "age identity that decrypts them (default: backup.identityFile)"],
      ["--store <location>", "directory or s3://bucket/folder that has them (default: the configured store)"],
      ["--replace-data", "let a new standby.of replace the cluster's data, which --yes alone never does"],
      OVERWRITE_REVISION_OPTION,
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    hiddenFlags: [...CONSOLE_JOB_FLAGS, "--credentials-file <file>"],
    runs: UP_ROUTES,
    load: async () => (await import("../features/standby/standby-up-command.ts")).runUpOrStandbyCommand,
  },
  {
    usage: "down",
    summary: "stop the cluster and keep all data",
    common: true,
    options: [
      ["--force", "kill the processes instead of shutting them down cleanly"],
      ["--accept <risks>", "stop despite these risks: `unarchived-writes`, `lost-writes` (comma-separated)"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    runs: DOWN_ROUTES,
    load: async () => (await import("../features/lifecycle/down-command.ts")).runDownCommand,
  },
  {
    usage: "restart [node]",
    summary: "restart one node, or all nodes one at a time while clients are served",
    argument: "node or Sentinel to restart (default: all)",
    options: [
      ["--all-at-once", "stop all nodes first; reads and writes fail until the data is loaded"],
      ["--reboot", "reboot the Linux hosts one at a time, for example after OS patches"],
      ["--wait <duration>", "sync timeout (default: wait while the sync makes progress)"],
      OVERWRITE_REVISION_OPTION,
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    // The workstation passes the --reboot-* flags to a host during `restart --reboot`, and --eviction-checked after it
    // has stopped the cluster.
    hiddenFlags: [
      "--reboot-phase <phase>",
      "--reboot-remaining <hosts>",
      "--eviction-checked",
      ...CONSOLE_JOB_FLAGS,
    ],
    runs: RESTART_ROUTES,
    load: async () => (await import("../features/lifecycle/restart-command.ts")).runRestartCommand,
  },
  {
    usage: "upgrade",
    summary: "upgrade the nodes to the installed Redis version, one at a time",
    options: [
      [
        "--target <version>",
        "a directory with redis-server, an image, or an image version; it is saved in vedette.yaml",
      ],
      ["--rollback", "return to the version from before the last upgrade"],
      ["--accept <risks>", "continue despite these risks from the preflight report (comma-separated)"],
      OVERWRITE_REVISION_OPTION,
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    runs: UPGRADE_ROUTES,
    load: async () => (await import("../features/upgrade/upgrade-command.ts")).runUpgradeCommand,
  },
  {
    usage: "start <node>",
    summary: "start one node",
    argument: "node or Sentinel to start",
    options: [
      ["--as-master", "force the node to start as master, even if the Sentinels disagree"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    hiddenFlags: CONSOLE_JOB_FLAGS,
    runs: IN_CLUSTER,
    load: async () => (await import("../features/lifecycle/start-stop-command.ts")).runStartCommand,
  },
  {
    usage: "stop <node>",
    summary: "stop one node and keep it stopped",
    argument: "node or Sentinel to stop",
    options: [
      ["--force", "kill the process instead of shutting it down cleanly"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    hiddenFlags: CONSOLE_JOB_FLAGS,
    runs: IN_CLUSTER,
    load: async () => (await import("../features/lifecycle/start-stop-command.ts")).runStopCommand,
  },
  {
    usage: "pause",
    summary: "pause automatic failover and the supervisor for maintenance",
    options: [
      ["--for <duration>", "length of the pause, such as 30m or 2h, after which it expires (required)"],
      ["--reason <text>", "reason for the pause, shown in the cluster status"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    hiddenFlags: CONSOLE_JOB_FLAGS,
    runs: IN_CLUSTER,
    load: async () => (await import("../features/failover/pause/pause-command.ts")).runPauseCommand,
  },
  {
    usage: "resume",
    summary: "resume automatic failover and the supervisor after a pause",
    options: [DRY_RUN_OPTION, JSON_OPTION],
    // Passed by the pause timer. Ends the pause only if it has expired.
    hiddenFlags: ["--expired", ...CONSOLE_JOB_FLAGS],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/failover/pause/pause-command.ts")).runResumeCommand,
  },
  {
    usage: "reinit <node>",
    summary: "rebuild a replica from the master's data",
    argument: "replica to rebuild",
    options: [
      ["--no-keep", "delete the replica's old data first, if the disk cannot hold both copies"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/lifecycle/reinit-command.ts")).runReinitCommand,
  },
  {
    usage: "sentinel reset",
    summary: "remove stale replica and Sentinel entries from the Sentinels",
    options: [
      ["--all", "reset every Sentinel, including those without stale entries"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () =>
      (await import("../features/failover/sentinel-reset-command.ts")).runSentinelResetCommand,
  },
  {
    usage: "switchover",
    summary: "move the master role to a replica without losing writes",
    common: true,
    options: [
      ["--to <node>", "replica to promote (default: the best candidate)"],
      ["--reason <text>", "reason to record in the history"],
      ["--at <time>", "schedule the switchover for a time (2027-01-31T02:00) or after a delay (90m)"],
      ["--cancel", "cancel the scheduled switchover, or clear one that was dropped or failed"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    // The supervisor passes --if-due, which runs the scheduled switchover only if its time has come.
    hiddenFlags: ["--if-due", ...CONSOLE_JOB_FLAGS],
    runs: IN_CLUSTER,
    load: async () =>
      (await import("../features/failover/switchover/switchover-command.ts")).runSwitchoverCommand,
  },
  {
    usage: "promote",
    summary: "turn a standby into an ordinary cluster that accepts writes",
    options: [
      [
        "--force",
        "promote while the source is still archiving, or without the rest of its archive; or let a replaced cluster accept writes again",
      ],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/standby/promote-command.ts")).runPromoteCommand,
  },
  {
    usage: "adopt [server]",
    summary: "migrate from an existing Redis server while it keeps serving clients",
    argument: "address of the existing master (HOST:PORT); omit it with --commit and --rollback",
    options: [
      ["--user <name>", "user on the existing server; the password is read from REDISCLI_AUTH"],
      ["--sentinels <addresses>", "the server's Sentinels (HOST:PORT,...); required if it has any"],
      ["--replicas <addresses>", "the server's replicas (HOST:PORT,...); required if it has any"],
      ["--ca <file>", "the server's root CA, for TLS"],
      ["--rollback", "undo the last step: make the server master again, or detach from it"],
      ["--commit", "complete the migration after the server has been permanently stopped"],
      ["--accept <risks>", "continue despite these risks, which a refusal has named (comma-separated)"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    runs: ADOPT_ROUTES,
    load: async () => (await import("../features/adopt/adopt-command.ts")).runAdoptCommand,
  },
  {
    usage: "clean",
    summary: "stop the cluster and delete all data and state",
    options: [DRY_RUN_OPTION, JSON_OPTION],
    runs: CLEAN_ROUTES,
    load: async () => (await import("../features/stored-backups/local-site.ts")).runLocalCleanCommand,
  },
  {
    usage: "service install",
    summary: "install a systemd unit that starts the cluster at boot (without root: print it)",
    options: [
      ["--print", "print the unit without installing it"],
      ["--user-unit", "install a systemd user unit"],
      ["-o, --out <path>", "only write the unit to this directory (for images and packages)"],
    ],
    runs: SERVICE_INSTALL_ROUTES,
    load: async () => (await import("../features/lifecycle/service-command.ts")).runServiceInstallCommand,
  },
  {
    usage: "service uninstall",
    summary: "remove the cluster's systemd unit; the cluster keeps running and keeps its data",
    options: [DRY_RUN_OPTION, JSON_OPTION],
    runs: SERVICE_UNINSTALL_ROUTES,
    load: async () => (await import("../features/lifecycle/service-command.ts")).runServiceUninstallCommand,
  },
]);

const CONNECTION_COMMANDS = defineCommandGroup("Connecting", [
  {
    usage: "connect [node]",
    summary: "open redis-cli on a node, or run the command given after `--`",
    argument: "node or Sentinel to connect to; required unless --role is given",
    options: [["--role <role>", "connect to the `master`, or to the `replica` with the least lag"]],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/connect/connect-command.ts")).runConnectCommand,
  },
  {
    usage: "connect-master",
    summary: "open redis-cli on the current master",
    common: true,
    runs: IN_CLUSTER,
    load: async () => (await import("../features/connect/connect-command.ts")).runConnectMasterCommand,
  },
  {
    usage: "connect-info",
    summary: "show client connection settings, or sample code with --client",
    common: true,
    options: [
      [
        "--client <name>",
        "print code for ioredis, node-redis, redis-py, jedis, lettuce, go-redis, cli, url, bullmq, sidekiq, celery, rq, socket.io, express or django",
      ],
      ["--user <name>", "print the settings for this user from security.users or redis.config.user"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER_WITHOUT_STATE,
    load: async () => (await import("../features/connect/connect-info-command.ts")).runConnectInfoCommand,
  },
]);

const DATA_COMMANDS = defineCommandGroup("Data", [
  {
    usage: "lost-writes [id]",
    summary: "show whether failovers lost writes, or replay those writes",
    argument: "ID of one failover (default: all; with --apply, the open and proven losses)",
    options: [
      ["--values", "show values as well as keys; with --json, in full"],
      ["--export <file>", "export the writes in RESP format, for redis-cli --pipe"],
      ["--apply", "show and then replay the writes whose keys have not changed since"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/lost-writes/lost-writes-command.ts")).runLostWritesCommand,
  },
  {
    usage: "flush-all",
    summary: "delete all keys",
    options: [JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/lifecycle/flush-all-command.ts")).runFlushAllCommand,
  },
]);

const CONFIGURATION_COMMANDS = defineCommandGroup("Configuration", [
  {
    usage: "init",
    summary: "write a short vedette.yaml, or a complete one for production",
    options: [
      ["-o, --out <path>", "output file (default vedette.yaml)"],
      [
        "--security <mode>",
        "on: add TLS to the generated passwords; off: no password, for local access only",
      ],
      ["--profile <name>", "cache: evict keys when memory is full; store: never evict keys, as by default"],
      ["--force", "overwrite an existing file (not with --production)"],
      ["--production", "write a complete file for Linux hosts or Kubernetes, and ask for the values below"],
      ["--name <name>", "with --production: the cluster's name"],
      ["--size <name>", "with --production: dev (256mb), small (1gb), medium (4gb) or large (16gb)"],
      ["--runbooks <url>", "with --production: the URL of runbooks/ in your published copy of docs/"],
      ["--hosts <destinations>", "with --production on hosts: the SSH destinations, separated by commas"],
      ["--webhook-file <file>", "with --production on hosts: a file with the URL that receives alerts"],
      ["--image <image>", "with --production on Kubernetes: the Vedette image"],
      ["--store <location>", "with --production: a bucket at another site, as s3://bucket/folder, or none"],
      ["--recipient <key>", "with --production: the age public key that encrypts backups, or none"],
      [
        "--heartbeat-file <file>",
        "with --production on hosts, optional: a file with the URL of a dead man's switch",
      ],
      JSON_OPTION,
    ],
    runs: INIT_ROUTES,
    load: async () => (await import("../features/configuration/init-command.ts")).runInitCommand,
  },
  {
    usage: "validate",
    summary: "validate vedette.yaml and test it on a temporary Redis server",
    options: [JSON_OPTION],
    runs: ON_WORKSTATION,
    load: async () => (await import("../features/configuration/validate-command.ts")).runValidateCommand,
  },
  {
    usage: "render",
    summary: "write the generated configuration files to config/ for review",
    options: [["-o, --out <path>", "output directory (default config)"], DRY_RUN_OPTION],
    runs: RENDER_ROUTES,
    load: async () => (await import("./render-command.ts")).runRenderCommand,
  },
  {
    usage: "config show",
    summary: "show the effective value and source of every setting",
    options: [JSON_OPTION],
    runs: ON_WORKSTATION,
    load: async () => (await import("../features/configuration/config-show-command.ts")).runConfigShowCommand,
  },
  {
    usage: "version",
    summary: "show the versions of Vedette, Node.js and Redis",
    options: [JSON_OPTION],
    runs: ON_WORKSTATION,
    load: async () => (await import("./version-command.ts")).runVersionCommand,
  },
  {
    usage: "completion [shell]",
    summary: "print a tab completion script for bash, zsh, fish or powershell",
    argument: "shell to print the script for (default: the shell in SHELL)",
    runs: ON_WORKSTATION,
    load: async () => (await import("./completion-command.ts")).runCompletionScriptCommand,
  },
]);

/**
 * All commands, in the order of the help output. The CLI reference, shell completion and the tests also read this
 * table.
 */
export const COMMANDS: readonly CliCommandSpec[] = [
  ...LIFECYCLE_COMMANDS,
  ...MONITORING_COMMANDS,
  ...CONNECTION_COMMANDS,
  ...TESTING_COMMANDS,
  ...BACKUP_COMMANDS,
  ...SECURITY_COMMANDS,
  ...DATA_COMMANDS,
  ...CONFIGURATION_COMMANDS,
];
