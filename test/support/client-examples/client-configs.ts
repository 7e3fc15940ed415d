import { parseTopology } from "../../../src/config/load-topology.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
  type ClientConnectionConfig,
} from "../../../src/features/connect/snippets/client-config.ts";

export function createClientConfig(yaml: string, certificateHosts: string[] = []): ClientConnectionConfig {
  const { topology } = parseTopology(yaml, "/srv/shop/vedette.yaml", "vedette.yaml");
  return buildClientConnectionConfig(topology, getInitialClientAddresses(topology), certificateHosts);
}

export const SECURED_YAML = "security: { auth: acl, tls: on, clientCertificates: required }\nname: shop\n";
export const CLUSTERS: Record<string, ClientConnectionConfig> = {
  secured: createClientConfig(SECURED_YAML),
  "password-translated": createClientConfig(
    "runtime: docker\nredis: { replicas: 1 }\nsecurity: { auth: password, passwordEnv: SHOP_REDIS }\n",
  ),
  "secured-translated": createClientConfig(`runtime: docker\nredis: { replicas: 1 }\n${SECURED_YAML}`),
};
