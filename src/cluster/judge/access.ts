import { createFinding, type Finding } from "../finding.ts";
import type { ClusterView } from "../view.ts";
import type { LegacyEndpoint } from "../upkeep-seen.ts";

/** Does the password keep out who does not have it? */
export function checkAnonymousAccess(view: ClusterView): Finding[] {
  const { nodes, sentinels, oldWay: legacyAccess } = view.snapshot;
  // As long as clients may come as before, which is told in a finding of its own.
  if (legacyAccess?.hasAnonymousUser && !isClosingInterrupted(view)) return [];
  return [...nodes, ...sentinels]
    .filter(({ open }) => open)
    .map(({ node }) =>
      createFinding("OPEN_TO_ALL", "error", node, {
        message: `${node} lets in everybody, though security.auth asks for a password`,
        action: legacyAccess?.hasAnonymousUser ? "vedette up --finish" : getPasswordMismatchHint(view, node),
      }),
    );
}

/** The steward has taken them from the application: that is for a person to undo, who knows which script it was. */
export function checkScriptBlock({ topology, snapshot: { scriptsRefused } }: ClusterView): Finding | null {
  if (!scriptsRefused) return null;
  const { since, ended } = scriptsRefused;
  return createFinding("SCRIPTS_REFUSED", "error", null, {
    message: `${topology.security.application.name} may run no scripts since ${new Date(since).toISOString()}: ${ended} that did not end held nodes within minutes`,
    action: "fix the script, then vedette acl --allow-scripts",
  });
}

/** Instead of one finding a node, and all that follows from it: nothing can be told of a cluster that does not let us in. */
export function checkClusterWideAuthFailure(view: ClusterView): Finding | null {
  const running = listRunningServers(view);
  if (running.length < 2 || !running.every(({ authError }) => authError)) return null;
  return createFinding("NODE_AUTH", "error", null, {
    message: `all ${running.length} nodes and Sentinels that run reject our password`,
    action: RESTART_ALL_HINT,
  });
}

/** The cure for a node with another password. Alone with a new one it could neither follow the others nor be followed. */
export function getPasswordMismatchHint(view: ClusterView, node: string): string {
  const running = listRunningServers(view);
  const isClusterWide = running.length > 1 && running.every(({ authError, open }) => authError || open);
  return isClusterWide
    ? RESTART_ALL_HINT
    : `vedette restart ${node}, which has it take the password of vedette.yaml`;
}

const RESTART_ALL_HINT =
  "put the password back that it was started with; or vedette restart --all-at-once, which has all nodes take the one there is now";

function listRunningServers({ snapshot: { nodes, sentinels } }: ClusterView) {
  return [...nodes, ...sentinels].filter(({ pid, authError }) => pid !== null || authError);
}

/** Clients may come in as before the addresses, users or TLS were changed: somebody has to end that one day. */
export function checkLegacyAccess(view: ClusterView): Finding | null {
  const { oldWay: legacyAccess, observedAt } = view.snapshot;
  if (!legacyAccess) return null;
  if (isClosingInterrupted(view))
    return createFinding("OLD_WAY_OPEN", "error", null, {
      message:
        "disabling legacy access did not complete: previous users, passwords or plaintext may still be accepted",
      action: "vedette up --finish; a running supervisor also completes it",
    });
  const { clients, last, doors: endpoints } = legacyAccess;
  const [first, ...others] = clients;
  const more = others.length === 0 ? "" : ` and ${others.length} more`;
  const minutes = Math.max(0, Math.floor((observedAt - last) / 60_000));
  const usageText =
    first === undefined
      ? `nobody ${minutes === 0 ? "does" : `has for ${minutes} min`}`
      : `${first}${more} ${others.length === 0 ? "does" : "do"}`;
  return createFinding("OLD_WAY_OPEN", "info", null, {
    message: `clients may still come in ${describeLegacyAccess(endpoints)}, and ${usageText}`,
    action:
      first === undefined
        ? "vedette up ends it once nobody has for 10 minutes"
        : "give them what vedette connect-info prints; vedette up ends it once nobody comes so any more",
  });
}

/** Whether legacy access should be disabled by now, and no `vedette up` is still doing that. */
function isClosingInterrupted({ snapshot: { oldWay: legacyAccess, operation } }: ClusterView): boolean {
  return legacyAccess?.isClosing === true && operation?.kind !== "change" && operation?.kind !== "new-way";
}

function describeLegacyAccess(endpoints: readonly LegacyEndpoint[]): string {
  if (endpoints.some(({ plain }) => plain)) return "without TLS";
  if (endpoints.some(({ tls }) => tls !== undefined)) return "with TLS";
  return endpoints.length > 0 ? "at the old addresses" : "as the users of before";
}
