import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { describeLostWrites } from "../cluster/checks/lost-writes-checks.ts";
import { findLastRestoreDrillTime } from "../features/diagnostics/doctor/last-verified.ts";
import type { BackupCoverage } from "../features/backup/catalog/backup-coverage.ts";
import { findLongestGap, formatSpanDuration } from "../features/history/write-gaps.ts";
import { roundUpToNiceNumber } from "../html/chart-axis.ts";
import { getLoadedValue } from "./background-data.ts";
import { renderTile, type Html } from "../html/html.ts";
import { getRolesAndOutages } from "./timeline.ts";
import { formatTimeWithDay } from "../base/time-format.ts";
import type { ConsoleView } from "./cluster-watcher.ts";

/** The maximum number of clients that are listed for writing to a replica. */
const MAX_LISTED_CLIENTS = 5;

/**
 * Renders the dashboard card on client service: write latency, today's longest write outage, rejected
 * commands and connections.
 */
export function renderClientsCard(view: ConsoleView): Html {
  const { snapshot, writeLatencyMs } = view;
  const midnight = new Date(snapshot.observedAt).setHours(0, 0, 0, 0);
  const gap = findLongestGap(getRolesAndOutages(view, midnight).gaps);
  const { rejections = [], misdirected = [] } = getLoadedValue(view.clients) ?? {};
  const count = rejections.reduce((sum, each) => sum + each.count, 0);
  const [topRejection] = rejections;
  const connected = snapshot.nodes.reduce((sum, { clients }) => sum + (clients ?? 0), 0);
  return html`<section class="card">
    <h2>Clients</h2>
    <div class="tiles">
      ${renderTile(formatWriteLatency(writeLatencyMs), "for the master's answer to a write")}
      ${renderTile(gap === null ? "none" : formatSpanDuration(gap), "longest time without writes today")}
      ${renderTile(`${count}`, topRejection === undefined ? "commands refused in the last hour" : `refused in the last hour, most with ${topRejection.reason} at ${topRejection.node}`, count > 0 ? " bad" : "")}
      ${renderTile(`${connected}`, "connections to the nodes, Sentinels and replicas among them")}
    </div>
    ${misdirected
      .slice(0, MAX_LISTED_CLIENTS)
      .map(
        ({ node, client, command }) =>
          html`<p class="note">
            ${client} writes (${command}) to ${node}, which is a replica and refuses. It has to ask the
            Sentinels who is master, and connect anew on READONLY: <code>vedette connect-info</code>
          </p>`,
      )}
    ${misdirected.length > MAX_LISTED_CLIENTS ? html`<p class="soft">${misdirected.length - MAX_LISTED_CLIENTS} more do so.</p>` : null}
  </section>`;
}

/**
 * Formats write latency as a round upper bound. A more precise value would change every second and add no
 * information.
 */
function formatWriteLatency(ms: number | null): string {
  return ms === null ? "none" : `under ${roundUpToNiceNumber(Math.max(5, ms))} ms`;
}

/**
 * Renders the dashboard card on data safety: backups, the last restore drill, and writes that a failover has
 * lost.
 */
export function renderDataSafetyCard({ snapshot, history, backups }: ConsoleView): Html {
  const { observedAt: now, lostWrites = [], unreadableLostWrites = [] } = snapshot;
  const lostWriteRecordCount = lostWrites.length + unreadableLostWrites.length;
  const formatAge = (time: number | null, fallback: string) =>
    time === null ? fallback : `${prettyMs(Math.max(0, now - time), { compact: true, verbose: true })} ago`;
  const restoreVerifiedAt = findLastRestoreDrillTime(history);
  const backupSummary = getLoadedValue(backups);
  return html`<section class="card">
    <h2>Is my data safe?</h2>
    <div class="tiles">
      ${backupSummary === null ? null : renderTile(formatAge(backupSummary.newestVerified, "none"), "last backup that was loaded and whole", backupSummary.newestVerified === null ? " bad" : "", true)}
      ${backupSummary === null ? null : renderTile(backupSummary.oldestVerified === null ? "nowhere" : formatTimeWithDay(backupSummary.oldestVerified, now), describeRecoveryWindow(backupSummary, now), "", true)}
      ${renderTile(formatAge(restoreVerifiedAt, "never"), "last restore that was practised and passed", "", true)}
      ${renderTile(["none", "once"][lostWriteRecordCount] ?? `${lostWriteRecordCount} times`, "writes dropped by a failover, and not put back yet", lostWriteRecordCount > 0 ? " bad" : "", true)}
    </div>
    ${backups === null ? html`<p class="soft">The list of backups is being read.</p>` : null}
    ${backups !== null && "error" in backups ? html`<p class="note">The list of backups cannot be read: ${backups.error}. <code>vedette backup list</code> tries it again.</p>` : null}
    ${backupSummary !== null && backupSummary.newestVerified === null ? html`<p class="note">What is deleted by mistake is gone, for replicas delete it, too. <code>vedette backup</code> makes a backup and proves it; <code>backup.schedule</code> in vedette.yaml has one made each night.</p>` : null}
    ${backupSummary !== null && backupSummary.unreadable > 0 ? html`<p class="note">${backupSummary.unreadable} backups cannot be read: <code>vedette backup list</code> says why.</p>` : null}
    ${restoreVerifiedAt === null ? html`<p class="soft">A backup that was never restored is a hope: <code>vedette drill restore --sandbox</code> practises it on a copy.</p>` : null}
    ${lostWrites.map((lost) => html`<p class="note">${describeLostWrites(lost)}: <code>vedette lost-writes ${lost.id}</code></p>`)}
    ${unreadableLostWrites.map(({ id, node }) => html`<p class="note">The record of dropped writes of ${node} cannot be read: <code>vedette lost-writes ${id}</code></p>`)}
  </section>`;
}

function describeRecoveryWindow({ recoveryWindow }: BackupCoverage, now: number): string {
  if (recoveryWindow === null) return "is how far back one can go, backup by backup";
  return `is how far back one can go; to any second from ${formatTimeWithDay(recoveryWindow.from, now)} to ${formatTimeWithDay(recoveryWindow.until, now)}`;
}
