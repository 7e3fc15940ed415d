import { describe, expect, it } from "vitest";
import { listEffectiveSettings } from "../effective-config.ts";
import { parseTopology } from "../load-topology.ts";
import { listAuxServices, getAuxServiceUrl as getServiceUrl } from "../aux-services.ts";
import { PROXY_ID, getProxyHost, listProxyPorts } from "./proxy-settings.ts";
import { countSandboxPorts, renderSandboxConfig } from "../sandbox-config.ts";

const resolveYaml = (text: string) => parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml");
const load = (text: string) => resolveYaml(text).topology;
const getProxyUrl = (text: string) => {
  const topology = load(text);
  const proxy = listAuxServices(topology).find(({ kind }) => kind === "proxy");
  return proxy === undefined ? null : getServiceUrl(topology, proxy);
};

describe("proxy settings", () => {
  it("disables the proxy unless it is configured", () => {
    for (const text of ["", "proxy:", "proxy: off"]) {
      expect(load(text).proxy).toBeNull();
      expect(listAuxServices(load(text)).map(({ id }) => id)).not.toContain(PROXY_ID);
    }
    expect(listAuxServices(load("proxy: on\nmonitoring: off\nconsole: off")).map(({ id }) => id)).toEqual([
      PROXY_ID,
    ]);
  });

  it("applies the defaults and lets the file override each key", () => {
    const { proxy } = load("proxy: on");
    expect(proxy).toEqual({
      bind: ["127.0.0.1"],
      writePort: 6400,
      readPort: 6401,
      virtualIp: null,
      checkIntervalMs: 500,
    });
    expect(load("proxy: {}").proxy).toEqual(proxy);
    const text = "proxy: { bind: '127.0.0.1 ::1', writePort: 7000, readPort: off, checkInterval: 1s }";
    expect(load(text).proxy).toEqual({
      bind: ["127.0.0.1", "::1"],
      writePort: 7000,
      readPort: null,
      virtualIp: null,
      checkIntervalMs: 1000,
    });
    expect(listProxyPorts(load(text)).map(({ port }) => port)).toEqual([7000]);
    expect(listEffectiveSettings(resolveYaml(text))).toContainEqual(
      expect.objectContaining({ key: "proxy.readPort", value: "off" }),
    );
  });

  it("gives clients the network address if the proxy also listens on loopback", () => {
    expect(getProxyUrl("proxy: { bind: [127.0.0.1, 10.0.0.5] }\nsecurity: { auth: acl }")).toBe(
      "redis://10.0.0.5:6400",
    );
  });

  it("returns a URL that is reachable from this host", () => {
    expect(getProxyUrl("proxy: on")).toBe("redis://127.0.0.1:6400");
    expect(getProxyUrl("proxy: on\nsecurity: { tls: on }")).toBe("rediss://127.0.0.1:6400");
    const loadWithBind = (bind: string) => load(`proxy: { bind: '${bind}' }\nsecurity: { auth: acl }`).proxy;
    expect(
      [loadWithBind("*"), loadWithBind("0.0.0.0"), loadWithBind("::"), loadWithBind("10.0.0.5")].map(
        (proxy) => proxy && getProxyHost(proxy),
      ),
    ).toEqual(["127.0.0.1", "127.0.0.1", "::1", "10.0.0.5"]);
    expect(getProxyUrl("proxy: { bind: '::1' }")).toBe("redis://[::1]:6400");
  });

  it.each([
    ["proxy: { writePort: 6379 }", "proxy.writePort: redis-proxy and redis-master use the same port"],
    [
      "proxy: { writePort: 7000, readPort: 7000 }",
      "proxy.readPort: redis-proxy and redis-proxy use the same port",
    ],
    ["proxy: { readPort: 9092 }", "use the same port"],
    ["proxy: { readPort: 26379 }\nmonitoring: off", "use the same port"],
    [
      "security: off\nproxy: { bind: 0.0.0.0 }",
      "proxy.bind: exposes the proxy to other hosts without authentication",
    ],
    ["proxy: { checkInterval: 1ms }", "must be between 50ms and 10s"],
    ["proxy: { readPort: on }", "must be a port or off"],
    ["proxy: { port: 1 }", "proxy.port"],
    ["proxy: maybe", "must be on, off or a mapping"],
  ])("rejects %j", (text, problem) => {
    expect(() => load(text)).toThrow(problem);
  });

  it("gives a sandbox's proxy separate ports on loopback", () => {
    const text = "proxy: { bind: 10.0.0.5 }\nsecurity: { auth: acl }\nredis: { replicas: 2 }";
    for (const withMonitoring of [false, true]) {
      const topology = load(text);
      const copy = load(renderSandboxConfig(text, topology, 21_000, withMonitoring));
      const [write, read] = listProxyPorts(copy).map(({ port }) => port);
      const last = 21_000 + countSandboxPorts(topology, withMonitoring) - 1;
      expect([write, read]).toEqual([last - 1, last]);
      expect(copy.proxy?.bind).toEqual(["127.0.0.1"]);
    }
    const withoutProxy = load("");
    expect(load(renderSandboxConfig("", withoutProxy, 21_000, false)).proxy).toBeNull();
  });
});
