import type { FindingDefinition } from "../../src/cluster/finding-codes/finding-definition.ts";
import { FINDING_TOPICS } from "../../src/cluster/finding-codes/finding-table.ts";
import { formatCode, joinBlocks } from "./markdown-builders.ts";

const INTRODUCTION = `# Findings

A finding is a problem or a recommendation that Vedette derives from the observed state of the cluster. Each has a
stable code, a message and a suggested action. \`vedette status\`, \`vedette health\`, the console and the
\`vedette_findings\` metric use the same checks. \`vedette doctor\` also checks settings, logs, load, the host and
backups. What has happened, such as a loss of writes, is an [incident](../concepts/copies.md#incidents) instead. For problems by symptom, see the [runbooks](../runbooks/README.md).

| Severity | Meaning | Exit code |
| --- | --- | --- |
| error | Affects service now. | 1 |
| warning | May affect service later. | 1 |
| info | A recommendation. Suppress it with \`vedette dismiss CODE --reason TEXT\`. | 0 |

A finding that is only a consequence of another is omitted. In the commands below, replace \`NODE\` with the node or
Sentinel that the finding names.`;

/** Renders the findings reference from the table of codes. */
export function renderFindingsPage(): string {
  const topics = Object.entries(FINDING_TOPICS).map(([title, findings]) =>
    joinBlocks(`## ${title}`, ...Object.entries(findings).map(renderFinding)),
  );
  return joinBlocks(INTRODUCTION, ...topics);
}

function renderFinding([code, { severities, reportedBy, meaning, action }]: [
  string,
  FindingDefinition,
]): string {
  const commands = reportedBy === "status" ? ["status", "health", "doctor"] : ["doctor"];
  return joinBlocks(
    `### ${code}`,
    `Severity: ${severities.join(" or ")}. Reported by ${commands.map(formatCode).join(", ")}.`,
    meaning,
    `**What to do:** ${action}`,
  );
}
