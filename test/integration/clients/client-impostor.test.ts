import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Address } from "../../../src/cluster/snapshot.ts";
import { FRAMEWORK_RECIPES } from "../../../src/features/connect/recipes/framework-recipes.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
  type ClientConnectionConfig,
} from "../../../src/features/connect/snippets/client-config.ts";
import { CLIENT_SNIPPETS } from "../../../src/features/connect/snippets/client-snippets.ts";
import { issueCertificateChain, type CertificateChain } from "../../support/tls/certificate-chain.ts";
import {
  CLIENT_LIBRARIES,
  installClientLibraries,
  spawnExample,
  type LibraryInstallation,
} from "../../support/client-examples/client-libraries.ts";
import { readClientEnv } from "../../support/client-examples/failover-trial.ts";
import { FRAMEWORK_DRIVERS } from "../../support/client-examples/framework-drivers.ts";
import { installFrameworks, startFrameworkProcess } from "../../support/client-examples/framework-trial.ts";
import { renderGuideDriver } from "../../support/client-examples/client-guides.ts";
import { ExampleClient } from "../../support/client-examples/example-client.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

// The hook downloads libraries and runs compilers.
vi.setConfig({ hookTimeout: 900_000 });

/** The Sentinel connects from this address, so that an impostor can show it the real master. */
const SENTINEL_SOURCE = "127.0.0.2";

let dir: string;
let installation: LibraryInstallation;
let publicChain: CertificateChain;
/** Makes the root of `publicChain` a CA of the system for OpenSSL, Go, Node.js and Java. */
let systemTrustEnv: Record<string, string>;

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), "vedette-impostor-"));
  installation = await installClientLibraries(dir);
  await installFrameworks();
  publicChain = await issueCertificateChain({ hosts: ["127.0.0.1"] });
  const [root, javaStore] = [join(dir, "system.crt"), join(dir, "system.p12")];
  writeFileSync(root, publicChain.root);
  if (!installation.skipped.has("jedis") || !installation.skipped.has("lettuce"))
    execFileSync(
      "keytool",
      ["-importcert", "-noprompt", "-file", root, "-keystore", javaStore, "-storepass", "public"],
      { stdio: "ignore" },
    );
  systemTrustEnv = {
    SSL_CERT_FILE: root,
    NODE_EXTRA_CA_CERTS: root,
    JAVA_TOOL_OPTIONS: `-Djavax.net.ssl.trustStore=${javaStore} -Djavax.net.ssl.trustStorePassword=public`,
  };
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(
    `security: on\nredis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1, downAfter: 60s, config: { bind-source-addr: ${SENTINEL_SOURCE} } }\n`,
  ),
);

/** Starts a server with a valid certificate for its address, from a CA of the system instead of the cluster's. */
async function startImpostor(master: Address) {
  const seen = { text: "", refusals: 0 };
  const { leaf, intermediate } = publicChain;
  const tls = createTlsServer({ key: leaf.key, cert: leaf.cert + intermediate }, (socket) =>
    socket.on("error", () => {}).on("data", (bytes) => (seen.text += String(bytes))),
  );
  const server = createServer((socket) => {
    onTestFinished(() => void socket.destroy());
    socket.on("error", () => {});
    if (socket.remoteAddress === SENTINEL_SOURCE) {
      const upstream = connect(master).on("error", () => {});
      socket.pipe(upstream).pipe(socket);
      return;
    }
    socket.on("close", () => seen.refusals++);
    tls.emit("connection", socket);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return { address: { host: "127.0.0.1", port: (server.address() as AddressInfo).port }, seen };
}

/** Returns the settings of a client whose Sentinel reports the impostor as master. */
async function reportAsMaster(config: ClientConnectionConfig, { host, port }: Address) {
  const cluster = getCluster();
  const name = `impostor${port}`;
  const callSentinel = (...args: string[]) => cluster.call("redis-sentinel-1", "SENTINEL", ...args);
  await callSentinel("MONITOR", name, host, String(port), "1");
  onTestFinished(async () => void (await callSentinel("REMOVE", name)));
  const password = cluster.ctx.getAccess("sentinel").password ?? "";
  await callSentinel("SET", name, "auth-user", "sentinel", "auth-pass", password);
  return { ...config, name };
}

type ClientStarter = (config: ClientConnectionConfig, env: Record<string, string>) => Promise<ExampleClient>;

const renderCode = (name: string, config: ClientConnectionConfig) =>
  [...CLIENT_SNIPPETS, ...FRAMEWORK_RECIPES].find((each) => each.name === name)!.render(config);

const CLIENTS: { name: string; start: ClientStarter }[] = [
  ...CLIENT_LIBRARIES.map((library) => ({
    name: library.name,
    start: ((config, env) =>
      spawnExample(dir, library, renderCode(library.name, config), env)) satisfies ClientStarter,
  })),
  ...FRAMEWORK_DRIVERS.map((driver) => ({
    name: driver.name,
    start: (async (config, env) =>
      startFrameworkProcess(
        driver,
        renderCode(driver.name, config),
        driver.worker,
        env,
      )) satisfies ClientStarter,
  })),
  {
    name: "Debian's redis-py",
    start: async (config, env) =>
      ExampleClient.start(
        "redis-py",
        `${renderCode("redis-py", config)}\n${renderGuideDriver("redis-py", "k:", 10)}`,
        { env },
      ),
  },
];

describe.each(["Sentinel", "master"])(
  "an impostor of the %s with a certificate from a CA of the system",
  (role) => {
    it.for(CLIENTS)("receives nothing from $name", async ({ name, start }, context) => {
      context.skip(installation.skipped.has(name), installation.skipped.get(name));
      const { topology } = getCluster();
      const { address, seen } = await startImpostor(topology.redis.nodes[0]);
      const real = buildClientConnectionConfig(topology, getInitialClientAddresses(topology));
      const config =
        role === "Sentinel" ? { ...real, sentinels: [address] } : await reportAsMaster(real, address);
      const client = await start(config, { ...readClientEnv(topology), ...systemTrustEnv });
      onTestFinished(() => client.stop());

      await waitFor(`${name} to connect to the impostor`, async () => seen.text !== "" || seen.refusals > 0, {
        timeoutMs: 60_000,
        intervalMs: 50,
        describeState: () => client.formatStderr(),
      });

      expect(seen.text.length).toBe(0);
    });
  },
);
