// The content that the terminal and the console share.
import { formatBytes, formatSeconds, formatUtcTime } from "../../../base/units.ts";
import { getUnknownFraction, LOAD_CAUSES } from "../../../cluster/resources/load-causes.ts";
import {
  describeClientGroup,
  formatLatency,
  formatShare,
  type ActivityReport,
  type ClientGroup,
} from "../../../cluster/resources/node-activity-report.ts";
import { hasInnerCommands } from "./main-thread-usage.ts";

/** One section of a report, as plain text. */
export interface ActivitySection {
  id: string;
  title: string;
  summary: string;
  columns: { title: string; isNumber?: true }[];
  rows: string[][];
  notes: string[];
}

/** Returns the sections "Main thread" and "Connections". */
export function buildActivitySections(report: ActivityReport): ActivitySection[] {
  const sections = [buildMainThreadSection(report), buildConnectionsSection(report)];
  if (report.source === "node") return sections;
  const note = `${report.node} does not accept a query now. The supervisor recorded this at ${formatUtcTime(report.time)}.`;
  return sections.map((section) => ({ ...section, notes: [...section.notes, note] }));
}

const createNumberColumns = (...titles: string[]) =>
  titles.map((title) => ({ title, isNumber: true as const }));

function buildMainThreadSection(report: ActivityReport): ActivitySection {
  const { node, busyFraction, intervalMs, latencyMs, commands, causes } = report;
  const latency = latencyMs === null ? "the latency is unknown" : `a PING takes ${formatLatency(latencyMs)}`;
  const describeClient = ([client]: readonly ClientGroup[]) =>
    client === undefined ? "-" : describeClientGroup(client);
  const rows = [
    ...causes.map(({ kind, share, likelyClients }) => ({
      share,
      cells: [LOAD_CAUSES[kind].label, formatShare(share), "-", "-", describeClient(likelyClients)],
    })),
    ...commands.map(({ name, share, causeShare, callsPerSecond, meanMs, likelyClients }) => ({
      share: share - causeShare,
      cells: [
        name,
        formatShare(share - causeShare),
        callsPerSecond.toFixed(callsPerSecond < 10 ? 1 : 0),
        formatLatency(meanMs),
        describeClient(likelyClients),
      ],
    })),
  ].sort((a, b) => b.share - a.share);
  const hasNesting = commands.some(({ name }) => hasInnerCommands(name));
  const unknown = getUnknownFraction(report);
  return {
    id: "main-thread",
    title: "Main thread",
    summary: `${node} was ${formatShare(busyFraction)} busy over ${formatSeconds(intervalMs)}; ${latency}`,
    columns: [
      { title: "Command" },
      ...createNumberColumns("Time", "Calls/s", "Mean"),
      { title: "Likely client" },
    ],
    rows: [...rows.map(({ cells }) => cells), ["unexplained", formatShare(unknown), "-", "-", "-"]],
    notes: [
      ...(hasNesting ? ["The time of a script or EXEC includes its commands, which are also listed."] : []),
      ...causes
        .filter(({ share }) => share >= 0.1)
        .map(
          ({ kind, share, amount }) =>
            `About ${formatShare(share)} is spent on ${LOAD_CAUSES[kind].describe(amount)}.`,
        ),
      ...(unknown >= 0.1
        ? ["Unexplained time is spent outside commands, on work that the server does not count."]
        : []),
    ],
  };
}

function buildConnectionsSection({
  node,
  clients,
  maxClients,
  clientGroups,
}: ActivityReport): ActivitySection {
  return {
    id: "connections",
    title: "Connections",
    summary: `${node} has ${clients}${maxClients === null ? "" : ` of at most ${maxClients} (maxclients)`}`,
    columns: [
      ...["Client", "User", "Host"].map((title) => ({ title })),
      ...createNumberColumns("Count", "Idle", "Buffers"),
      { title: "Last command" },
    ],
    rows: (clientGroups ?? []).map(({ name, user, host, count, idleCount, bufferBytes, lastCommand }) => [
      name ?? "(unnamed)",
      user,
      host,
      String(count),
      String(idleCount),
      formatBytes(bufferBytes),
      lastCommand ?? "-",
    ]),
    notes:
      clientGroups === null
        ? ["The clients are unknown: CLIENT LIST failed, or its reply was too large."]
        : [],
  };
}
