import { advise, vedette } from "../../base/remedy.ts";
import { formatUtcTime, pluralize } from "../../base/units.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { AssessedSafetyCopy } from "../safety-copy.ts";

/** Reports the safety copies that may have writes which the cluster lacks. */
export function checkSafetyCopies({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  return (snapshot.safetyCopies ?? []).flatMap((copy) => {
    const { id, node, evidence, expiresAt } = copy;
    if (evidence === null || !topology.redis.nodes.some((each) => each.id === node)) return [];
    return createFinding("NEWER_DATA_KEPT", evidence === "unexplained-master" ? "info" : "warning", node, {
      message: `${node} ${describeEvidence(copy)}; its previous data is in the safety copy ${id} until ${formatUtcTime(expiresAt)}`,
      action: advise`run ${vedette`restore ${id} --keys ${"*"} --dry-run`} to compare it with the cluster, and without --dry-run to copy the missing keys; then run ${vedette`backup delete ${id}`}`,
    });
  });
}

function describeEvidence({ evidence, label }: AssessedSafetyCopy): string {
  if (evidence === "offset") return "was ahead of the master that replaced its data";
  if (evidence === "key-count")
    return `had ${pluralize(label?.missingKeys ?? 0, "more key")} than the master that replaced its data`;
  return "may have accepted writes as master before its data was replaced";
}
