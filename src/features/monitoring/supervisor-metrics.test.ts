import { setImmediate } from "node:timers/promises";
import { afterEach, describe, expect, it } from "vitest";
import {
  connectRawClients,
  countOpenClients,
  formatGetRequest,
} from "../../../test/support/attacks/http-flood.ts";
import { buildDefaultCluster, createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { MetricsServer } from "./metrics-task.ts";
import { findLastMasterChange, SupervisorMetrics } from "./supervisor-metrics.ts";

const masterChange = (
  kind: "failover" | "switchover",
  epoch: number,
  overrides: Partial<HistoryEvent> = {},
): HistoryEvent => ({
  time: 1_700_000_000_000,
  kind,
  from: "redis-master",
  to: "redis-slave-1",
  epoch,
  by: "supervisor",
  ...overrides,
});

async function readMetric(metrics: SupervisorMetrics, series: string): Promise<string | undefined> {
  const text = await metrics.render();
  return text
    .split("\n")
    .find((each) => each.startsWith(`${series} `))
    ?.slice(series.length + 1);
}

describe("supervisor metrics", () => {
  it("counts a failover once if several sources report it, and counts switchovers separately", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "local");
    metrics.recordEvents([
      masterChange("failover", 4),
      masterChange("failover", 4, { by: "redis-sentinel-1" }),
    ]);
    metrics.recordEvents([
      masterChange("switchover", 5, { durationsMs: { paused: 200 } }),
      masterChange("failover", 5),
    ]);
    expect(await readMetric(metrics, "vedette_failovers_total")).toBe("1");
    expect(await readMetric(metrics, "vedette_switchovers_total")).toBe("1");
    expect(await readMetric(metrics, "vedette_switchover_pause_seconds_sum")).toBe("0.2");
  });

  it("counts a failover after a requested stop as a switchover", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "local");
    metrics.recordEvents([masterChange("failover", 4, { onRequest: true, durationsMs: { promoted: 900 } })]);
    expect(await readMetric(metrics, "vedette_failovers_total")).toBe("0");
    expect(await readMetric(metrics, "vedette_switchovers_total")).toBe("1");
    expect(await metrics.registry.metrics()).toContain('kind="switchover"} 1700000000');
    const next = new SupervisorMetrics("1.0.0", "local");
    next.initLastMasterChange(masterChange("failover", 4, { onRequest: true }));
    expect(await next.registry.metrics()).toContain('kind="switchover"} 1700000000');
  });

  it("exports which nodes were stopped on request, and nothing if no desired state is known", async () => {
    const getDesiredSeries = async (desired: boolean) => {
      const metrics = new SupervisorMetrics("1.0.0", "local");
      const { snapshot } = createClusterBuilder()
        .master("a", { shouldRun: desired })
        .down("b", { shouldRun: false })
        .sentinel("s", { shouldRun: desired });
      metrics.recordSnapshot(snapshot, []);
      return (await metrics.registry.metrics()).match(/^vedette_node_desired_up\{.*$/gm);
    };
    expect(await getDesiredSeries(true)).toEqual([
      'vedette_node_desired_up{node="a",kind="redis"} 1',
      'vedette_node_desired_up{node="b",kind="redis"} 0',
      'vedette_node_desired_up{node="s",kind="sentinel"} 1',
    ]);
    expect(await getDesiredSeries(false)).toBeNull();
  });

  it("exports which nodes and Sentinels respond", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "local");
    metrics.recordSnapshot(createClusterBuilder().master("a").down("b").sentinel("s").snapshot, []);
    expect((await metrics.registry.metrics()).match(/^vedette_node_up\{.*$/gm)).toEqual([
      'vedette_node_up{node="a"} 1',
      'vedette_node_up{node="b"} 0',
      'vedette_node_up{node="s"} 1',
    ]);
  });

  it("exports only the latest master change", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "local");
    metrics.recordEvents([
      masterChange("failover", 1),
      masterChange("failover", 2, { from: "redis-slave-1", to: "redis-master" }),
    ]);
    const text = await metrics.registry.metrics();
    expect(text.match(/^vedette_last_master_change_timestamp_seconds\{.*$/gm)).toEqual([
      'vedette_last_master_change_timestamp_seconds{from="redis-slave-1",to="redis-master",kind="failover"} 1700000000',
    ]);
  });

  it("exports the last master change from before the supervisor started without counting it", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "local");
    metrics.initLastMasterChange(masterChange("switchover", 7));
    metrics.recordEvents([masterChange("switchover", 7, { by: "vedette switchover" })]);
    const text = await metrics.registry.metrics();
    expect(text).toContain('kind="switchover"} 1700000000');
    expect(await readMetric(metrics, "vedette_switchovers_total")).toBe("0");
    metrics.recordEvents([masterChange("failover", 8)]);
    expect(await readMetric(metrics, "vedette_failovers_total")).toBe("1");
  });

  it("counts neither a first start as a restart nor a failed switchover as a switchover", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "local");
    const nodeEvent = (kind: "node-up" | "node-down"): HistoryEvent => ({
      time: 1,
      kind,
      node: "a",
      by: "supervisor",
    });
    metrics.recordEvents([
      nodeEvent("node-up"),
      nodeEvent("node-down"),
      nodeEvent("node-up"),
      masterChange("switchover", 3, { to: null }),
    ]);
    expect(await readMetric(metrics, 'vedette_node_restarts_total{node="a"}')).toBe("1");
    expect(await readMetric(metrics, "vedette_switchovers_total")).toBe("0");
  });

  it("exports no backup metrics until a backup exists", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "local");
    metrics.recordBackup(null);
    expect(await metrics.registry.metrics()).not.toContain("vedette_backup");
    metrics.recordBackup({ time: 3_000, bytes: 7 });
    expect(await readMetric(metrics, "vedette_backup_size_bytes")).toBe("7");
    expect(await readMetric(metrics, "vedette_backup_last_success_timestamp_seconds")).toBe("3");
  });
});

it("finds the last master change that resulted in a new master", () => {
  const up: HistoryEvent = { time: 1, kind: "node-up", node: "a", to: "b", by: "supervisor" };
  const events = [
    masterChange("failover", 1),
    masterChange("failover", 2),
    up,
    masterChange("switchover", 3, { to: null }),
  ];
  expect(findLastMasterChange(events)).toMatchObject({ epoch: 2 });
  expect(findLastMasterChange([up])).toBeNull();
});

describe("metrics server", () => {
  const servers: MetricsServer[] = [];
  const serve = (subnet: string | null, hosts = ["127.0.0.1"]) => {
    const messages: string[] = [];
    const server = new MetricsServer(
      { hosts: () => hosts, port: 0, subnet },
      async () => "up 1\n",
      (line) => messages.push(line),
    );
    servers.push(server);
    server.ensureListening();
    return { server, messages };
  };
  afterEach(() => servers.splice(0).forEach((server) => server.close()));

  it("serves only GET /metrics", async () => {
    const { server } = serve(null);
    await expect.poll(() => server.getPort("127.0.0.1")).toBeGreaterThan(0);
    expect(server.getListenError()).toBeNull();
    const baseUrl = `http://127.0.0.1:${server.getPort("127.0.0.1")}`;
    expect(await (await fetch(`${baseUrl}/metrics`)).text()).toBe("up 1\n");
    expect((await fetch(`${baseUrl}/`)).status).toBe(404);
    expect((await fetch(`${baseUrl}/metrics`, { method: "POST" })).status).toBe(404);
  });

  it("limits connections and pipelining, and still serves a scrape", async () => {
    const { server } = serve(null);
    await expect.poll(() => server.getPort("127.0.0.1")).toBeGreaterThan(0);
    const port = server.getPort("127.0.0.1")!;
    const clients = await connectRawClients(port, 100);
    await expect.poll(() => countOpenClients(clients)).toBe(32);
    for (const { socket } of clients) socket.write(formatGetRequest("/metrics").repeat(1_400));
    await expect.poll(() => countOpenClients(clients)).toBe(0);
    expect(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).toBe("up 1\n");
  });

  it("reports an unavailable address only once across retries", async () => {
    const { server, messages } = serve(null, ["192.0.2.1"]);
    await expect.poll(() => messages.length).toBe(1);
    for (let attempt = 0; attempt < 3; attempt++) {
      server.ensureListening();
      await setImmediate(); // listening on a numeric address fails within this turn of the event loop
    }
    expect(messages).toHaveLength(1);
    expect(messages[0]).toContain("192.0.2.1");
    expect(server.getListenError()).toEqual({ message: messages[0], isBindMissing: true });
  });
});

describe("the metrics of several supervisors", () => {
  const { snapshot, availability } = buildDefaultCluster();

  it("omits the cluster's state while another supervisor leads, but keeps counting failovers", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "hosts");
    metrics.recordSnapshot(snapshot, []);
    metrics.recordEvents([masterChange("failover", 1)]);
    expect(await readMetric(metrics, 'vedette_master{node="redis-master"}')).toBe("1");
    metrics.recordLead(false);
    expect(await readMetric(metrics, 'vedette_master{node="redis-master"}')).toBeUndefined();
    expect(await readMetric(metrics, "vedette_lead")).toBe("0");
    expect(await readMetric(metrics, "vedette_failovers_total")).toBe("1");
  });

  it("does not export the result of an earlier write probe when it leads again", async () => {
    const metrics = new SupervisorMetrics("1.0.0", "hosts");
    metrics.recordAvailability(availability);
    metrics.recordLead(true);
    expect(await readMetric(metrics, 'vedette_available{check="writes"}')).toBe("1");
    metrics.recordLead(false);
    metrics.recordLead(true);
    expect(await readMetric(metrics, 'vedette_available{check="writes"}')).toBeUndefined();
  });
});
