import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { sentinelConnector } from "../../../src/client/connector/sentinel-connector.ts";
import {
  TLS_MASTER_NAME,
  ExternalTlsCluster,
  TLS_CLUSTER_USER,
} from "../../support/servers/external-tls-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

describe("Sentinel connector with TLS and ACL users", () => {
  let cluster: ExternalTlsCluster;
  const clients: Redis[] = [];
  beforeAll(async () => {
    cluster = await ExternalTlsCluster.start();
  });
  afterAll(async () => {
    for (const redis of clients) redis.disconnect();
    await cluster.stop();
  });

  function createClient(
    overrides: { username?: string; password?: string; tls?: object; maxRetriesPerRequest?: number } = {},
  ): Redis {
    const connector = sentinelConnector({
      sentinels: cluster.sentinelPorts.map((port) => ({ host: "127.0.0.1", port })),
      name: TLS_MASTER_NAME,
      sentinelUsername: TLS_CLUSTER_USER.username,
      sentinelPassword: TLS_CLUSTER_USER.password,
      sentinelTls: cluster.tls,
    });
    const redis = new Redis({ ...connector, ...TLS_CLUSTER_USER, tls: cluster.tls, db: 3, ...overrides });
    redis.on("error", () => {});
    clients.push(redis);
    return redis;
  }

  it("reports a wrong password without closing the client", async () => {
    const redis = createClient({ password: "wrong" });
    await expect(redis.set("k", 1)).rejects.toThrow("WRONGPASS");
    expect(redis.status).not.toBe("end");
  });

  it("rejects a certificate from an untrusted CA", async () => {
    const redis = createClient({ tls: {}, maxRetriesPerRequest: 0 });
    const firstError = new Promise<Error>((resolve) => redis.once("error", resolve));
    await expect(redis.set("k", 1)).rejects.toThrow();
    expect((await firstError).message).toMatch(/finding the master tlsmaster: .*(certificate|self-signed)/);
  });

  it("works without permission to run ROLE", async () => {
    for (const port of cluster.ports) {
      await cluster.call(port, "ACL", "SETUSER", "plain", "on", ">plain", "~*", "+@all", "-role");
    }
    const redis = createClient({ username: "plain", password: "plain" });
    expect(await redis.set("k", "plain")).toBe("OK");
  });

  it("follows a failover", async () => {
    const redis = createClient();
    expect(await redis.set("k", 1)).toBe("OK");
    const oldPort = redis.stream.remotePort ?? 0;
    cluster.kill(oldPort);
    expect(await redis.set("k", 2)).toBe("OK");
    expect(cluster.ports).toContain(redis.stream.remotePort);
    expect(redis.stream.remotePort).not.toBe(oldPort);
    await waitFor("the client to read from the new master", async () => (await redis.get("k")) === "2", {
      timeoutMs: 5_000,
      describeState: () => redis.get("k"),
    });
  });
});
