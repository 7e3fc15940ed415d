import type { Spans } from "./rule-spans.ts";

/** The parts of an alert beside its settings. */
export interface Recipe {
  expr: (facts: Facts) => string;
  summary: string;
  description: string;
}

export interface Facts extends Spans {
  threshold: number;
  /** The threshold where it is a span of time, as PromQL writes one. */
  span: string;
  /** At least 1. */
  replicas: number;
  majority: number;
  /** A full Redis refuses writes and drops no keys: it holds what somebody wants to keep. */
  keepsKeys: boolean;
}
