import { CONSOLE_JOB_FLAGS, DRY_RUN_OPTION, JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";
import { CONSOLE_ROUTES, IN_CLUSTER, IN_CLUSTER_WITHOUT_STATE, REPORTS_HEALTH } from "./command-routes.ts";

/** The commands that inspect the cluster: status, diagnostics, alerts and logs. */
export const MONITORING_COMMANDS = defineCommandGroup("Monitoring", [
  {
    usage: "status",
    summary: "show the state of the cluster, with problems and suggested fixes",
    common: true,
    options: [["-w, --watch [seconds]", "refresh every second, or at the given interval"], JSON_OPTION],
    runs: REPORTS_HEALTH,
    load: async () => (await import("../features/diagnostics/status/status-command.ts")).runStatusCommand,
  },
  {
    usage: "console",
    summary: "serve the web console, a live status page for browsers and wall displays",
    options: [
      ["--port <port>", "run an additional console on this port until Ctrl-C (0: any free port)"],
      ["--new-password", "generate a new console password and sign out all sessions"],
    ],
    runs: CONSOLE_ROUTES,
    load: async () => (await import("../console/console-command.ts")).runConsoleCommand,
  },
  {
    usage: "health",
    summary: "run the health checks, one line each; exits with 0 or 1, for scripts",
    options: [
      ["--serving", "check only that the master accepts writes"],
      ["--may-stop <name>", "check only that this host or node may go down now, as for a reboot"],
      ["--wait <duration>", "wait up to this long for the checks to pass, such as 60s"],
      JSON_OPTION,
    ],
    runs: REPORTS_HEALTH,
    load: async () => (await import("../features/diagnostics/status/health-command.ts")).runHealthCommand,
  },
  {
    usage: "doctor",
    summary: "diagnose problems and show their causes and fixes",
    common: true,
    options: [
      ["--fix", "show and then apply the safe fixes"],
      ["--production", "run the production readiness checklist instead"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/diagnostics/doctor/doctor-command.ts")).runDoctorCommand,
  },
  {
    usage: "top [node]",
    summary: "show what uses the memory, the main thread and the connections",
    argument:
      "data node whose load is shown (default: the master), and whose keys --census counts (default: a replica)",
    options: [
      ["--census", "count all keys now, instead of showing the supervisor's last count"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/resource-usage/top-command.ts")).runTopCommand,
  },
  {
    usage: "acknowledge [ids...]",
    summary: "mark incidents as reviewed, which ends their alerts",
    argument: "IDs of the incidents, as `history --incidents` shows them",
    options: [
      ["--all", "acknowledge every open incident"],
      ["--reason <text>", "note to record for other operators; required"],
      ["--delete", "also delete the saved writes and safety copies of these incidents"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    hiddenFlags: CONSOLE_JOB_FLAGS,
    runs: IN_CLUSTER,
    load: async () => {
      const { runAcknowledgeCommand } = await import("../features/incidents/acknowledge-command.ts");
      const { unpinBackup } = await import("../features/backup/retention/key-drop-pinning.ts");
      return (invocation) => runAcknowledgeCommand(invocation, unpinBackup);
    },
  },
  {
    usage: "dismiss <code>",
    summary: "suppress an informational finding in status and doctor",
    argument: "finding code, such as ONE_HOST",
    options: [
      ["--reason <text>", "reason to record for other operators; required unless --undo is given"],
      ["--undo", "report the finding again"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/diagnostics/doctor/dismiss-command.ts")).runDismissCommand,
  },
  {
    usage: "sentinel-status",
    summary: "show each Sentinel's view of the cluster",
    options: [JSON_OPTION],
    runs: REPORTS_HEALTH,
    load: async () =>
      (await import("../features/diagnostics/status/status-command.ts")).runSentinelStatusCommand,
  },
  {
    usage: "info [node]",
    summary: "show INFO for all nodes or for one node",
    argument: "node or Sentinel to query (default: all)",
    options: [
      ["--section <name>", "show only this section: replication, memory, persistence, …"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER_WITHOUT_STATE,
    load: async () => (await import("../features/diagnostics/status/info-command.ts")).runInfoCommand,
  },
  {
    usage: "alerts",
    summary: "show the firing alerts, with explanations and suggested fixes",
    options: [["--test", "send a test alert to all receivers and report which ones got it"], JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/monitoring/alerts-command.ts")).runAlertsCommand,
  },
  {
    usage: "logs [nodes...]",
    summary: "show the logs of all or selected nodes, merged by time",
    argument: "nodes, Sentinels or services, such as `supervisor` (default: all)",
    common: true,
    options: [
      ["-F, --follow", "stream new log lines"],
      [
        "-n, --lines <count>",
        "number of recent lines to show, or `all`: up to 100000 lines or 16 MB per log (default 50)",
      ],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER_WITHOUT_STATE,
    load: async () => (await import("../features/history/logs-command.ts")).runLogsCommand,
  },
  {
    usage: "history",
    summary: "show past failovers, restarts and operations, with their times and causes",
    options: [
      ["--failovers", "show only failovers and switchovers, with timelines and why each replica was chosen"],
      ["--incidents", "show only the incidents that await review, with the commands that examine them"],
      ["--events", "list the individual Sentinel and node events in time order"],
      ["-F, --follow", "stream new events until Ctrl-C (implies --events)"],
      ["--since <time>", "show entries since a duration ago (2h, 3d) or a time (2026-11-23T09:30)"],
      ["-n, --lines <count>", "number of entries to show, or `all` (default 50)"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/history/history-command.ts")).runHistoryCommand,
  },
  {
    usage: "report [month]",
    summary: "show a monthly report: availability, failovers, drills, backups",
    argument: "month in the format YYYY-MM (default: the current month)",
    options: [["-o, --out <path>", "write the report as a printable HTML page"], JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/history/report-command.ts")).runReportCommand,
  },
  {
    usage: "support-bundle",
    summary: "collect diagnostics into one archive for support, without secrets or data",
    options: [
      ["-o, --out <path>", "output file (default vedette-support-CLUSTER-TIME.tar.gz)"],
      [
        "--since <time>",
        "include logs and history since a duration ago (12h) or a time (default: the end of each log)",
      ],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () =>
      (await import("../features/diagnostics/support-bundle/support-bundle-command.ts"))
        .runSupportBundleCommand,
  },
  {
    usage: "slowlog [node]",
    summary: "stream slow commands and latency events",
    argument: "data node to watch (default: all)",
    options: [JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/monitoring/slowlog-command.ts")).runSlowlogCommand,
  },
]);
