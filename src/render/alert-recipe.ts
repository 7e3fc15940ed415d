import type { RuleWindows } from "./rule-spans.ts";

/** The parts of an alert beside its settings. */
export interface AlertTemplate {
  expr: (params: AlertTemplateParams) => string;
  summary: string;
  description: string;
}

export interface AlertTemplateParams extends RuleWindows {
  threshold: number;
  /** The threshold where it is a span of time, as PromQL writes one. */
  thresholdDuration: string;
  /** At least 1. */
  replicas: number;
  majority: number;
  /** A full Redis refuses writes and drops no keys: it holds what somebody wants to keep. */
  retainsKeys: boolean;
}
