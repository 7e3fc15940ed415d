import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import {
  listMissingSeconds,
  listWrongReceipts,
  parseArchiveSpans,
} from "../../faults/checker/archive-rule.ts";
import { queryInfoField } from "../../faults/checker/inspect-servers.ts";
import { getReceipt } from "../../workload/actions.ts";
import { requireMaster, type ClusterAccess } from "../../workload/cluster-access.ts";
import { isAcknowledged, listWrongKeys } from "../../workload/data-model.ts";
import { readData } from "../../workload/read-data.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";
import { waitFor } from "../wait-timeout.ts";

/** The settings that an upgrade trial needs. They leave no changed default open, and the previous build accepts them. */
export const UPGRADE_YAML = `security: { auth: acl, tls: on }
durability: fenced
profile: store
backup: { schedule: "0 0 1 1 *", pointInTime: true, archiveInterval: 10s }
`;

/**
 * Runs `upgrade` under the workload. Expects that no server restarts and no write fails, that the earlier passwords and
 * CA still work, and that the archive restores a time from before it.
 *
 * @param cluster has the credentials from before the upgrade
 * @param vedette runs the build that is installed at that time, and returns its output
 */
export async function expectUpgradeWithoutOutage(
  cluster: ClusterAccess,
  vedette: (...args: string[]) => Promise<string>,
  upgrade: () => Promise<void>,
): Promise<void> {
  const clients = new RecordingClients(cluster, { bytesPerSecond: 32 * 1024, clients: 4 });
  onTestFinished(() => clients.stop());
  const listSpans = async () => parseArchiveSpans(await vedette("backup", "list", "--json"));
  const waitForArchive = async () => {
    const time = Date.now();
    const hasTime = async () => (await listSpans()).some(({ until }) => until >= time);
    await waitFor("the supervisor to archive", hasTime, { timeoutMs: 120_000, intervalMs: 3_000 });
    return time;
  };
  const listRunIds = () =>
    Promise.all(
      [...cluster.dataNodes, ...cluster.sentinels].map((each) => queryInfoField(cluster, each, "run_id")),
    );
  const readMaster = async () => readData(cluster, await requireMaster(cluster));

  await clients.fillServer(await requireMaster(cluster));
  clients.start();
  await waitForArchive();
  const second = Math.ceil(Date.now() / 1_000) * 1_000;
  await delay(4_000); // allow-sleep: later writes must be clearly later than that second
  const runIds = await listRunIds();
  expect(runIds).not.toContain(null);

  await upgrade();
  const until = await waitForArchive();
  await clients.stop();
  expect(await listRunIds()).toEqual(runIds);
  expect(clients.writes.filter((write) => !isAcknowledged(write))).toEqual([]);
  const data = await readMaster();
  expect(clients.writes.filter((write) => !data.values.has(getReceipt(write)))).toEqual([]);
  expect(listWrongKeys(clients.writes, data)).toEqual([]);
  expect(listMissingSeconds({ from: second, until }, await listSpans())).toEqual([]);

  // This restarts the nodes, so the new start script must also accept the records of the old one.
  await vedette("restore", "--to-time", new Date(second).toISOString(), "--yes");
  const restored = await readMaster();
  expect(listWrongReceipts(clients.writes, restored.values, second)).toEqual([]);
  expect(listWrongKeys(clients.writes, restored)).toEqual([]);
  await vedette("restore", "--commit", "--yes");
}
