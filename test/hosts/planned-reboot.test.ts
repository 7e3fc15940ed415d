import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { systemClock } from "../../src/base/clock.ts";
import { getHostUnitName } from "../../src/config/settings/host-settings.ts";
import { EVIDENCE_WAIT_MS } from "../../src/features/lost-writes/failover-evidence.ts";
import type { HistoryEvent } from "../../src/state/history-file.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { MONTH_YAML } from "../support/load/ordinary-month.ts";
import { CAN_INJECT_FAULTS, controlHost, runOnHost, runScriptOnHost } from "../support/hosts/test-hosts.ts";
import { waitFor } from "../support/wait-timeout.ts";
import { findMaster, requireMaster, type ClusterAccess } from "../workload/cluster-access.ts";
import { readHostsAccess } from "../workload/read-access.ts";
import { RecordingClients } from "../workload/recording-clients.ts";

const TEST_OPTIONS = { timeout: 600_000 };
const WAIT_OPTIONS = { timeoutMs: 120_000, intervalMs: 1_000 };

describe.runIf(CAN_INJECT_FAULTS)("a planned reboot of the master's host under the workload", () => {
  const cluster = new HostsCluster();
  let access: ClusterAccess;
  let clients: RecordingClients;
  beforeAll(async () => {
    await cluster.create(`${MONTH_YAML}redis: { config: { repl-ping-replica-period: 1 } }`);
    access = await readHostsAccess(cluster);
    clients = new RecordingClients(access, {
      fillBytes: 2 * 1024 * 1024,
      bytesPerSecond: 32 * 1024,
      clients: 10,
      cacheFlushMs: null,
    });
    await clients.fillServer(await requireMaster(access));
    clients.start();
  });
  afterAll(async () => {
    await clients.stop();
    await cluster.destroy();
  });

  const runOnHosts = (hosts: string[], script: string) =>
    Promise.all(hosts.map((host) => runScriptOnHost(host, script)));
  const controlSupervisors = (hosts: string[], action: string) =>
    runOnHosts(hosts, `systemctl ${action} ${getHostUnitName(cluster.name, "supervisor")}`);

  async function expectNothingLeft(reboot: (host: string) => Promise<unknown>): Promise<void> {
    const host = await cluster.getMasterHost();
    const startedAt = Date.now();
    await reboot(host);
    await cluster.vedette("health", "--wait", "2m");
    const readAnswers = async () => (await cluster.run("lost-writes", "--json")).out;
    const isAnswered = async () => !(await readAnswers()).includes("not been checked");
    await waitFor("every failover is checked", isAnswered, WAIT_OPTIONS);

    const events = (await runOnHosts(cluster.hosts, `cat ${cluster.topology.stateDir}/history.jsonl`))
      .flatMap((text) => text.split("\n"))
      .map((line) => JSON.parse(line) as HistoryEvent)
      .filter(({ time, kind }) => time >= startedAt && /^(failover|lost-writes)/.test(kind));
    expect(await cluster.getMasterHost()).not.toBe(host);
    expect(events, await readAnswers()).toMatchObject([{ kind: "failover", onRequest: true }]);
    expect(await cluster.vedette("history")).toContain(`${cluster.getNode(host)} was shutting down`);
    expect(JSON.parse(await cluster.vedette("status", "--json"))).toMatchObject({ incidents: [] });
  }

  // This comes first, because the failover log does not name the old master of a cluster's first failover.
  it("leaves nothing if no supervisor sees it, and the host is slow to return", TEST_OPTIONS, async () => {
    await expectNothingLeft(async (host) => {
      const others = cluster.hosts.filter((each) => each !== host);
      await controlSupervisors(cluster.hosts, "stop");
      await runOnHost(host, "systemctl", "poweroff");
      await waitFor(
        "a new master",
        async () => (await findMaster(access))?.id !== cluster.getNode(host),
        WAIT_OPTIONS,
      );
      await controlSupervisors(others, "start");
      await systemClock.sleep(3 * EVIDENCE_WAIT_MS); // allow-sleep: the test expects that no incident opens meanwhile
      await waitFor(
        "the boot",
        () =>
          controlHost("start", host).then(
            () => true,
            () => false,
          ),
        WAIT_OPTIONS,
      );
    });
  });

  it("leaves nothing while the supervisors run", TEST_OPTIONS, async () => {
    await expectNothingLeft((host) => controlHost("reboot", host));
  });
});
