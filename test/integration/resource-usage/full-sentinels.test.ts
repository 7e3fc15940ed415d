import { execFileSync } from "node:child_process";
import { expect, it, onTestFinished } from "vitest";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { fetchClusterAlerts } from "../../../src/features/monitoring/prometheus-api.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LOW_MAXCLIENTS_YAML } from "../../support/live-cluster.ts";
import { LoadClients } from "../../support/load/main-thread-loads.ts";
import { createMonitoredCluster } from "../../support/clusters/monitored-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

interface Status {
  failover: { ok: boolean | null };
  findings: { code: string; severity: string; message: string; action: string }[];
}

it(
  "reports an unknown quorum and the client while it fills all Sentinels",
  { timeout: 240_000 },
  async () => {
    const cluster = await createMonitoredCluster(
      0.01,
      "",
      `redis: { port: BASE, replicas: 1 }\n${LOW_MAXCLIENTS_YAML}`,
    );
    onTestFinished(() => cluster.destroy());
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    const readStatus = async () =>
      JSON.parse((await runVedetteInProcess(cluster.dir, "status", "--json")).out) as Status;
    const listAlerts = async () =>
      (await fetchClusterAlerts(cluster.ctx)).filter(({ state }) => state === "firing");
    const pools = cluster.topology.sentinel.nodes.map(
      (node) => new LoadClients({ ...getConnectTarget(node), ...cluster.ctx.getAccess("application") }),
    );
    let count = 0;
    // A leak takes every slot that becomes free.
    const timer = setInterval(() => {
      for (const pool of pools) pool.open(`mailer-${count++}`).catch(() => {});
    }, 20);
    const stopClient = () => {
      clearInterval(timer);
      for (const pool of pools) pool.stop();
    };
    onTestFinished(stopClient);

    const listNaming = ({ findings }: Status) =>
      findings.filter(({ code, message }) => code === "CLIENT_LIMIT_REACHED" && message.includes("mailer-*"));
    const status = await waitFor(
      "three findings that name the client",
      async () => {
        const current = await readStatus();
        return listNaming(current).length === 3 && current.failover.ok === null ? current : null;
      },
      { timeoutMs: 60_000, intervalMs: 1_000, describeState: readStatus },
    );
    const codes = status.findings.filter(({ severity }) => severity !== "info").map(({ code }) => code);
    expect(new Set(codes)).toEqual(new Set(["CLIENT_LIMIT_REACHED", "QUORUM_UNKNOWN"]));
    expect((await runVedetteInProcess(cluster.dir, "status")).out).not.toMatch(
      /no quorum|cannot be replaced/,
    );

    // No Sentinel confirms the master, so it could neither hand over its role nor start again.
    const restart = await runVedetteInProcess(cluster.dir, "restart", "redis-master");
    expect(restart.err).toMatch(/Restart redis-master anyway\?[^]*nothing was changed/);
    expect((await runVedetteInProcess(cluster.dir, "switchover")).err).toContain(
      "stop the client that holds",
    );

    const namesClient = async () =>
      (await listAlerts()).some(
        ({ name, annotations }) =>
          name === "RedisEndpointFailing" &&
          annotations["summary"]?.includes("maxclients; the largest client is mailer-*"),
      );
    await waitFor("an alert that names the client", namesClient, {
      timeoutMs: 60_000,
      intervalMs: 500,
      describeState: listAlerts,
    });
    // allow-sleep: no alert may fire in the whole time that the rules need to see the rejected exporters
    await cluster.ctx.clock.sleep(10_000);
    expect((await listAlerts()).map(({ name }) => name).filter((name) => /Down|Quorum/.test(name))).toEqual(
      [],
    );

    const [command] = /ss -tnp src [\d.:]+/.exec(listNaming(status)[0]!.action)!;
    expect(execFileSync("sh", ["-c", command], { encoding: "utf8" })).toContain(`pid=${process.pid},`);
    stopClient();
    const isHealthy = async () => (await readStatus()).findings.every(({ severity }) => severity === "info");
    await waitFor("the findings to end", isHealthy, {
      timeoutMs: 60_000,
      intervalMs: 500,
      describeState: readStatus,
    });
  },
);
