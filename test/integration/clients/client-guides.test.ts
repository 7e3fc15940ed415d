import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { CLIENT_SNIPPETS } from "../../../src/features/connect/snippets/client-snippets.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
} from "../../../src/features/connect/snippets/client-config.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { readClientEnv } from "../../support/client-examples/failover-trial.ts";
import { RecordingProxy } from "../../support/faults/recording-proxy.ts";
import { ExampleClient } from "../../support/client-examples/example-client.ts";
import {
  renderGuideDriver,
  RUNNABLE_GUIDES,
  type RunnableGuide,
} from "../../support/client-examples/client-guides.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

/** The fields of `vedette connect-info --json` that the tests use. */
interface ConnectInfoJson {
  reachableSentinels: number;
  clients: { name: string; code: string }[];
}

/**
 * The interval between writes for each client (ms). The `redis-cli` interval is longer because each write
 * starts a process on shared CPUs.
 */
const WRITE_INTERVAL_MS: Record<RunnableGuide, number> = {
  ioredis: 20,
  "node-redis": 20,
  "redis-py": 20,
  cli: 200,
};

const hasReplicaClient = (guide: string) => guide === "ioredis" || guide === "redis-py";

it("connects to a cluster with ACL users, TLS and client certificates using the code from connect-info", async () => {
  const cluster = await LiveCluster.create(
    "redis: { port: BASE, replicas: 1 }\nsecurity: { auth: acl, tls: on, clientCertificates: required, application: { name: shop } }",
  );
  const clientProcesses: ExampleClient[] = [];
  const forwarders: RecordingProxy[] = [];
  try {
    await cluster.up();
    await cluster.waitForConvergence();
    const { stateDir, sentinel, redis } = cluster.topology;
    const password = readFileSync(join(stateDir, "secrets", "shop"), "utf8").trim();
    const connectInfo = await runVedetteInProcess(cluster.dir, "connect-info", "--json");
    expect([connectInfo.code, connectInfo.err]).toEqual([0, ""]);
    expect(connectInfo.out).not.toContain(password);
    const { clients, reachableSentinels } = JSON.parse(connectInfo.out) as ConnectInfoJson;
    expect(reachableSentinels).toBe(3);
    const unknown = await runVedetteInProcess(cluster.dir, "connect-info", "--client", "resque");
    expect([unknown.code, unknown.err]).toEqual([
      2,
      expect.stringContaining("bullmq, sidekiq, celery, rq, socket.io"),
    ]);
    for (const guide of RUNNABLE_GUIDES) {
      const code = clients.find(({ name }) => name === guide)?.code ?? "";
      const script = `${code}\n${renderGuideDriver(guide, `${guide}:`, WRITE_INTERVAL_MS[guide])}`;
      clientProcesses.push(ExampleClient.start(guide, script, { env: { REDIS_PASSWORD: password } }));
    }
    // Repeat with NAT address mapping.
    for (const guide of RUNNABLE_GUIDES) {
      const nat = [];
      for (const { host, port } of redis.nodes) {
        const forwarder = await RecordingProxy.open({ host, port });
        forwarders.push(forwarder);
        nat.push({ advertised: { host, port }, reachable: forwarder.address });
      }
      const translated = buildClientConnectionConfig(cluster.topology, {
        ...getInitialClientAddresses(cluster.topology),
        nat,
      });
      const code = CLIENT_SNIPPETS.find(({ name }) => name === guide)?.render(translated) ?? "";
      const script = `${code}\n${renderGuideDriver(guide, `${guide}-translated:`, WRITE_INTERVAL_MS[guide])}`;
      clientProcesses.push(ExampleClient.start(guide, script, { env: { REDIS_PASSWORD: password } }));
    }
    await Promise.all(clientProcesses.map((client) => client.waitForWrites(3)));
    const replicas = clientProcesses.filter(({ name }) => hasReplicaClient(name)).map(({ role }) => role);
    expect(new Set(replicas)).toEqual(new Set(["slave"]));
    // The first node is the master.
    const used = forwarders.map(({ connections }) => connections > 0);
    expect(used).toEqual(RUNNABLE_GUIDES.flatMap((guide) => [true, hasReplicaClient(guide)]));
    // node-redis and Lettuce subscribe to these patterns. If the ACL denied them, the clients would silently
    // miss failovers.
    const subscribeDryRun = ["ACL", "DRYRUN", "shop", "PSUBSCRIBE", "[-+]sdown", "*"] as const;
    expect(await cluster.call(sentinel.nodes[0].id, ...subscribeDryRun)).toBe("OK");
    await cluster.killAll();
    const down = await runVedetteInProcess(cluster.dir, "connect-info", "--client", "ioredis");
    expect([down.code, down.err]).toEqual([0, expect.stringContaining("no Sentinel of")]);
    expect(down.out).toContain(`{ host: "127.0.0.1", port: ${sentinel.nodes[0].port} }`);
  } finally {
    await Promise.all(clientProcesses.map((client) => client.stop()));
    for (const forwarder of forwarders) forwarder.close();
    await cluster.destroy();
  }
});

/** Blocks the event loop in each of its turns, like a host on which the client rarely gets a CPU. */
const STARVATION = "setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600), 1);";

it("writes over TLS with the ioredis example in a client that is short of CPU time", async () => {
  const cluster = await LiveCluster.createAndStart("security: { auth: acl, tls: on }\n");
  onTestFinished(() => cluster.destroy());
  const { out } = await runVedetteInProcess(cluster.dir, "connect-info", "--client", "ioredis");
  const script = `${STARVATION}\n${out}\n${renderGuideDriver("ioredis", "starved:", 100)}`;
  const client = ExampleClient.start("ioredis", script, { env: readClientEnv(cluster.topology) });
  onTestFinished(() => client.stop());
  await client.waitForWrites(5);
  expect(client.errors).toEqual([]);
});
