import { Redis } from "ioredis";
import { describe, expect, it } from "vitest";
import { sentinelConnector } from "./sentinel-connector.ts";
import { parseNodeConnectSettings, applyNatMap } from "./connector-settings.ts";

describe("node connection settings", () => {
  it("reads credentials, TLS and the disconnect timeout from the ioredis options", () => {
    const access = { username: null, password: null, tls: null, disconnectTimeoutMs: 2_000 };
    expect(parseNodeConnectSettings({})).toEqual(access);
    expect(parseNodeConnectSettings(undefined)).toEqual(access);
    expect(parseNodeConnectSettings({ password: "", username: undefined })).toEqual(access);
    expect(
      parseNodeConnectSettings({ username: "app", password: "x", tls: { ca: "c" }, disconnectTimeout: 5 }),
    ).toEqual({
      username: "app",
      password: "x",
      tls: { ca: "c" },
      disconnectTimeoutMs: 5,
    });
    expect(parseNodeConnectSettings({ tls: true }).tls).toEqual({});
  });

  it("translates addresses with an object or function natMap", () => {
    const inner = { host: "172.17.0.2", port: 6379 };
    const outer = { host: "127.0.0.1", port: 7001 };
    expect(applyNatMap(inner, undefined)).toEqual(inner);
    expect(applyNatMap(inner, { "172.17.0.2:6379": outer })).toEqual(outer);
    expect(applyNatMap(inner, { "172.17.0.3:6379": outer })).toEqual(inner);
    expect(applyNatMap(inner, (address) => (address === "172.17.0.2:6379" ? outer : null))).toEqual(outer);
    expect(applyNatMap(inner, () => undefined)).toEqual(inner);
  });
});

describe("sentinelConnector", () => {
  it("throws without Sentinels or without a master name", () => {
    expect(() => sentinelConnector({ sentinels: [], name: "mymaster" })).toThrow(
      "`sentinels` must contain at least one address",
    );
    expect(() => sentinelConnector({ sentinels: [{ host: "h" }], name: "" })).toThrow(
      "`name` must be the master name",
    );
  });

  it("keeps retrying and reports the cause while no Sentinel is reachable", async () => {
    const sentinels = [{ host: "127.0.0.1", port: 1 }];
    const redis = new Redis({
      ...sentinelConnector({ sentinels, name: "mymaster" }),
      maxRetriesPerRequest: 0,
    });
    const firstError = new Promise<Error>((resolve) => redis.once("error", resolve));
    const write = redis.set("k", "v").catch((error: unknown) => error);
    expect((await firstError).message).toMatch(
      /finding the master mymaster: .*127\.0\.0\.1:1: connection refused/,
    );
    expect(await write).toMatchObject({ name: "MaxRetriesPerRequestError" });
    expect(redis.status).not.toBe("end");
    redis.disconnect(); // ioredis does not emit `end` between two attempts.
  });

  it("survives a reconnect request during the master search", async () => {
    const sentinels = [{ host: "127.0.0.1", port: 1 }];
    const redis = new Redis(sentinelConnector({ sentinels, name: "mymaster" }));
    redis.on("error", () => {});
    const reconnecting = new Promise((resolve) => redis.once("reconnecting", resolve));
    redis.disconnect(true);
    await reconnecting;
    const closed = new Promise((resolve) => redis.once("end", resolve));
    redis.once("connecting", () => redis.disconnect());
    await closed;
  });
});
