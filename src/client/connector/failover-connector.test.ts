import { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { sentinelConnector } from "./sentinel-connector.ts";
import type { SentinelSettings } from "./connector-settings.ts";
import { waitFor } from "../../../test/support/wait-timeout.ts";

interface Address {
  host: string;
  port: number;
}

/** The state that the fake nodes and Sentinels report. Tests modify it to simulate a failover. */
interface FakeClusterState {
  roles: Map<string, "master" | "slave">;
  sentinelViews: { master: Address; epoch: number; promoting?: Address }[];
  /** The number of connected clients that each Sentinel reports, out of a limit of 100. */
  clients: number;
}

const MASTER_NAME = "mymaster";
const POLL_OPTIONS = { timeoutMs: 5_000, intervalMs: 5 };
let state: FakeClusterState;
let nodes: FakeRedis[];
let sentinels: FakeRedis[];
let redis: Redis;
/** The number of `SENTINEL MASTER` queries that the first Sentinel has received. */
let masterQueryCount: number;
const [addressA, addressB] = [() => getNodeAddress(0), () => getNodeAddress(1)];

beforeEach(async () => {
  state = { roles: new Map([["0", "master"]]), sentinelViews: [], clients: 1 };
  masterQueryCount = 0;
  nodes = await Promise.all(
    [0, 1].map((index) => FakeRedis.start((command) => replyAsNode(String(index), command))),
  );
  sentinels = await Promise.all(
    [0, 1, 2].map((index) =>
      FakeRedis.start((command, [subcommand = ""]) =>
        command === "INFO"
          ? `# Clients\r\nconnected_clients:${state.clients}\r\nmaxclients:100\r\n`
          : replyAsSentinel(index, subcommand),
      ),
    ),
  );
  state.sentinelViews = sentinels.map(() => ({ master: addressA(), epoch: 1 }));
});

afterEach(async () => {
  redis.disconnect();
  await Promise.all([...nodes, ...sentinels].map((each) => each.stop()));
});

function getNodeAddress(index: number): Address {
  const nodeAddress = nodes[index]?.address;
  if (nodeAddress === undefined) throw new Error(`no node ${index}`);
  return nodeAddress;
}

function replyAsNode(id: string, command: string) {
  const role = state.roles.get(id) ?? "slave";
  if (command === "ROLE") return [role, 0, []];
  return command === "INFO" ? `role:${role}\r\nloading:0\r\n` : command === "GET" ? id : "OK";
}

function replyAsSentinel(index: number, subcommand: string) {
  const { master, epoch, promoting } = state.sentinelViews[index] ?? { master: addressA(), epoch: 0 };
  const toAddressFields = ({ host, port }: Address) => ["ip", host, "port", String(port)];
  if (subcommand === "MASTER" && index === 0) masterQueryCount++;
  if (subcommand === "MASTER")
    return ["name", MASTER_NAME, ...toAddressFields(master), "config-epoch", String(epoch)];
  if (subcommand === "REPLICAS")
    return promoting === undefined ? [] : [[...toAddressFields(promoting), "flags", "slave,promoted"]];
  return [master.host, String(master.port)];
}

function createClient(overrides: Partial<SentinelSettings> = {}): Redis {
  const connector = sentinelConnector({
    sentinels: sentinels.map((each) => each.address),
    name: MASTER_NAME,
    recheckMs: 50,
    ...overrides,
  });
  redis = new Redis({ ...connector, protocol: 2 });
  redis.on("error", () => {});
  return redis;
}

function waitUntilOnNode(index: number): Promise<boolean> {
  return waitFor(
    `the client to read from node ${index}`,
    async () => (await redis.get("who")) === String(index),
    { ...POLL_OPTIONS, describeState: () => redis.get("who") },
  );
}

async function publishPromotion(replica: Address): Promise<void> {
  await waitFor(
    "a subscriber on every Sentinel",
    async () => sentinels.every((each) => each.subscriberCount > 0),
    { ...POLL_OPTIONS, describeState: () => sentinels.map((each) => each.subscriberCount) },
  );
  const message = `slave ${replica.host}:${replica.port} ${replica.host} ${replica.port} @ ${MASTER_NAME} ${addressA().host} ${addressA().port}`;
  sentinels[0]?.publish("+failover-state-wait-promotion", message);
}

describe("failover connector", () => {
  it("connects to the master with the highest epoch, even if two of three Sentinels disagree", async () => {
    state.sentinelViews[2] = { master: addressB(), epoch: 2 };
    state.roles.set("1", "master");
    createClient();
    expect(await redis.get("who")).toBe("1");
  });

  it("does not use a replica, even if the Sentinels report it as master", async () => {
    state.roles.set("0", "slave");
    createClient();
    const reply = redis.get("who");
    await waitFor(
      "a subscriber on every Sentinel",
      async () => sentinels.every((each) => each.subscriberCount > 0),
      { ...POLL_OPTIONS, describeState: () => sentinels.map((each) => each.subscriberCount) },
    );
    state.roles.set("1", "master");
    state.sentinelViews = state.sentinelViews.map(() => ({ master: addressB(), epoch: 2 }));
    expect(await reply).toBe("1");
  });

  it("switches to the selected replica once it becomes master", async () => {
    createClient();
    expect(await redis.get("who")).toBe("0");
    await publishPromotion(addressB());
    const reply = redis.get("who");
    state.sentinelViews = state.sentinelViews.map(() => ({ master: addressB(), epoch: 2 }));
    state.roles.set("1", "master");
    await reply;
    await waitUntilOnNode(1);
  });

  it("switches back when the Sentinels keep reporting the old master and it is still master", async () => {
    createClient();
    expect(await redis.get("who")).toBe("0");
    state.roles.set("1", "master");
    // Record the connections, because the client may leave the replica before it has answered a query.
    const ports: (number | undefined)[] = [];
    redis.on("connect", () => ports.push(redis.stream.remotePort));
    await publishPromotion(addressB());
    await expect.poll(() => ports).toContain(addressB().port);
    await waitUntilOnNode(0);
  });

  it("stays on the promoted replica while the other Sentinels still report the old master", async () => {
    createClient();
    expect(await redis.get("who")).toBe("0");
    state.roles.set("1", "master");
    state.sentinelViews[0] = { master: addressA(), epoch: 1, promoting: addressB() };
    await publishPromotion(addressB());
    await waitUntilOnNode(1);
    let closeCount = 0;
    redis.on("close", () => closeCount++);
    // allow-sleep: several rechecks must pass without a reconnect
    await new Promise((resolve) => setTimeout(resolve, 400));
    expect(closeCount).toBe(0);
    expect(await redis.get("who")).toBe("1");
  });

  it("returns to the old master when the selected replica is never promoted", async () => {
    createClient();
    expect(await redis.get("who")).toBe("0");
    await publishPromotion(addressB());
    await waitUntilOnNode(0);
  });

  it("translates node addresses with natMap", async () => {
    state.sentinelViews = state.sentinelViews.map(() => ({
      master: { host: "172.17.0.2", port: 6379 },
      epoch: 1,
    }));
    createClient({ natMap: { "172.17.0.2:6379": addressA() } });
    expect(await redis.get("who")).toBe("0");
  });

  it("shares subscriptions and queries between clients in one process", async () => {
    const others = [1, 2, 3, 4].map(() => createClient());
    createClient();
    await Promise.all([...others, redis].map((each) => each.get("who")));
    const countListeners = () => sentinels.map((each) => each.subscriberCount);
    await waitFor(
      "every listener to be registered",
      async () => countListeners().every((count) => count > 0),
      { ...POLL_OPTIONS, describeState: countListeners },
    );
    expect(countListeners()).toEqual([1, 1, 1]);
    expect(masterQueryCount).toBeLessThan(others.length); // One shared query, plus possibly a periodic recheck.
    for (const other of others) other.disconnect();
    state.roles.set("1", "master");
    await publishPromotion(addressB());
    await waitUntilOnNode(1);
  });

  it("polls for the new master instead of subscribing when the Sentinels are near maxclients", async () => {
    state.clients = 76;
    createClient();
    expect(await redis.get("who")).toBe("0");
    state.roles = new Map([["1", "master"]]);
    state.sentinelViews = state.sentinelViews.map(() => ({ master: addressB(), epoch: 2 }));
    await waitUntilOnNode(1);
    expect(sentinels.map((each) => each.subscriberCount)).toEqual([0, 0, 0]);
    state.clients = 75;
    await waitFor(
      "exactly one subscriber on every Sentinel",
      async () => sentinels.every((each) => each.subscriberCount === 1),
      { ...POLL_OPTIONS, describeState: () => sentinels.map((each) => each.subscriberCount) },
    );
  });

  it("closes its subscriptions after disconnect() and after quit()", async () => {
    for (const method of ["disconnect", "quit"] as const) {
      createClient();
      await redis.get("who");
      await waitFor(
        "a subscriber on every Sentinel",
        async () => sentinels.every((each) => each.subscriberCount > 0),
        { ...POLL_OPTIONS, describeState: () => sentinels.map((each) => each.subscriberCount) },
      );
      const closed = new Promise((resolve) => redis.once("end", resolve));
      if (method === "disconnect") redis.disconnect();
      else await redis.quit();
      await closed;
      await waitFor(
        "all subscriptions to end",
        async () => sentinels.every((each) => each.subscriberCount === 0),
        { ...POLL_OPTIONS, describeState: () => sentinels.map((each) => each.subscriberCount) },
      );
    }
  });
});
