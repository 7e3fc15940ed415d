import { JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";

/** The commands that inspect the cluster: status, diagnostics, logs and metrics. */
export const MONITORING_COMMANDS = defineCommandGroup("Watching", [
  {
    usage: "status",
    summary: "the whole cluster on one screen, and what to do about it",
    common: true,
    options: [["-w, --watch [seconds]", "again every second, or as often as given"], JSON_OPTION],
    load: async () => (await import("../features/diagnostics/status/status-command.ts")).runStatusCommand,
  },
  {
    usage: "console",
    summary: "the same as a page for the browser, live, and for a screen on the wall",
    options: [
      ["--port <port>", "serve one more at this port, until Ctrl-C (0: any)"],
      ["--new-password", "make a new one: who was logged in has to do it again"],
    ],
    load: async () => (await import("../console/console-command.ts")).runConsoleCommand,
  },
  {
    usage: "health",
    summary: "one line a check; exit code 0 or 1, for scripts",
    options: [
      ["--serving", "only what counts for clients: writes, a majority, a replica in sync"],
      ["--wait <duration>", "wait so long for it to become well, such as 60s"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/diagnostics/status/health-command.ts")).runHealthCommand,
  },
  {
    usage: "doctor",
    summary: "find out what is wrong, why, and how to fix it",
    common: true,
    options: [
      ["--fix", "do what is safe, after showing it"],
      ["--production", "walk the checklist for production instead"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/diagnostics/doctor/doctor-command.ts")).runDoctorCommand,
  },
  {
    usage: "dismiss <code>",
    summary: "have a note of status or doctor told no more, since it is meant so",
    options: [
      ["--reason <text>", "why, for whoever comes after you"],
      ["--undo", "have it told again"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/diagnostics/doctor/dismiss-command.ts")).runDismissCommand,
  },
  {
    usage: "sentinel-status",
    summary: "each Sentinel's view of the cluster",
    options: [JSON_OPTION],
    load: async () =>
      (await import("../features/diagnostics/status/status-command.ts")).runSentinelStatusCommand,
  },
  {
    usage: "addresses",
    summary: "the addresses that Sentinels tell clients, each tried from here",
    options: [JSON_OPTION],
    load: async () => (await import("../features/connect/addresses-command.ts")).runAddressesCommand,
  },
  {
    usage: "info [node]",
    summary: "INFO of all nodes, or of one",
    options: [["--section <name>", "one section: replication, memory, persistence, …"], JSON_OPTION],
    load: async () => (await import("../features/diagnostics/status/info-command.ts")).runInfoCommand,
  },
  {
    usage: "ps",
    summary: "the processes: pid, uptime, memory, what is meant to be up",
    options: [JSON_OPTION],
    load: async () => (await import("../features/diagnostics/status/ps-command.ts")).runPsCommand,
  },
  {
    usage: "metrics",
    summary: "key figures: throughput, hit rate, memory, lag, clients",
    options: [["--prefixes", "memory use, by the beginnings of keys' names in a sample"], JSON_OPTION],
    load: async () => (await import("../features/monitoring/metrics-command.ts")).runMetricsCommand,
  },
  {
    usage: "alerts",
    summary: "alerts that fire now, what they mean and what to do",
    options: [["--test", "send one alert to everybody who gets them, and tell whom it reached"], JSON_OPTION],
    load: async () => (await import("../features/monitoring/alerts-command.ts")).runAlertsCommand,
  },
  {
    usage: "logs [nodes...]",
    summary: "the logs of all nodes, or of some, merged by time",
    common: true,
    options: [
      ["-F, --follow", "go on as lines are written"],
      ["-n, --lines <count>", "how many lines to begin with, or `all` (default 50)"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/history/logs-command.ts")).runLogsCommand,
  },
  {
    usage: "history",
    summary: "past failovers, restarts and operations, with their times and causes",
    options: [
      ["--failovers", "failovers and switchovers only, each with its timeline and why that replica"],
      ["--events", "list the individual Sentinel and node events in time order"],
      ["-F, --follow", "stream new events until Ctrl-C (implies --events)"],
      ["--since <time>", "a duration (2h, 3d) or a time (2026-11-23T09:30)"],
      ["-n, --lines <count>", "how many, or all (default 50)"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/history/history-command.ts")).runHistoryCommand,
  },
  {
    usage: "report [month]",
    summary: "a month in figures, or as a page to send: availability, failovers, drills, backups",
    options: [["-o, --output <file>", "write it as a page for browsers and printers"], JSON_OPTION],
    load: async () => (await import("../features/history/report-command.ts")).runReportCommand,
  },
  {
    usage: "support-bundle",
    summary: "one archive, without secrets and data, for somebody else to find the fault with",
    options: [
      ["-o, --output <file>", "where to (default vedette-support-CLUSTER-TIME.tar.gz)"],
      ["--since <duration>", "logs and history of the last 90m, 12h, 2d (default: the end of each log)"],
      JSON_OPTION,
    ],
    load: async () =>
      (await import("../features/diagnostics/support-bundle/support-bundle-command.ts"))
        .runSupportBundleCommand,
  },
  {
    usage: "slowlog [node]",
    summary: "slow commands and latency events as they happen",
    options: [["--raw", "every command (MONITOR): it costs the server half of its speed"], JSON_OPTION],
    load: async () => (await import("../features/monitoring/slowlog-command.ts")).runSlowlogCommand,
  },
]);
