/**
 * Returns a pipeline for an alert's annotation, which queries a metric of the alert's own cluster. Outside Kubernetes,
 * `$labels.namespace` is empty, which matches a series without that label.
 *
 * @param labels further labels to match, each with a template expression for its value, such as `$labels.node`
 * @param comparison PromQL that follows the selector, such as ` > 0`
 */
export function buildAnnotationQuery(
  metric: string,
  labels: Readonly<Record<string, string>> = {},
  comparison = "",
): string {
  const all = { cluster: "$labels.cluster", namespace: "$labels.namespace", ...labels };
  const matchers = Object.keys(all).map((label) => `${label}=%q`);
  return `printf "${metric}{${matchers.join(", ")}}${comparison}" ${Object.values(all).join(" ")} | query`;
}
