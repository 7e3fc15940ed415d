import { describe, expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { listProxyCertificateNames } from "../../config/certificate-names.ts";
import { renderKeepalivedConfig } from "./keepalived-config.ts";
import { getLocalProxyAddressesAndPaths, renderProxyFiles } from "./proxy-files.ts";

function load(proxy: string, thirdAddress = "10.0.0.3") {
  const hosts = `[{ ssh: a, address: 10.0.0.1 }, { ssh: b, address: 203.0.113.2, bind: 10.0.0.2 }, { ssh: c, address: ${thirdAddress} }]`;
  return { ...parseTestTopology(`name: shop\nhosts: ${hosts}\nproxy: ${proxy}`).topology, localHost: "a" };
}

function renderForFirstHost(...args: Parameters<typeof load>): string | null {
  const topology = load(...args);
  return renderKeepalivedConfig(topology, topology.hosts[0]!);
}

function listWriteBinds(proxy: string): string[] {
  const [config] = renderProxyFiles(load(proxy), {
    ...getLocalProxyAddressesAndPaths(load(proxy), "/proxy"),
    tls: null,
  });
  return config!.content.match(/bind \S+:6400.*/g) ?? [];
}

describe("the virtual IP", () => {
  it("needs no keepalived configuration unless it is set", () => {
    expect(renderForFirstHost("on")).toBeNull();
  });

  it("is negotiated between the addresses of the hosts' interfaces", () => {
    const config = renderForFirstHost("{ virtualIp: 10.0.0.100 }");
    expect(config).toContain("unicast_src_ip 10.0.0.1\n");
    expect(config).toContain("unicast_peer {\n    10.0.0.2\n    10.0.0.3\n  }");
  });

  it.each([
    ["10.0.0.100", 100],
    ["10.0.1.0", 255],
  ])("gets a valid router ID from the address %s", (address, id) => {
    expect(renderForFirstHost(`{ virtualIp: ${address} }`)).toContain(`virtual_router_id ${id}\n`);
  });

  it("is refused if a host has only a name", () => {
    expect(() => renderForFirstHost("{ virtualIp: 10.0.0.100 }", "c.example.com")).toThrow(
      "host c needs an IPv4 address",
    );
  });

  it("is bound by the proxy, unless a wildcard covers it", () => {
    expect(listWriteBinds("{ virtualIp: 10.0.0.100 }")).toEqual([
      "bind 10.0.0.1:6400",
      "bind 10.0.0.100:6400 transparent",
    ]);
    expect(listWriteBinds("{ virtualIp: 10.0.0.100, bind: 0.0.0.0 }")).toEqual(["bind *:6400"]);
  });

  it("is covered by the proxies' certificate, like every host's address", () => {
    const topology = load("{ virtualIp: 10.0.0.100 }");
    expect(listProxyCertificateNames(topology, topology.proxy!)).toEqual(
      expect.arrayContaining(["10.0.0.100", "10.0.0.1", "203.0.113.2", "10.0.0.3"]),
    );
  });
});
