import prettyBytes from "pretty-bytes";
import { formatUtcTime, pluralize } from "../../base/units.ts";
import type { Incident } from "../../cluster/incident.ts";
import { findFailoverOfCopy, type AssessedSafetyCopy } from "../../cluster/safety-copy.ts";
import type { FailoverEntry } from "../../state/failover-entries.ts";

/**
 * Returns the incident for a safety copy that needs a review, or null. An old master's copy has the ID of the failover
 * that is not answered, so that one event is one incident.
 */
export function toCopyIncident(
  copy: AssessedSafetyCopy,
  failovers: readonly FailoverEntry[],
): Incident | null {
  const { id, node, label, evidence, createdAt, expiresAt } = copy;
  if (evidence === null || label === null) return null;
  const isUnobserved = ({ from, divergence, state }: FailoverEntry) =>
    label.role === "master" && from === node && divergence === null && ["pending", "open"].includes(state);
  const last = failovers.findLast(({ from }) => from === node);
  const failover = findFailoverOfCopy(copy, failovers) ?? (last && isUnobserved(last) ? last : undefined);
  const common = { id: failover?.id ?? id, time: createdAt, node, safetyCopy: id };
  const describe = (sign: string) =>
    `${node} ${sign}; its previous data is in the safety copy ${id} until ${formatUtcTime(expiresAt)}`;
  if (evidence === "unexplained-master") {
    const message = describe("may have accepted writes as master before its data was replaced");
    return { ...common, kind: "possible-loss", message };
  }
  if (evidence === "key-count") {
    const sign = `had ${pluralize(label.missingKeys, "more key")} than the master that replaced its data`;
    return {
      ...common,
      kind: "lost-writes",
      message: describe(sign),
      amount: pluralize(label.missingKeys, "key"),
    };
  }
  // The label can be older than the writes that put the node ahead.
  const amount = label.aheadBytes > 0 ? `at least ${prettyBytes(label.aheadBytes)}` : undefined;
  const sign = `was ${amount === undefined ? "" : `${amount} `}ahead of the master that replaced its data`;
  return { ...common, kind: "lost-writes", message: describe(sign), ...(amount !== undefined && { amount }) };
}
