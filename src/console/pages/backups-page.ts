import { html } from "hono/html";
import { adaptRemedy } from "../../cluster/advice/adapt-remedy.ts";
import { renderRemedy } from "../remedy-html.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import { formatBytes, pluralize } from "../../base/units.ts";
import { formatRoughDuration } from "../../base/durations.ts";
import { formatDateAndSecond } from "../../base/time-format.ts";
import { FINDINGS } from "../../cluster/finding-codes/finding-table.ts";
import type { BackupList } from "../../data/catalog/backup-coverage.ts";
import type { SafetyCopyCatalog } from "../../data/copies/copy-catalog.ts";
import { formatCopyState } from "../../features/safety-copies/render-copies.ts";
import { NO_COLORS } from "../../terminal/colors.ts";
import { adviseRestoreTest, getLastRestoreTest } from "../../cluster/recovery/restore-test.ts";
import { createNumberCell, renderHeaderRow, renderTableRow, renderTile, type Html } from "../../html/html.ts";
import type { LoadResult } from "../background-cache.ts";
import { getLoadedValue } from "../background-data.ts";
import type { ConsolePageModel } from "../cluster-watcher.ts";
import { getExpectations } from "../../cluster/expectations.ts";
import {
  renderBadge,
  renderCard,
  renderDataTable,
  renderFacts,
  renderLoaded,
  type PageInput,
} from "./components.ts";
import { listHistoryEntries, renderEventList } from "./events-page.ts";
import { renderProblemsCard } from "./findings.ts";

const MAX_BACKUP_ROWS = 100;
const MAX_ACTIVITY_ROWS = 10;
/** The overview often stays open all day, so it lists the backups less often than their own page. */
const OVERVIEW_INTERVAL_MS = 60_000;

/** Renders the recovery window, the backups, the archive ranges, the safety copies, and recent backups and restores including failed ones. */
export function renderBackupsPage(input: PageInput): Html {
  const { topology, view, canRunJobs } = input;
  const findings = view.findings.filter(({ code }) => FINDINGS[code].group === "backups");
  const activity = listHistoryEntries(input).filter(
    (entry) => "event" in entry && /^(?:backup|restore)/.test(entry.event.kind),
  );
  const latest = view.getBackups();
  const list = getLoadedValue(latest);
  return html`<div class="heading">
      <h1>Backups</h1>
      ${canRunJobs && getExpectations(view.snapshot).backups ? html`<a class="button end" href="/job/backup">Back up now</a>` : null}
    </div>
    ${renderProblemsCard(input, findings)}
    ${renderCard(
      "recovery",
      "Recovery window",
      html`${renderListingTime(latest)}
      ${renderLoaded("the list of backups", latest, (value) => renderRecoveryWindow(input, value))}`,
    )}
    ${list === null || list.count === 0 ? null : renderCard("backups", pluralize(list.count, "backup"), renderBackupTable(topology, list))}
    ${list === null || list.recoveryWindows.length === 0 ? null : renderCard("archive", pluralize(list.recoveryWindows.length, "archive range"), renderArchiveTable(topology, list))}
    ${renderCard("safety-copies", "Safety copies", renderLoaded("the safety copies", view.getSafetyCopies(), renderSafetyCopies))}
    ${activity.length === 0 ? null : renderCard("activity", "Recent activity", renderEventList(topology, activity, MAX_ACTIVITY_ROWS, "/events?range=31d"))}`;
}

/** Says how old the list is. The store can change at any time, and listing a large one takes seconds. */
function renderListingTime(latest: LoadResult<BackupList>): Html | null {
  if (latest === null || "error" in latest || latest.loaded === undefined) return null;
  const { at, getAgeMs } = latest.loaded;
  return html`<p class="soft listed">
    Listed at ${formatDateAndSecond(at)}, ${formatRoughDuration(getAgeMs())} ago. The list refreshes by
    itself.
  </p>`;
}

function renderRecoveryWindow({ topology, view }: PageInput, list: BackupList): Html {
  const { backup } = topology;
  const expected = getExpectations(view.snapshot);
  const { newestVerified, oldestVerified, recoveryWindow } = list;
  const describeTime = (time: number | null) =>
    time === null ? "none" : `${formatDateAndSecond(time)} (${formatAge(view, time)})`;
  const missingWindow = backup.pointInTime
    ? "no recovery point yet"
    : renderRemedy(
        adaptRemedy(
          topology,
          advise`off; to restore to any second, set ${setting("backup.pointInTime", "true")} in ${CONFIG_FILE}`,
          false,
        ),
      );
  return html`${renderFacts([
    ["Newest verified backup", describeTime(newestVerified)],
    ["Oldest verified backup", describeTime(oldestVerified)],
    [
      "Point-in-time recovery",
      recoveryWindow === null
        ? missingWindow
        : `${formatDateAndSecond(recoveryWindow.from)} to ${formatDateAndSecond(recoveryWindow.until)}${list.recoveryWindows.length > 1 ? " (the newest range)" : ""}`,
    ],
    ["Schedule", backup.schedule === null ? "none" : html`<code>${backup.schedule}</code>`],
  ])}
  ${expected.backups ? renderBackupNotes(topology, list) : html`<p class="soft">${expected.reasons.backups}</p>`}`;
}

function renderBackupTable(topology: Topology, { backups }: BackupList): Html {
  const header = renderHeaderRow(
    "ID",
    "Verification",
    "Created",
    createNumberCell("Size"),
    createNumberCell("Keys"),
    "Encrypted",
  );
  const rows = backups
    .slice(0, MAX_BACKUP_ROWS)
    .map(({ id, time, bytes, keys, encrypted, verified, problems }) =>
      renderTableRow(
        html`<code>${id}</code>`,
        verified === null
          ? renderBadge("neutral", "not verified")
          : html`${verified ? renderBadge("good", "verified") : renderBadge("bad", "failed")}
            ${problems.length === 0 ? null : html`<small class="problem">${problems.join("; ")}</small>`}`,
        formatDateAndSecond(time),
        createNumberCell(formatBytes(bytes)),
        createNumberCell(keys),
        encrypted ? "yes" : "no",
      ),
    );
  return html`${renderDataTable("Backups", header, rows)}
    <p class="soft">
      ${backups.length > rows.length ? html`${renderRemedy(vedette`backup list`)} also shows the older backups.` : null}
      To restore a backup, run ${renderRemedy(adaptRemedy(topology, vedette`restore ID`))}.
    </p>`;
}

function renderArchiveTable(topology: Topology, { recoveryWindows }: BackupList): Html {
  const rows = recoveryWindows.map(({ from, until, name }) =>
    renderTableRow(
      formatDateAndSecond(from),
      formatDateAndSecond(until),
      formatRoughDuration(until - from),
      name,
    ),
  );
  return html`${renderDataTable("Table of archive ranges", renderHeaderRow("From", "Until", "Length", "Cluster"), rows)}
    <p class="soft">
      To restore a time in one of these ranges, run
      ${renderRemedy(adaptRemedy(topology, vedette`restore --to-time TIME`))}.
    </p>`;
}

function renderSafetyCopies({ copies, unknown }: SafetyCopyCatalog): Html {
  const notes = unknown.map(
    ({ node, reason }) => html`<p class="note">The safety copies of ${node} are unknown: ${reason}.</p>`,
  );
  if (copies.length === 0)
    return notes.length === 0 ? html`<p>No node has a safety copy.</p>` : html`${notes}`;
  const header = renderHeaderRow("ID", "Created", createNumberCell("Size"), "Expires", "State");
  const rows = copies.map((copy) =>
    renderTableRow(
      html`<code>${copy.id}</code>`,
      formatDateAndSecond(copy.createdAt),
      createNumberCell(formatBytes(copy.bytes)),
      formatDateAndSecond(copy.expiresAt),
      formatCopyState(copy, NO_COLORS),
    ),
  );
  return html`${renderDataTable("Table of safety copies", header, rows)} ${notes}
    <p class="soft">
      To compare a safety copy with the cluster, run
      ${renderRemedy(vedette`restore COPY --keys ${"*"} --dry-run`)}.
    </p>`;
}

function renderBackupNotes(topology: Topology, { newestVerified, unreadable }: BackupList): Html {
  const advice = advise`Run ${vedette`backup`} to create and verify a backup, and set ${setting("backup.schedule")} in ${CONFIG_FILE} for nightly backups`;
  return html`${newestVerified === null ? html`<p class="note">There is no verified backup, and replicas do not protect against accidental deletion. ${renderRemedy(adaptRemedy(topology, advice))}.</p>` : null}
  ${unreadable > 0 ? html`<p class="note">${pluralize(unreadable, "backup")} cannot be read. Run ${renderRemedy(vedette`backup list`)} for details.</p>` : null}`;
}

const formatAge = ({ snapshot }: ConsolePageModel, time: number) =>
  `${formatRoughDuration(snapshot.observedAt - time)} ago`;

/** Renders the overview's card on backups and the last restore test. */
export function renderDataSafetyCard({ topology, view }: PageInput): Html {
  const test = getLastRestoreTest(topology, view.snapshot);
  const testText = test === null ? "never" : test.error === null ? formatAge(view, test.at) : "failed";
  const latest = view.getBackups(OVERVIEW_INTERVAL_MS);
  const newestVerified = getLoadedValue(latest)?.newestVerified;
  const backupText =
    newestVerified === undefined
      ? "unknown"
      : newestVerified === null
        ? "none"
        : formatAge(view, newestVerified);
  return html`<section class="card" id="data-safety">
    <div class="heading">
      <h2>Data safety</h2>
      <a href="/backups">All backups</a>
    </div>
    <div class="tiles">
      ${renderTile(backupText, "last verified backup", newestVerified === null ? " bad" : "")}
      ${renderTile(testText, "last restore test", test?.error == null ? "" : " bad")}
    </div>
    ${renderListingTime(latest)}
    ${renderLoaded("the list of backups", latest, (list) => renderBackupNotes(topology, list))}
    ${test === null ? html`<p class="soft">No restore test has passed yet: ${renderRemedy(adviseRestoreTest(topology))}.</p>` : null}
  </section>`;
}
