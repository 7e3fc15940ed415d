import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { describeLostWrites } from "../cluster/checks/lost-writes-checks.ts";
import { findLastRestoreDrillTime } from "../features/diagnostics/doctor/last-verified.ts";
import type { RecoveryPointSummary } from "../features/backup/catalog/backup-coverage.ts";
import { findLongestGap, formatSpanDuration } from "../features/history/write-gaps.ts";
import { roundUpToNiceNumber } from "../html/chart-axis.ts";
import { getLoadedValue } from "./background-data.ts";
import { renderTile, type Html } from "../html/html.ts";
import { getRolesAndOutages } from "./timeline.ts";
import { formatTimeWithDay } from "../base/time-format.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";
import { pluralize } from "../base/units.ts";

/** The maximum number of clients that are listed for writing to a replica. */
const MAX_LISTED_CLIENTS = 5;

/**
 * Renders the dashboard card on client service: write latency, today's longest write outage, rejected
 * commands and connections.
 */
export function renderClientsCard(view: ConsolePageModel): Html {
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
      ${renderTile(formatWriteLatency(writeLatencyMs), "write latency")}
      ${renderTile(gap === null ? "none" : formatSpanDuration(gap), "longest write outage today")}
      ${renderTile(`${count}`, topRejection === undefined ? "commands rejected in the last hour" : `commands rejected in the last hour, mostly ${topRejection.reason} on ${topRejection.node}`, count > 0 ? " bad" : "")}
      ${renderTile(`${connected}`, "connections to data nodes, including those from Sentinels and replicas")}
    </div>
    ${misdirected.slice(0, MAX_LISTED_CLIENTS).map(
      ({ node, client, command }) =>
        html`<p class="note">
          ${client} sends writes (${command}) to the replica ${node}, which rejects them. The client must
          discover the master through Sentinel and reconnect on READONLY errors. See
          <code>vedette connect-info</code>.
        </p>`,
    )}
    ${misdirected.length > MAX_LISTED_CLIENTS ? html`<p class="soft">Other clients that write to a replica: ${misdirected.length - MAX_LISTED_CLIENTS}.</p>` : null}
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
export function renderDataSafetyCard({ snapshot, history, backups }: ConsolePageModel): Html {
  const { observedAt: now, lostWrites = [], unreadableLostWrites = [] } = snapshot;
  const lostWriteRecordCount = lostWrites.length + unreadableLostWrites.length;
  const formatAge = (time: number | null, fallback: string) =>
    time === null ? fallback : `${prettyMs(Math.max(0, now - time), { compact: true, verbose: true })} ago`;
  const restoreVerifiedAt = findLastRestoreDrillTime(history);
  const backupSummary = getLoadedValue(backups);
  return html`<section class="card">
    <h2>Data safety</h2>
    <div class="tiles">
      ${backupSummary === null ? null : renderTile(formatAge(backupSummary.newestVerified, "none"), "last verified backup", backupSummary.newestVerified === null ? " bad" : "", true)}
      ${backupSummary === null ? null : renderTile(backupSummary.oldestVerified === null ? "none" : formatTimeWithDay(backupSummary.oldestVerified, now), describeRecoveryWindow(backupSummary, now), "", true)}
      ${renderTile(formatAge(restoreVerifiedAt, "never"), "last successful restore drill", "", true)}
      ${renderTile(["none", "once"][lostWriteRecordCount] ?? `${lostWriteRecordCount} times`, "writes lost in a failover and not yet replayed", lostWriteRecordCount > 0 ? " bad" : "", true)}
    </div>
    ${backups === null ? html`<p class="soft">Loading the list of backups.</p>` : null}
    ${backups !== null && "error" in backups ? html`<p class="note">Could not list the backups: ${backups.error}. Run <code>vedette backup list</code> to try again.</p>` : null}
    ${backupSummary !== null && backupSummary.newestVerified === null ? html`<p class="note">There is no verified backup, and replicas do not protect against accidental deletion. Run <code>vedette backup</code> to create and verify a backup, and set <code>backup.schedule</code> in vedette.yaml for nightly backups.</p>` : null}
    ${backupSummary !== null && backupSummary.unreadable > 0 ? html`<p class="note">${pluralize(backupSummary.unreadable, "backup")} cannot be read. Run <code>vedette backup list</code> for details.</p>` : null}
    ${restoreVerifiedAt === null ? html`<p class="soft">No restore drill has passed yet. Run <code>vedette drill restore --sandbox</code> to test a restore on a copy of the cluster.</p>` : null}
    ${lostWrites.map((lost) => html`<p class="note">${describeLostWrites(lost)}: <code>vedette lost-writes ${lost.id}</code></p>`)}
    ${unreadableLostWrites.map(({ id, node }) => html`<p class="note">The record of writes lost on ${node} cannot be read. Run <code>vedette lost-writes ${id}</code> for details.</p>`)}
  </section>`;
}

function describeRecoveryWindow({ recoveryWindow }: RecoveryPointSummary, now: number): string {
  if (recoveryWindow === null) return "oldest verified backup";
  return `oldest verified backup; point-in-time recovery from ${formatTimeWithDay(recoveryWindow.from, now)} to ${formatTimeWithDay(recoveryWindow.until, now)}`;
}
