import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi, type TestContext } from "vitest";
import { createCertificateAuthority } from "../../../src/certificates/certificate-authority.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
} from "../../../src/features/connect/snippets/client-config.ts";
import { CLIENT_SNIPPETS } from "../../../src/features/connect/snippets/client-snippets.ts";
import {
  CERT_MANAGER_DEFAULTS,
  issueCertificateChain,
  SUPPLIED_CERTIFICATE_YAML,
  writeCertificateFiles,
  type CertificateChain,
} from "../../support/tls/certificate-chain.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import {
  CLIENT_LIBRARIES,
  installClientLibraries,
  startExample,
  type ClientLibrary,
  type LibraryInstallation,
} from "../../support/client-examples/client-libraries.ts";
import {
  CLIENT_FAULTS,
  runFailoverTrial,
  readClientEnv,
} from "../../support/client-examples/failover-trial.ts";
import { withTrialCluster } from "../../support/client-examples/live-trial.ts";
import { LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { RecordingProxy } from "../../support/faults/recording-proxy.ts";
import { useSharedCluster, useSharedFixture } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const SECURED_YAML = "durability: fenced\nsecurity: { auth: acl, tls: on, clientCertificates: required }\n";

// The hooks download libraries and run compilers, which takes minutes on a busy host.
vi.setConfig({ hookTimeout: 900_000 });

let installDir: string;
let installation: LibraryInstallation;

beforeAll(async () => {
  installDir = mkdtempSync(join(tmpdir(), "vedette-clients-"));
  installation = await installClientLibraries(installDir);
});
afterAll(() => rmSync(installDir, { recursive: true, force: true }));

describe.each([
  ["without authentication", NO_AUTH_YAML],
  ["with fencing, ACL users, TLS and client certificates", SECURED_YAML],
])("the client examples %s", (_, yaml) => {
  describe.each(CLIENT_FAULTS)("after a %s", (fault) => {
    const getOutcomes = useSharedFixture(
      () => withTrialCluster(yaml, (cluster) => runFailoverTrial(cluster, installation, fault)),
      async () => {},
    );

    it.for(CLIENT_LIBRARIES)("$name follows the new master", ({ name }, context) => {
      skipUnlessInstalled(name, context);
      const outcome = getOutcomes().get(name);
      // The other faults can lose writes, and a split vote can make them last longer than the examples retry.
      const guarantees = fault === "switchover" ? { errors: [], lost: 0 } : {};
      expect(outcome, JSON.stringify(outcome)).toMatchObject({
        hasRecovered: true,
        stalledListeners: [],
        ...guarantees,
      });
    });
  });
});

describe("the client examples while the master has too few replicas", () => {
  const getCluster = useSharedCluster(() => LiveCluster.createAndStart(NO_AUTH_YAML));

  /** Starts an example, and makes the master reply NOREPLICAS until `unfence` is called. */
  async function startFenced(library: ClientLibrary) {
    const cluster = getCluster();
    const master = await cluster.getMaster();
    const { out } = await runVedetteAsync(cluster.dir, "connect-info", "--client", library.name);
    await cluster.call(master, "FLUSHALL");
    const client = await startExample(installDir, library, out, {});
    onTestFinished(() => client.stop());
    const requireReplicas = async (count: number) =>
      void (await cluster.call(master, "CONFIG", "SET", "min-replicas-to-write", String(count)));
    onTestFinished(() => requireReplicas(0));
    await cluster.call(master, "CONFIG", "RESETSTAT");
    await requireReplicas(99);
    return {
      client,
      callMaster: (command: string, ...args: string[]) => cluster.call(master, command, ...args),
      unfence: () => requireReplicas(0),
    };
  }

  it.for(CLIENT_LIBRARIES)("$name retries NOREPLICAS", async (library, context) => {
    skipUnlessInstalled(library.name, context);
    const { client, callMaster, unfence } = await startFenced(library);
    await waitFor(
      "several rejected writes",
      async () =>
        /errorstat_NOREPLICAS:count=(?:[5-9]|\d\d)/.test(String(await callMaster("INFO", "errorstats"))),
      { timeoutMs: 10_000 },
    );
    await unfence();
    await client.waitForWrites(5);
    expect(client.errors).toEqual([]);
  });

  it("ioredis stops resending, so that it does not apply a failed write later", async (context) => {
    skipUnlessInstalled("ioredis", context);
    const { client, callMaster, unfence } = await startFenced(
      CLIENT_LIBRARIES.find(({ name }) => name === "ioredis")!,
    );
    await waitFor(
      "the error to reach the application",
      async () => client.errors.some((error) => error.startsWith("NOREPLICAS")),
      { timeoutMs: 60_000, describeState: () => client.errors.slice(-5) },
    );
    const lastBefore = client.acknowledged.at(-1)!;
    await unfence();
    await client.waitForWrites(5);
    expect(await callMaster("EXISTS", `ioredis:${lastBefore + 1}`)).toBe(0);
  });
});

describe("the client examples with a NAT mapping", () => {
  const getCluster = useSharedCluster(() => LiveCluster.createAndStart("security: { auth: acl, tls: on }\n"));

  it.for(CLIENT_LIBRARIES)("$name connects to the mapped address", async (library, context) => {
    skipUnlessInstalled(library.name, context);
    const { topology } = getCluster();
    const { host, port } = topology.redis.nodes[0];
    const forwarder = await RecordingProxy.open({ host, port });
    onTestFinished(() => forwarder.close());
    const config = buildClientConnectionConfig(topology, {
      ...getInitialClientAddresses(topology),
      nat: [{ advertised: { host, port }, reachable: forwarder.address }],
    });
    const example = CLIENT_SNIPPETS.find(({ name }) => name === library.name)!.render(config);
    const client = await startExample(installDir, library, example, readClientEnv(getCluster().topology));
    await client.stop();
    expect(forwarder.connections).toBeGreaterThan(0);
    expect(client.role, "the role of the node that serves replica reads").not.toBe("master");
  });
});

describe("the client examples with a certificate that omits the nodes' addresses", () => {
  const getCluster = useSharedCluster(async () => {
    const first = await issueCertificateChain();
    const unrelatedRoot = (await createCertificateAuthority({ name: "other", notBefore: 0, notAfter: 4e12 }))
      .cert;
    const writeFiles = (dir: string, chain: CertificateChain) =>
      writeCertificateFiles(dir, { ...chain, root: unrelatedRoot + chain.root });
    const yaml = `redis: { port: BASE, replicas: 1 }\n${SUPPLIED_CERTIFICATE_YAML}`;
    const cluster = await LiveCluster.create(yaml, 10, "local", (dir) => writeFiles(dir, first));
    await cluster.up();
    await cluster.waitForConvergence();
    writeFiles(cluster.dir, await first.renew({ ...CERT_MANAGER_DEFAULTS, hosts: ["cache-master"] }));
    const { code, err } = await runVedetteAsync(cluster.dir, "restart", "--all-at-once", "--yes");
    expect(code, err).toBe(0);
    return cluster;
  });

  it.for(CLIENT_LIBRARIES)("$name connects with the code from connect-info", async (library, context) => {
    skipUnlessInstalled(library.name, context);
    const { out } = await runVedetteAsync(getCluster().dir, "connect-info", "--client", library.name);
    const client = await startExample(installDir, library, out, readClientEnv(getCluster().topology));
    await client.stop();
    expect(client.role, "the role of the node that serves replica reads").not.toBe("master");
  });
});

function skipUnlessInstalled(name: string, context: TestContext): void {
  context.skip(installation.skipped.has(name), installation.skipped.get(name));
}
