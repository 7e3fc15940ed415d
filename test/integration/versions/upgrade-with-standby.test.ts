import { expect, it, onTestFinished } from "vitest";
import {
  CERT_MANAGER_DEFAULTS,
  issueCertificateChain,
  SUPPLIED_CERTIFICATE_YAML,
  writeCertificateFiles,
} from "../../support/tls/certificate-chain.ts";
import { waitForHealthSuccess } from "../../support/cli.ts";
import { CURRENT_SERVERS } from "../../support/servers/current-servers.ts";
import {
  editConfig,
  runAt,
  SourceSite,
  toAccess,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { getReceipt } from "../../workload/actions.ts";
import { requireMaster } from "../../workload/cluster-access.ts";
import { isAcknowledged, listWrongKeys } from "../../workload/data-model.ts";
import { readData } from "../../workload/read-data.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";

it.for(CURRENT_SERVERS)(
  "upgrades a standby and its source to $name under the workload, with a certificate that names no address",
  { timeout: 600_000 },
  async (server) => {
    const chain = await issueCertificateChain(CERT_MANAGER_DEFAULTS);
    const options = {
      yaml: SUPPLIED_CERTIFICATE_YAML,
      prepare: (dir: string) => writeCertificateFiles(dir, chain),
    };
    const site = await SourceSite.start(options);
    const [source, standby] = [site.cluster, await site.startStandby(options)];
    // As on Kubernetes. A new local cluster would refuse such a certificate.
    const renewed = await chain.renew({ ...CERT_MANAGER_DEFAULTS, hosts: ["redis.example.com"] });
    await runAt(source, "down");
    writeCertificateFiles(source.dir, renewed);
    await runAt(source, "up");
    const [from, to] = [toAccess(source), toAccess(standby)];
    const clients = new RecordingClients(from, { fillBytes: 2 ** 20, bytesPerSecond: 64 * 1024, clients: 8 });
    onTestFinished(() => clients.stop());
    await clients.fillServer(await requireMaster(from));
    await waitForSameData(source, standby);
    clients.start();

    await runAt(standby, "down");
    writeCertificateFiles(standby.dir, renewed);
    editConfig(standby, (yaml) => yaml + server.yaml);
    await runAt(standby, "up");
    const before = (await source.observe()).nodes.map(({ version }) => version);
    const upgraded = JSON.parse(await runAt(source, "upgrade", "--target", server.binDir, "--yes", "--json"));
    expect(before).not.toContain(upgraded.to.version);
    await waitForHealthSuccess(source.dir);
    await clients.waitForWrite();
    await clients.stop();
    await waitForSameData(source, standby);

    await runAt(source, "down");
    await runAt(standby, "promote", "--yes");
    const { nodes, sentinels } = await standby.waitForConvergence();
    expect(new Set([...nodes, ...sentinels].map(({ version }) => version))).toEqual(
      new Set([upgraded.to.version]),
    );
    const data = await readData(to, await requireMaster(to));
    expect(
      clients.writes.filter(isAcknowledged).filter((write) => !data.values.has(getReceipt(write))),
    ).toEqual([]);
    expect(listWrongKeys(clients.writes, data)).toEqual([]);
  },
);
