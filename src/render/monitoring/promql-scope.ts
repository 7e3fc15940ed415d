import { parser } from "@prometheus-io/lezer-promql";

/** The labels that identify a cluster in a shared Prometheus. Only Kubernetes sets `namespace`. */
export interface PromqlScope {
  cluster: string;
  namespace?: string;
}

/** A variable of Grafana or of the Helm chart in the place of a number or a duration. */
const NUMERIC_PLACEHOLDER = /\$\{\w+\}|\$__\w+/g;

/**
 * Restricts a PromQL expression to one cluster. Each selector gets the matchers of `scope` that it lacks, and each
 * `by` or `on` clause with `cluster` also gets `namespace`, so the result keeps that label.
 *
 * @throws if the expression is not valid PromQL
 */
export function scopePromql(expr: string, scope: PromqlScope): string {
  const insertions: { at: number; text: string }[] = [];
  const getText = ({ from, to }: { from: number; to: number }): string => expr.slice(from, to);
  const parsable = expr.replaceAll(NUMERIC_PLACEHOLDER, ({ length }) => "1".repeat(length));
  parser.parse(parsable).iterate({
    enter({ node, type }) {
      if (type.isError) throw new Error(`invalid PromQL at position ${node.from}: ${expr}`);
      if (type.name === "VectorSelector") {
        const braces = node.getChild("LabelMatchers");
        const present = braces?.getChildren("UnquotedLabelMatcher").map(getText) ?? [];
        const missing = Object.entries(scope)
          .map(([label, value]) => `${label}=${JSON.stringify(value)}`)
          .filter((matcher) => !present.includes(matcher))
          .join(", ");
        const last = braces?.lastChild ?? null;
        if (missing === "") return;
        if (braces === null) insertions.push({ at: node.to, text: `{${missing}}` });
        else if (last === null) insertions.push({ at: braces.from + 1, text: missing });
        else insertions.push({ at: last.to, text: `, ${missing}` });
      }
      if (type.name === "GroupingLabels" && ["By", "On"].includes(node.prevSibling?.name ?? "")) {
        const labels = node.getChildren("LabelName");
        const cluster = labels.find((label) => getText(label) === "cluster");
        if (cluster !== undefined && !labels.some((label) => getText(label) === "namespace"))
          insertions.push({ at: cluster.to, text: ", namespace" });
      }
    },
  });
  // The parser visits the nodes from left to right, so inserting from the right keeps the positions valid.
  return insertions.reduceRight(
    (result, { at, text }) => result.slice(0, at) + text + result.slice(at),
    expr,
  );
}

/** Returns a recording or alerting rule whose expression is restricted to one cluster. */
export function scopeRule<Rule extends { expr: string }>(rule: Rule, scope: PromqlScope): Rule {
  return { ...rule, expr: scopePromql(rule.expr, scope) };
}
