import { expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { createMonitoredCluster } from "../../support/clusters/monitored-cluster.ts";
import { startWebhookSink } from "../../support/fakes/notification-sinks.ts";
import { liveOrdinaryMonth, MONTH_REDIS_CONFIG, MONTH_YAML } from "../../support/load/ordinary-month.ts";
import { getLocalAccess } from "../../workload/read-access.ts";

it(
  "tells the operator only about the real loss in a month of ordinary life",
  { timeout: 1_200_000 },
  async () => {
    const hook = await startWebhookSink();
    // The memory of a shared test host is not the cluster's fault.
    const monitoring = `alertmanager: { port: PORT, webhook: "http://127.0.0.1:${hook.port}/" }, alerts: { VedetteMemoryLow: off }`;
    const redis = `redis: { port: BASE, replicas: 2, config: ${MONTH_REDIS_CONFIG} }\n`;
    const cluster = await createMonitoredCluster(1, monitoring, `${MONTH_YAML}${redis}`);
    onTestFinished(async () => {
      await cluster.destroy();
      hook.close();
    });
    const run = (...args: string[]) => runVedetteAsync(cluster.dir, ...args);
    await cluster.up({ supervisor: true });

    await liveOrdinaryMonth({
      access: getLocalAccess(cluster.ctx),
      run,
      notifications: hook.received,
      patch: async () => {
        expect(await run("down")).toMatchObject({ code: 0 });
        await systemClock.sleep(20_000); // allow-sleep: the machine reboots
        expect(await run("up")).toMatchObject({ code: 0 });
      },
      kill: (node) => cluster.runtime.control.injectFault(node, "kill"),
      loseWrites: async () => {
        const master = await cluster.getMaster();
        for (const id of cluster.listDataNodeIds())
          if (id !== master) await cluster.call(id, "REPLICAOF", "127.0.0.1", "1"); // nothing listens there
        // Stands for the seconds before a master notices that its replicas are cut off.
        await cluster.call(master, "CONFIG", "SET", "min-replicas-to-write", "0");
        await cluster.call(master, "SET", "order:lost", "1");
        await cluster.call(master, "PING"); // the AOF is written before the next command is read
        await cluster.runtime.control.injectFault(master, "kill");
      },
    });
  },
);
