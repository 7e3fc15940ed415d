import { expect } from "vitest";
import { until } from "../../src/clock.ts";
import { clusterAlerts } from "../../src/operations/monitoring/prometheus.ts";
import { findProgram } from "../../src/runtimes/local/companion-programs.ts";
import type { AlertName } from "../../src/topology/alerts.ts";
import type { Contained } from "../../src/topology/companions.ts";
import { freePorts, LiveCluster } from "./live-cluster.ts";

const DEADLINE = { deadlineMs: 60_000, everyMs: 200 };

/** Whether a program is missing; not in CI, where a test that is skipped is one that nobody has run. */
export function lacks(...kinds: Contained["kind"][]): boolean {
  const missing = kinds.some((kind) => "missing" in findProgram(kind, process.env));
  return missing && process.env["CI"] === undefined;
}

/** A cluster that exporters and Prometheus watch at a fast pace. `settings` are further keys of `monitoring`, `keys` of the file. */
export async function watchedCluster(pace: number, settings = "", keys = ""): Promise<LiveCluster> {
  const port = await freePorts(12);
  const beside = `exporters: { port: ${port} }, steward: { port: ${port + 8} }, prometheus: { port: ${port + 9}, scrapeInterval: 500ms }`;
  const more = settings === "" ? "" : `, ${settings.replaceAll("PORT", String(port + 10))}`;
  return LiveCluster.create(`monitoring: { ${beside}, grafana: off, pace: ${pace}${more} }\n${keys}`);
}

export async function firing(cluster: LiveCluster): Promise<string[]> {
  const alerts = await clusterAlerts(cluster.ctx);
  return alerts.filter(({ state }) => state === "firing").map(({ name }) => name);
}

/** Waits until all of them fire; `meanwhile` keeps their condition up. */
export async function fires(
  cluster: LiveCluster,
  names: readonly AlertName[],
  meanwhile: () => Promise<unknown> = async () => {},
): Promise<void> {
  let last: string[] = [];
  const met = await until(async () => {
    await meanwhile();
    last = await firing(cluster);
    return names.every((name) => last.includes(name));
  }, DEADLINE);
  expect([names, met, last]).toEqual([names, true, last]);
}

/** Waits until none of them fires any more. */
export async function quiet(cluster: LiveCluster, names: readonly AlertName[]): Promise<void> {
  let last: string[] = [];
  const met = await until(async () => {
    last = (await firing(cluster)).filter((name) => names.some((each) => each === name));
    return last.length === 0;
  }, DEADLINE);
  expect([met, last], met ? "" : cluster.logs()).toEqual([true, []]);
}
