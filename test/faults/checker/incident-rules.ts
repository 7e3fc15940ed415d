import type { Remedy } from "../../../src/base/remedy.ts";
import type { Violation } from "./write-rules.ts";

// The checker's verdict on the incidents that Vedette has opened.

/** An open incident from `vedette history --incidents --json`. */
export interface PrintedIncident {
  id: string;
  kind: string;
  message: string;
  remedy: Remedy;
}

export interface IncidentEvidence {
  incidents: readonly Pick<PrintedIncident, "id" | "kind" | "message">[];
  /** The distinct commands that `vedette lost-writes` lists for each incident, such as `DEL session`. */
  listedCommands: ReadonlyMap<string, readonly string[]>;
  /** True if a server has executed a client's write, and the final data lacks it. */
  hasMissingWrites: boolean;
  hasMistakenFlush: boolean;
  /** The number of faults and mistakes in the trial or round. */
  eventCount: number;
}

/** The incidents that say that data is gone, or may be. */
const LOSS_KINDS = ["lost-writes", "possible-loss", "power-cut", "mass-deletion"];

/** Returns true if an incident says that data is gone, or may be. */
export function isAboutLoss({ kind }: Pick<PrintedIncident, "kind">): boolean {
  return LOSS_KINDS.includes(kind);
}

/** Returns a violation for each incident that claims a loss although there was none, and one for surplus incidents. */
export function checkIncidents(evidence: IncidentEvidence): Violation[] {
  const { incidents, listedCommands, hasMissingWrites, hasMistakenFlush, eventCount } = evidence;
  const isFalse = ({ kind }: Pick<PrintedIncident, "kind">) =>
    !hasMissingWrites && (kind === "lost-writes" || (kind === "mass-deletion" && !hasMistakenFlush));
  const describe = ({ id, kind, message }: (typeof incidents)[number]) => {
    const commands = listedCommands.get(id);
    return `${kind} ${id}: ${message}${commands === undefined ? "" : ` [${commands.join(", ")}]`}`;
  };
  const violations = incidents
    .filter(isFalse)
    .map((incident): Violation => ({ rule: "false-incident", detail: describe(incident) }));
  const others = incidents.filter((incident) => isAboutLoss(incident) && !isFalse(incident));
  if (others.length > eventCount)
    violations.push({
      rule: "duplicate-incident",
      detail: `${eventCount} events have ${others.length} incidents: ${others.map(describe).join(" | ")}`,
    });
  return violations;
}
