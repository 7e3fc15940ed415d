import { fetchClusterAlerts } from "../../../src/features/monitoring/prometheus-api.ts";
import type { AlertName } from "../../../src/config/settings/alert-defaults.ts";
import { reserveTestPorts, LiveCluster } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

const POLL_OPTIONS = { timeoutMs: 60_000, intervalMs: 200 };

/**
 * Creates a test cluster with exporters and Prometheus.
 * @param timeScale the value of `monitoring.timeScale`; at 0.1 or less, Prometheus scrapes every 500 ms
 * @param monitoringYaml additional YAML keys under `monitoring`; `PORT` is replaced with a free port
 * @param extraYaml additional top-level YAML keys
 */
export async function createMonitoredCluster(
  timeScale: number,
  monitoringYaml = "",
  extraYaml = "",
): Promise<LiveCluster> {
  const port = await reserveTestPorts(12);
  const services = `exporters: { port: ${port} }, supervisor: { port: ${port + 8} }, prometheus: { port: ${port + 9} }`;
  const extraSettings =
    monitoringYaml === "" ? "" : `, ${monitoringYaml.replaceAll("PORT", String(port + 10))}`;
  return LiveCluster.create(
    `monitoring: { ${services}, grafana: off, timeScale: ${timeScale}${extraSettings} }\n${extraYaml}`,
  );
}

/** Returns the names of the cluster's alerts that are currently firing. */
export async function listFiringAlerts(cluster: LiveCluster): Promise<string[]> {
  const alerts = await fetchClusterAlerts(cluster.ctx);
  return alerts.filter(({ state }) => state === "firing").map(({ name }) => name);
}

/**
 * Waits until all the named alerts are firing. Calls `sustainCondition` before each poll to keep their
 * conditions true.
 */
export async function waitForAlertsToFire(
  cluster: LiveCluster,
  names: readonly AlertName[],
  sustainCondition: () => Promise<unknown> = async () => {},
): Promise<void> {
  let last: string[] = [];
  await waitFor(
    `${names.join(", ")} to fire`,
    async () => {
      await sustainCondition();
      last = await listFiringAlerts(cluster);
      return names.every((name) => last.includes(name));
    },
    { ...POLL_OPTIONS, describeState: () => ({ firing: last }) },
  );
}

/** Waits until none of the named alerts is firing. */
export async function waitForAlertsToResolve(
  cluster: LiveCluster,
  names: readonly AlertName[],
): Promise<void> {
  let last: string[] = [];
  await waitFor(
    `${names.join(", ")} to be resolved`,
    async () => {
      last = (await listFiringAlerts(cluster)).filter((name) => names.some((each) => each === name));
      return last.length === 0;
    },
    { ...POLL_OPTIONS, describeState: () => `firing: ${last.join(", ")}\n${cluster.collectLogs()}` },
  );
}
