import {
  FINDING_TOPICS,
  getFindingCatalogEntry,
} from "../../src/features/diagnostics/finding-catalog/finding-catalog.ts";
import { formatCode, joinBlocks } from "./markdown-builders.ts";

const INTRODUCTION = `# Findings

A finding is a problem or a recommendation that Vedette derives from the observed state of the cluster. Each has a
stable code, a message and a suggested action. \`vedette status\`, \`vedette health\`, the console and the
\`vedette_findings\` metric use the same checks. \`vedette doctor\` also checks settings, logs, load, the host and
backups. For problems by symptom, see [Troubleshooting](../guides/troubleshooting.md).

| Severity | Meaning | Exit code |
| --- | --- | --- |
| error | Affects service now. | 1 |
| warning | May affect service later. | 1 |
| info | A recommendation. Suppress it with \`vedette dismiss CODE --reason TEXT\`. | 0 |

A finding that is only a consequence of another is omitted. In the commands below, replace \`NODE\` with the node or
Sentinel that the finding names.`;

/** Renders the findings reference from the finding catalog. */
export function renderFindingsPage(): string {
  const topics = Object.entries(FINDING_TOPICS).map(([title, findings]) =>
    joinBlocks(`## ${title}`, ...Object.keys(findings).map(renderFinding)),
  );
  return joinBlocks(INTRODUCTION, ...topics);
}

function renderFinding(code: string): string {
  const entry = getFindingCatalogEntry(code);
  if (entry === null) throw new Error(`${code} is not in the finding catalog`);
  const { severities, commands, meaning, action } = entry;
  return joinBlocks(
    `### ${code}`,
    `Severity: ${severities.join(" or ")}. Reported by ${commands.map(formatCode).join(", ")}.`,
    meaning,
    `**What to do:** ${action}`,
  );
}
