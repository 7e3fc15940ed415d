import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CLIENT_SNIPPETS } from "../../src/features/connect/snippets/client-snippets.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
} from "../../src/features/connect/snippets/client-config.ts";
import { runVedetteInProcess } from "../support/cli.ts";
import { RecordingProxy } from "../support/recording-proxy.ts";
import { ExampleClient, getRedisPyVersion } from "../support/example-client.ts";
import {
  adaptExampleToCluster,
  renderGuideDriver,
  readGuideExamples,
  RUNNABLE_GUIDES,
  type RunnableGuide,
} from "../support/client-guides.ts";
import { LiveCluster, NO_AUTH_YAML } from "../support/live-cluster.ts";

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

const runnableGuides = RUNNABLE_GUIDES.filter(
  (guide) => guide !== "redis-py" || getRedisPyVersion() !== null,
);

describe("the client examples in docs/guides/clients.md", () => {
  let cluster: LiveCluster;
  const clientProcesses: ExampleClient[] = [];
  let clientWithoutTimeout: ExampleClient;

  beforeAll(async () => {
    cluster = await LiveCluster.createAndStart(NO_AUTH_YAML);
    await cluster.waitForConvergence();
    const { name, sentinel } = cluster.topology;
    const ports = sentinel.nodes.map(({ port }) => port);
    const startClient = (
      guide: RunnableGuide,
      label: string,
      change: (code: string) => string = (code) => code,
    ) => {
      const code = change(adaptExampleToCluster(readGuideExamples().get(guide) ?? "", name, ports));
      const client = ExampleClient.start(
        guide,
        `${code}\n${renderGuideDriver(guide, `${label}:`, WRITE_INTERVAL_MS[guide])}`,
        {
          name: label,
        },
      );
      return client;
    };
    clientProcesses.push(...runnableGuides.map((guide) => startClient(guide, guide)));
    clientWithoutTimeout = startClient("ioredis", "without", (code) => {
      const modified = code.replace(/^ {2}socketTimeout:.*\n/m, "");
      expect(modified).not.toBe(code);
      return modified;
    });
    await Promise.all([...clientProcesses, clientWithoutTimeout].map((client) => client.waitForWrites(5)));
  });
  afterAll(async () => {
    await Promise.all([...clientProcesses, clientWithoutTimeout].map((client) => client?.stop()));
    await cluster?.destroy();
  });

  const waitForAllToWrite = () => Promise.all(clientProcesses.map((client) => client.waitForWrites(5)));
  const failMaster = async (fault: "kill" | "hang") => {
    const oldMaster = await cluster.getMaster();
    await cluster.waitFor("a replica can be promoted", ({ nodes }) =>
      nodes.some(({ state, link }) => state === "up" && link === "up"),
    );
    await cluster.runtime.control.injectFault(oldMaster, fault);
    await cluster.waitForNewMaster(oldMaster);
  };

  it("reads from a replica with every client library", () => {
    const roles = clientProcesses.map(({ name, role }) => [name, role]);
    expect(roles).toEqual(runnableGuides.map((guide) => [guide, guide === "cli" ? "none" : "slave"]));
  });

  it("follows a switchover without errors or lost writes", async () => {
    for (const client of clientProcesses) client.resetStats();
    const before = clientProcesses.map((client) => client.acknowledged.length);
    const result = await runVedetteInProcess(cluster.dir, "switchover", "--yes");
    expect(result.code, result.err).toBe(0);
    await waitForAllToWrite();
    expect(clientProcesses.map(({ name, errors }) => [name, errors])).toEqual(
      clientProcesses.map(({ name }) => [name, []]),
    );
    const lost = await Promise.all(
      clientProcesses.map((client, index) => findLostWrites(cluster, client, before[index] ?? 0)),
    );
    expect(lost).toEqual(clientProcesses.map(({ name }) => [name, []]));
    await cluster.waitForConvergence();
  });

  it("resumes writing after the master is killed with SIGKILL", async () => {
    await failMaster("kill");
    await waitForAllToWrite();
  });

  // Neither the killed master nor this hung one returns. The one remaining node is enough to accept writes.
  it("resumes writing after the master hangs, except for ioredis without the documented socketTimeout", async () => {
    await clientWithoutTimeout.waitForWrites(1);
    await failMaster("hang");
    await waitForAllToWrite();
    const stuck = clientWithoutTimeout.acknowledged.length;
    await waitForAllToWrite();
    expect(clientWithoutTimeout.acknowledged).toHaveLength(stuck);
  });
});

/**
 * Returns the client's name and the acknowledged keys that are missing on the master, ignoring the first
 * `from` writes.
 */
async function findLostWrites(
  cluster: LiveCluster,
  client: ExampleClient,
  from: number,
): Promise<[string, string[]]> {
  const keys = client.acknowledged.slice(from).map((index) => `${client.name}:${index}`);
  expect(keys.length).toBeGreaterThan(0);
  const master = await cluster.getMaster();
  const values = (await cluster.call(master, "MGET", ...keys)) as unknown[];
  return [client.name, keys.filter((_, index) => values[index] === null)];
}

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
    for (const guide of runnableGuides) {
      const code = clients.find(({ name }) => name === guide)?.code ?? "";
      const script = `${code}\n${renderGuideDriver(guide, `${guide}:`, WRITE_INTERVAL_MS[guide])}`;
      clientProcesses.push(ExampleClient.start(guide, script, { env: { REDIS_PASSWORD: password } }));
    }
    // Repeat with NAT address mapping.
    for (const guide of runnableGuides) {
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
    const replicas = clientProcesses.filter(({ name }) => name !== "cli").map(({ role }) => role);
    expect(new Set(replicas)).toEqual(new Set(["slave"]));
    // The first node is the master. `redis-cli` never connects to the replica.
    const used = forwarders.map(({ connections }) => connections > 0);
    expect(used).toEqual(runnableGuides.flatMap((guide) => [true, guide !== "cli"]));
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
