import type { PromqlRangeWindows } from "./rule-timing.ts";

/**
 * The PromQL expression and annotations of an alert. Its threshold and duration come from the alert's
 * settings. Write the expression for any cluster, and keep `cluster` in each aggregation: `scopePromql` adds the
 * matchers and `namespace`. An annotation queries through `buildAnnotationQuery`.
 */
export interface AlertTemplate {
  expr: (params: AlertTemplateParams) => string;
  summary: string;
  description: string;
  /** The label that names the affected node. The alert copies it to `node`, which inhibition rules compare. */
  nodeLabel?: "instance" | "replica";
}

export interface AlertTemplateParams extends PromqlRangeWindows {
  threshold: number;
  /** The threshold as a PromQL duration, for alerts whose threshold is a time. */
  thresholdDuration: string;
  /** The number of replicas, but at least 1. */
  replicas: number;
  majority: number;
  /**
   * True if a node that reaches `maxmemory` rejects writes instead of evicting arbitrary keys, which implies
   * that it stores durable data.
   */
  retainsKeys: boolean;
}
