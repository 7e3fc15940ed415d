import { appendFileSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { getTlsFiles } from "../../../src/config/settings/security-settings.ts";
import { listAllNodes } from "../../../src/config/topology.ts";
import { queryNode } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import { issueCertificateChain, writeCertificateFiles } from "../../support/tls/certificate-chain.ts";
import { waitForText } from "../../support/servers/external-deployment.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";
import { OLD_PASSWORD, TlsDeployment } from "../../support/servers/tls-deployment.ts";

async function supplyCertificates(): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), "vedette-supplied-"));
  onTestFinished(() => rm(dir, { recursive: true }));
  const hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4"];
  writeCertificateFiles(dir, await issueCertificateChain({ rootName: "New Root", hosts }));
  const certificates = `{ ca: ${dir}/ca.crt, cert: ${dir}/redis.crt, key: ${dir}/redis.key }`;
  return `security: { auth: acl, tls: on, clientCertificates: required, certificates: ${certificates} }`;
}

it.each(["generated", "supplied"])(
  "adopts a TLS server into hosts with %s certificates, and no host trusts its CA after the commit",
  async (kind) => {
    const hosts = await LoopbackHosts.create(kind === "supplied" ? await supplyCertificates() : "");
    onTestFinished(() => hosts.destroy());
    const runOk = async (host: string, ...args: string[]) => {
      const { code, out, err } = await hosts.run(host, ...args, "--yes");
      expect(code, `${args.join(" ")}:\n${out}${err}`).toBe(0);
    };
    await runOk("a", "up");
    const topology = hosts.getTopology("a");
    const caFile = getTlsFiles(topology.security.tls!, "client").ca;
    const ownCa = readFileSync(caFile, "utf8");
    const old = await TlsDeployment.start();
    const { master } = old;
    appendFileSync(join(old.dir, "ca.crt"), ownCa);
    await master.call("CONFIG", "SET", "tls-ca-cert-file", join(old.dir, "ca.crt"));
    const sentinel = await master.startSentinel(topology.name);
    old.sentinels.push(sentinel);
    await master.call("SET", "from", "before");
    const listTrust = async () => [
      ...new Set(await Promise.all(listAllNodes(topology).map((node) => old.isTrustedBy(node, caFile)))),
    ];
    // After a reboot, a node follows the old master only if its start file names that server.
    const listStartFileTrust = () =>
      topology.redis.nodes.map((node) => {
        const dir = getStatePaths(hosts.getTopology(node.hostName ?? "")).nodeDir(node);
        return readFileSync(join(dir, "start.env"), "utf8").includes("EXTERNAL_MASTER=");
      });

    vi.stubEnv("REDISCLI_AUTH", OLD_PASSWORD);
    const options = ["--sentinels", sentinel.name, "--ca", old.rootFile, "--accept", "user:default"];
    await runOk("a", "adopt", master.name, ...options).finally(() => vi.unstubAllEnvs());
    expect(await listTrust()).toEqual([true]);
    expect(listStartFileTrust()).toEqual([true, true, true]);
    await runOk("b", "switchover");
    await waitForText(() => master.call("INFO", "replication"), "master_link_status:up");
    await old.stop();
    await runOk("c", "adopt", "--commit");

    expect(await listTrust()).toEqual([false]);
    expect(listStartFileTrust()).toEqual([false, false, false]);
    expect(readFileSync(caFile, "utf8")).toBe(ownCa);
    for (const host of hosts.names) expect(hosts.openContext(host).access.tls?.ca).toBe(ownCa);
    const ctx = hosts.openContext("b");
    expect(await queryNode(ctx, (await observeCluster(ctx)).master?.node ?? "", "GET", "from")).toBe(
      "before",
    );
  },
  400_000,
);
