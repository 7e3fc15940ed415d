import { BACKUP_COMMANDS } from "./backup-commands.ts";
import { DRY_RUN_OPTION, JSON_OPTION, defineCommandGroup, type CommandSpec } from "../terminal/command.ts";
import { SECURITY_COMMANDS } from "./security-commands.ts";
import { TESTING_COMMANDS } from "./testing-commands.ts";
import { MONITORING_COMMANDS } from "./monitoring-commands.ts";

const LIFECYCLE_COMMANDS = defineCommandGroup("Lifecycle", [
  {
    usage: "up",
    summary: "start the cluster, or what is missing of it",
    common: true,
    options: [
      ["--force-master <node>", "start with this node as master, whatever the records say"],
      ["--no-supervisor", "do not start Vedette's supervisor"],
      ["--commit", "let clients come in the way of before no more, though some may"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    // Passed by the recovery process after an interrupted `up`. Does nothing if the cluster was stopped since.
    hiddenFlags: ["--recover"],
    load: async () => (await import("../features/lifecycle/up-command.ts")).runUpCommand,
  },
  {
    usage: "down",
    summary: "stop everything, keep all data",
    common: true,
    options: [["--force", "kill instead of stopping cleanly"], DRY_RUN_OPTION, JSON_OPTION],
    load: async () => (await import("../features/lifecycle/down-command.ts")).runDownCommand,
  },
  {
    usage: "restart [node]",
    summary: "restart one node after the other while clients go on, or one node",
    options: [
      ["--all-at-once", "stop everything first: nobody reads or writes for some seconds"],
      [
        "--wait <duration>",
        "fail unless the node is in sync after so long (else: as long as it comes further)",
      ],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/lifecycle/restart-command.ts")).runRestartCommand,
  },
  {
    usage: "upgrade",
    summary: "have the nodes run the Redis that is installed by now, while clients go on",
    options: [
      [
        "--to <target>",
        "a directory with redis-server, an image, or its version; vedette.yaml says so from then on",
      ],
      ["--rollback", "the version they ran before the last upgrade"],
      ["--accept <names>", "continue despite these risks of the preflight report (comma-separated)"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/upgrade/upgrade-command.ts")).runUpgradeCommand,
  },
  {
    usage: "start <node>",
    summary: "start one node",
    options: [
      ["--force-master", "start it as master, whatever the Sentinels say"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/lifecycle/start-stop-command.ts")).runStartCommand,
  },
  {
    usage: "stop <node>",
    summary: "stop one node and keep it stopped",
    options: [["--force", "kill it"], DRY_RUN_OPTION, JSON_OPTION],
    load: async () => (await import("../features/lifecycle/start-stop-command.ts")).runStopCommand,
  },
  {
    usage: "pause",
    summary: "hold failover and Vedette's supervisor for a while, for maintenance",
    options: [
      ["--for <duration>", "how long, such as 30m or 2h; it ends by itself then"],
      ["--reason <text>", "the reason: shown wherever the cluster is"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/failover/pause/pause-command.ts")).runPauseCommand,
  },
  {
    usage: "resume",
    summary: "end a pause",
    options: [DRY_RUN_OPTION, JSON_OPTION],
    // Passed by the pause timer. Ends the pause only if it has expired.
    hiddenFlags: ["--expired"],
    load: async () => (await import("../features/failover/pause/pause-command.ts")).runResumeCommand,
  },
  {
    usage: "reinit <node>",
    summary: "rebuild a replica from the master's data",
    options: [
      ["--no-keep", "delete its old data first, where the disk cannot hold both"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/lifecycle/reinit-command.ts")).runReinitCommand,
  },
  {
    usage: "sentinel reset",
    summary: "have the Sentinels forget what is no longer there",
    options: [
      ["--all", "reset every Sentinel, also those without stale entries"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () =>
      (await import("../features/failover/sentinel-reset-command.ts")).runSentinelResetCommand,
  },
  {
    usage: "switchover",
    summary: "move the master to another node without losing a write",
    common: true,
    options: [
      ["--to <node>", "which one (default: the best replica)"],
      ["--reason <text>", "why, for the history"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () =>
      (await import("../features/failover/switchover/switchover-command.ts")).runSwitchoverCommand,
  },
  {
    usage: "adopt [server]",
    summary: "take the place of a Redis that you have, while its clients go on",
    options: [
      ["--user <name>", "as whom to log in there; its password is in REDISCLI_AUTH"],
      ["--sentinels <addresses>", "its Sentinels (HOST:PORT,...); required if it has any"],
      ["--replicas <addresses>", "its replicas (HOST:PORT,...); required if it has any"],
      ["--rollback", "one step back: that server is master again, or is left as it was"],
      ["--commit", "that server is gone for good"],
      ["--accept <names>", "continue despite these risks of the preflight report (comma-separated)"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("../features/adopt/adopt-command.ts")).runAdoptCommand,
  },
  {
    usage: "clean",
    summary: "stop everything and delete all data and state",
    options: [DRY_RUN_OPTION, JSON_OPTION],
    load: async () => (await import("../features/lifecycle/down-command.ts")).runCleanCommand,
  },
  {
    usage: "service install",
    summary: "have systemd start the cluster at boot (prints the unit without root)",
    options: [
      ["--print", "print the unit, install nothing"],
      ["--user", "a unit of the user's own systemd"],
      ["-o, --out <dir>", "only write the unit there (for images and packages)"],
    ],
    load: async () => (await import("../features/lifecycle/service-command.ts")).runServiceInstallCommand,
  },
]);

const CONNECTION_COMMANDS = defineCommandGroup("Connecting", [
  {
    usage: "connect [node]",
    summary: "redis-cli on a node; behind `--`, a command for it",
    options: [["--role <role>", "`master`, or `replica` for the replica that lags least"]],
    load: async () => (await import("../features/connect/connect-command.ts")).runConnectCommand,
  },
  {
    usage: "connect-master",
    summary: "redis-cli on the master that the Sentinels name",
    common: true,
    load: async () => (await import("../features/connect/connect-command.ts")).runConnectMasterCommand,
  },
  {
    usage: "connect-info",
    summary: "the settings a client needs to follow the master from here; with --client code to paste",
    options: [
      ["--client <name>", "ioredis, node-redis, redis-py, jedis, lettuce, go-redis, cli or url"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/connect/connect-info-command.ts")).runConnectInfoCommand,
  },
]);

const DATA_COMMANDS = defineCommandGroup("Data", [
  {
    usage: "lost-writes [id]",
    summary: "writes that a failover dropped: which they were, and put them back",
    options: [
      ["--values", "show values, too, and not only keys"],
      ["--export <file>", "write them as Redis reads them, for redis-cli --pipe"],
      ["--apply", "put back those whose keys nobody has written to since, after showing them"],
      ["--delete", "delete them for good"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/lost-writes/lost-writes-command.ts")).runLostWritesCommand,
  },
  {
    usage: "flush-all",
    summary: "delete all keys",
    options: [JSON_OPTION],
    load: async () => (await import("../features/lifecycle/flush-all-command.ts")).runFlushAllCommand,
  },
]);

const CONFIGURATION_COMMANDS = defineCommandGroup("Configuration", [
  {
    usage: "init",
    summary: "write a commented vedette.yaml",
    options: [
      ["-o, --out <file>", "where to (default vedette.yaml)"],
      [
        "--security <mode>",
        "on: users, passwords and TLS, all made by Vedette; off (the default) for this machine alone",
      ],
      ["--force", "replace a file that is there"],
    ],
    load: async () => (await import("../features/configuration/init-command.ts")).runInitCommand,
  },
  {
    usage: "validate",
    summary: "check vedette.yaml, and have a real server try it",
    options: [JSON_OPTION],
    load: async () => (await import("../features/configuration/validate-command.ts")).runValidateCommand,
  },
  {
    usage: "render",
    summary: "write the configuration files into config/, to be read",
    options: [
      ["-o, --out <dir>", "where to (default config)"],
      ["--bundle", "on Kubernetes: only Vedette's program, which its Helm chart leaves out"],
      ["--kube-version <version>", "on Kubernetes: for this version of it (default: today's)"],
      DRY_RUN_OPTION,
    ],
    load: async () => (await import("./render-command.ts")).runRenderCommand,
  },
  {
    usage: "config show",
    summary: "every key's value and where it comes from",
    options: [JSON_OPTION],
    load: async () => (await import("../features/configuration/config-show-command.ts")).runConfigShowCommand,
  },
  {
    usage: "version",
    summary: "the versions of Vedette, Node.js and Redis",
    options: [JSON_OPTION],
    load: async () => (await import("./version-command.ts")).runVersionCommand,
  },
  {
    usage: "completion [shell]",
    summary: "tab completion for bash, zsh, fish or powershell",
    load: async () => (await import("./completion-command.ts")).runCompletionCommand,
  },
]);

/**
 * All commands, in the order of the help output. The README, shell completion and the tests also read this
 * table.
 */
export const COMMANDS: readonly CommandSpec[] = [
  ...LIFECYCLE_COMMANDS,
  ...MONITORING_COMMANDS,
  ...CONNECTION_COMMANDS,
  ...TESTING_COMMANDS,
  ...BACKUP_COMMANDS,
  ...SECURITY_COMMANDS,
  ...DATA_COMMANDS,
  ...CONFIGURATION_COMMANDS,
];
