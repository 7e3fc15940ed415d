import { parseDeployedConfig, renderDeployedConfig } from "../../src/features/hosts/deployed-config.ts";
import { parseHostFacts, type HostFacts } from "../../src/features/hosts/host-facts.ts";
import type { Deployment } from "../../src/features/hosts/plan-deployment.ts";
import { parseTestTopology } from "./topology-text.ts";

const ADDRESSES = new Map([
  ["a", "10.0.0.1"],
  ["b", "10.0.0.2"],
  ["c", "10.0.0.3"],
]);

/** Returns the deployment of the cluster `shop` on the hosts a, b and c, with additional keys of `vedette.yaml`. */
export function createTestDeployment(yaml = "", hosts = "[a, b, c]"): Deployment {
  const text = `name: shop\nhosts: ${hosts}\n${yaml}`;
  const config = renderDeployedConfig(parseTestTopology(text).topology, text, ADDRESSES);
  return {
    topology: parseDeployedConfig("shop", config.text),
    configText: config.text,
    copies: new Map(config.copies.map(({ target }) => [target, "top-secret\n"])),
    agentKey: `${"7".repeat(64)}\n`,
    environment: null,
  };
}

const FRESH_HOST = [
  "time 1",
  "os debian 12",
  "machine x86_64",
  "ssh-connection 10.0.0.254 40000 10.0.0.1 22",
  ...["systemd", "apt-get", "bash", "flock", "ip", "setpriv", "ss", "tar"].map((tool) => `tool ${tool}`),
  "address 127.0.0.1",
  "address 10.0.0.1",
  "listener 0.0.0.0:22 ssh.service sshd",
  "redis-offered 7.0.15",
  ...["/opt/vedette", "/var/lib/vedette/shop", "/var/lib/vedette/shop.servers"].map(
    (path) => `directory - empty 4000000 ${path}`,
  ),
];

/**
 * Returns the facts of host a as a new Debian 12 machine.
 * @param lines output of assets/provision-host.sh that takes precedence
 */
export function createHostFacts(...lines: string[]): HostFacts {
  return parseHostFacts([...lines, ...FRESH_HOST].join("\n"), 900, 1100);
}
