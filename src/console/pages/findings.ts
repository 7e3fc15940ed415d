import { html } from "hono/html";
import { renderRemedy } from "../remedy-html.ts";
import type { Finding } from "../../cluster/finding.ts";
import type { Html } from "../../html/html.ts";
import { renderJobLink } from "../job-pages.ts";
import { linkNodes, renderBadge, renderCard, type BadgeTone, type PageInput } from "./components.ts";
import { FINDINGS, type FindingCode } from "../../cluster/finding-codes/finding-table.ts";
import type { Severity } from "../../cluster/finding-codes/finding-definition.ts";
import { getExpectations } from "../../cluster/expectations.ts";

/** Findings with one cause. `main` is the one that describes the incident best. */
export interface FindingGroup {
  main: Finding;
  related: Finding[];
}

/** For each finding, the findings that have the same cause when they occur together with it. */
const RELATED_CODES: Partial<Record<FindingCode, readonly FindingCode[]>> = {
  NO_QUORUM: ["NO_QUORUM", "NO_MASTER", "SENTINEL_DOWN", "SENTINEL_MISSES_PEER", "SENTINELS_UNRESPONSIVE"],
  MASTER_DOWN: ["FAILOVER_IN_PROGRESS", "REPLICA_LINK_DOWN", "SENTINEL_SEES_DOWN", "SENTINELS_DISAGREE"],
  TOO_FEW_REPLICAS: ["NODE_DOWN", "NODE_UNREACHABLE", "NODE_LOADING", "REPLICA_LINK_DOWN", "REPLICA_SYNCING"],
  FAILOVER_IN_PROGRESS: ["REPLICA_LINK_DOWN", "REPLICA_WRONG_MASTER", "SENTINELS_DISAGREE"],
};

/** Findings that say why a node is not up, which also explains the other findings about that node. */
const NODE_FAILURE_CODES: readonly FindingCode[] = [
  "NODE_DOWN",
  "NODE_UNREACHABLE",
  "NODE_CRASH_LOOP",
  "NODE_WAITING",
  "NODE_LOADING",
];

/**
 * Groups the findings that have one cause. No finding is dropped.
 * @param findings most severe first, as `evaluateFindings` returns them
 */
export function groupFindings(findings: readonly Finding[]): FindingGroup[] {
  const groups: FindingGroup[] = [];
  for (const finding of findings) {
    const group = groups.find(({ main }) => hasSameCause(main, finding));
    if (group === undefined) groups.push({ main: finding, related: [] });
    else group.related.push(finding);
  }
  return groups;
}

function hasSameCause(main: Finding, other: Finding): boolean {
  if (RELATED_CODES[main.code]?.includes(other.code) === true) return true;
  if (main.code === other.code) return main.action === other.action;
  const isSameNode = main.node !== null && main.node === other.node;
  return isSameNode && [main, other].some(({ code }) => NODE_FAILURE_CODES.includes(code));
}

/** The findings that a switchover passes through. They need action only if they outlast it. */
const SWITCHOVER_CODES: readonly FindingCode[] = [
  "FAILOVER_IN_PROGRESS",
  "MASTER_IS_REPLICA",
  "REPLICA_LINK_DOWN",
  "REPLICA_WRONG_MASTER",
  "SENTINELS_DISAGREE",
  "STALE_MASTER",
  "TOO_FEW_REPLICAS",
  "TWO_MASTERS",
];

const SEVERITY_TONES: Record<Severity, BadgeTone> = { error: "bad", warning: "warn", info: "neutral" };

/** Renders a card with the findings that need action, or returns null if there are none. */
export function renderProblemsCard(input: PageInput, findings: readonly Finding[]): Html | null {
  const { operation } = input.view.snapshot;
  const all = findings.filter(({ severity }) => severity !== "info");
  const expected = all.filter(
    ({ code }) => operation?.kind === "move-master" && SWITCHOVER_CODES.includes(code),
  );
  const problems = all.filter((finding) => !expected.includes(finding));
  if (all.length === 0) return null;
  const isPlanned = operation !== null && operation.kind !== "repair" && operation.kind !== "drill";
  const note = isPlanned
    ? html`<p class="note running">
        The operation "${operation.name}" is running, and may cause these findings. Let it finish before you
        act.
      </p>`
    : null;
  const links = [...new Set(expected.map(({ code }) => code))].map(
    (code) => html`<a class="code" href="/finding/${code}">${code}</a> `,
  );
  const phases = html`<p>
    The nodes are changing roles. These findings need action only if they outlast the switchover: ${links}
  </p>`;
  return html`${problems.length === 0 ? null : renderCard("problems", "Action required", html`${note} ${renderFindings(input, problems)}`)}
  ${expected.length === 0 ? null : renderCard("switchover", "Switchover in progress", phases)}`;
}

/** Renders a card with the informational findings, or returns null if there are none. */
export function renderAdviceCard(input: PageInput, findings: readonly Finding[]): Html | null {
  const infos = findings.filter(({ severity }) => severity === "info");
  return infos.length === 0
    ? null
    : renderCard("advice", "Informational findings", renderFindings(input, infos));
}

function renderFindings(input: PageInput, findings: readonly Finding[]): Html {
  const items = groupFindings(findings).map(({ main, related }) => {
    const relatedList = html`<div class="related">
      <h3>Same cause</h3>
      <ul class="rows">
        ${related.map((finding) => renderFinding(input, finding, main.action, null))}
      </ul>
    </div>`;
    return renderFinding(input, main, null, related.length === 0 ? null : relatedList);
  });
  return html`<ul class="rows">
    ${items}
  </ul>`;
}

/** @param shownAction the action of the group, which is not repeated */
function renderFinding(
  { topology, view, canRunJobs }: PageInput,
  { code, severity, node, message, action, remedy }: Finding,
  shownAction: string | null,
  related: Html | null,
): Html {
  const advice = html`<p class="finding-meta">
    <span>${renderRemedy(remedy)}</span>
    ${canRunJobs && getExpectations(view.snapshot).actions ? renderJobLink(remedy) : null}
    ${["memory", "application"].includes(FINDINGS[code].group) ? html`<a class="do" href="/memory">Memory and load</a>` : null}
  </p>`;
  return html`<li data-key="${code} ${node}">
    ${renderBadge(SEVERITY_TONES[severity], severity)} ${linkNodes(topology, message)}
    <a class="code" href="/finding/${code}">${code}</a>
    ${action === shownAction ? null : advice} ${related}
  </li>`;
}
