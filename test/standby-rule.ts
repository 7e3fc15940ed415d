import ts from "@typescript/typescript6";
import { walk, type ParsedSource } from "./source-rules.ts";

/** The files outside the standby that read a `standby` field. New code asks `getExpectations`, so do not extend the list. */
export const STANDBY_READERS: ReadonlySet<string> = new Set([
  // These read the snapshot, mostly to show or check the standby's own state.
  "src/cluster/evaluate-findings.ts",
  "src/cluster/expectations.ts",
  "src/cluster/preconditions/stop-blockers.ts",
  "src/console/cluster-diagram.ts",
  "src/console/pages/banner.ts",
  "src/features/diagnostics/status/health-checks.ts",
  "src/features/diagnostics/status/render-status.ts",
  // These read the configuration.
  "src/config/resolve-topology.ts",
  "src/features/stored-backups/left-behind-backups.ts",
  "src/features/stored-backups/list-command.ts",
]);

/** Returns true if a file reads or destructures a field named `standby`, and its path does not contain that word. */
export function readsStandby({ path, text, tree }: ParsedSource): boolean {
  if (path.includes("standby") || !text.includes("standby")) return false;
  const fields = new Set<string>();
  walk(tree, (node) => {
    if (ts.isPropertyAccessExpression(node) && node.expression.kind !== ts.SyntaxKind.ThisKeyword)
      fields.add(node.name.text);
    if (ts.isBindingElement(node) && ts.isObjectBindingPattern(node.parent))
      fields.add((node.propertyName ?? node.name).getText());
  });
  return fields.has("standby");
}
