import { parseTopology } from "../../src/config/load-topology.ts";
import type { Topology } from "../../src/config/topology.ts";
import { ACL_USERS, type UserPasswords } from "../../src/config/acl-users.ts";
import { renderHaproxyConfig, type ProxyAddressesAndPaths } from "../../src/render/proxy/haproxy-config.ts";
import { addExternalMasterToProxy } from "../../src/render/proxy/haproxy-checks.ts";

export const PLAINTEXT_LAYOUT: ProxyAddressesAndPaths = {
  bind: null,
  tls: null,
  admissionSocket: "admission.sock",
  stateFile: "servers.state",
};

export function createTopology(yaml = ""): Topology {
  return parseTopology(
    yaml.includes("proxy") ? yaml : `proxy: on\n${yaml}`,
    "/srv/vedette.yaml",
    "vedette.yaml",
  ).topology;
}

export function createAdoptingTopology(yaml: string): Topology {
  const topology = createTopology(yaml);
  return {
    ...topology,
    proxyBackends: addExternalMasterToProxy(topology, { host: "127.0.0.1", port: 7000 }),
  };
}

export function renderConfig(topology: Topology, layout = PLAINTEXT_LAYOUT): string {
  if (topology.proxy === null) throw new Error("no proxy");
  return renderHaproxyConfig(topology, topology.proxy, layout, topology.security.auth !== "off");
}

export function createPasswords(password: string): UserPasswords {
  return Object.fromEntries(ACL_USERS.map((user) => [user, password])) as UserPasswords;
}
