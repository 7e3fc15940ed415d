import { expect, it } from "vitest";
import { loadTopology } from "../../config/load-topology.ts";
import { renderPrometheusRules } from "./prometheus-config.ts";
import { scopePromql } from "./promql-scope.ts";

const SCOPE = 'cluster="cache", namespace="shop"';

it.each([
  ["up", "up{SCOPE}"],
  ["absent(up{})", "absent(up{SCOPE})"],
  ['{__name__="up",}', '{__name__="up", SCOPE,}'],
  ['up{cluster="cache"}', "up{SCOPE}"],
  [
    'label_replace(a:b, "by (cluster)", "up{}", "", "")',
    'label_replace(a:b{SCOPE}, "by (cluster)", "up{}", "", "")',
  ],
  [
    "rate(a[$__rate_interval] offset ${threshold}s) > ${x}",
    "rate(a{SCOPE}[$__rate_interval] offset ${threshold}s) > ${x}",
  ],
  ["sum by (cluster, job) (a)", "sum by (cluster, namespace, job) (a{SCOPE})"],
  ["sum(a) by (namespace, cluster)", "sum(a{SCOPE}) by (namespace, cluster)"],
  ["sum without (cluster) (a)", "sum without (cluster) (a{SCOPE})"],
  ["a * on (cluster) group_left (role) b", "a{SCOPE} * on (cluster, namespace) group_left (role) b{SCOPE}"],
])("restricts %s to one cluster", (expr, expected) => {
  expect(scopePromql(expr, { cluster: "cache", namespace: "shop" })).toBe(
    expected.replaceAll("SCOPE", SCOPE),
  );
});

it("refuses an expression that it cannot parse", () => {
  expect(() => scopePromql("sum(up", { cluster: "cache" })).toThrow("invalid PromQL");
});

it("selects the cluster by its name alone outside Kubernetes", () => {
  const { topology } = loadTopology(null, "/srv/app");
  const rules = renderPrometheusRules(topology, topology.monitoring!);
  expect(rules).toContain('up{job="vedette", cluster="mymaster"} == 0');
  expect(rules).not.toContain('namespace="');
});
