import type { ContainerAuxService } from "../../config/aux-services.ts";
import { CONTAINER_TLS_FILES } from "../../config/container-view.ts";
import { usesBridgeNetwork, type Topology } from "../../config/topology.ts";
import { HAPROXY_USER, PROXY_ID, listProxyPorts } from "../../config/settings/proxy-settings.ts";
import { createAuxServiceComposeDefaults } from "./compose-monitoring.ts";
import {
  COMPOSE_CONFIG_DIR,
  escapeComposeValue,
  isAuthEnabled,
  formatPublishedPort,
  listTlsMounts,
  type ComposeMapping,
} from "./compose-node-service.ts";
import type { ProxyAddressesAndPaths } from "../proxy/haproxy-config.ts";
import { buildHaproxyArgs, PROXY_AUTH_FILE, PROXY_STATE_FILE } from "../proxy/proxy-files.ts";

/** The Docker secret with the credentials for the proxy's health checks. */
const PROXY_AUTH_SECRET = { name: "proxy_auth", file: "/run/secrets/proxy_auth" } as const;

/** The configuration directory in the proxy's container. */
const CONTAINER_CONFIG_DIR = "/etc/vedette";

/** Returns the proxy's bind addresses and paths in its container. */
export function getContainerProxyAddressesAndPaths(topology: Topology): ProxyAddressesAndPaths {
  return {
    bind: usesBridgeNetwork(topology) ? ["0.0.0.0"] : null,
    tls:
      topology.security.tls === null ? null : { ca: CONTAINER_TLS_FILES.ca, cert: CONTAINER_TLS_FILES.cert },
    admissionSocket: "/tmp/admission.sock",
    stateFile: `${CONTAINER_CONFIG_DIR}/${PROXY_STATE_FILE}`,
  };
}

/** Returns the Compose service that runs HAProxy. */
export function createProxyComposeService(
  topology: Topology,
  service: ContainerAuxService,
  dir: string,
): ComposeMapping {
  const needsAuth = isAuthEnabled(topology);
  return {
    ...createAuxServiceComposeDefaults(topology, service, HAPROXY_USER),
    // Master-worker mode: on a reload, a new worker reads the configuration while the old one closes its
    // client connections.
    entrypoint: ["haproxy", "-W"],
    command: buildHaproxyArgs(CONTAINER_CONFIG_DIR, needsAuth ? PROXY_AUTH_SECRET.file : null).map(
      escapeComposeValue,
    ),
    // The image's default stop signal makes HAProxy wait for its clients to disconnect. HAProxy has no
    // handler for SIGTERM, and the kernel ignores an unhandled signal for PID 1, so an init process is
    // needed.
    stop_signal: "SIGTERM",
    init: true,
    ...(needsAuth && { secrets: [PROXY_AUTH_SECRET.name] }),
    ...(usesBridgeNetwork(topology) && { ports: listPublishedPorts(topology) }),
    volumes: [
      `./${COMPOSE_CONFIG_DIR}/proxy:${CONTAINER_CONFIG_DIR}:ro,z`,
      ...listTlsMounts(topology, PROXY_ID, dir),
    ],
  };
}

/** Returns the Compose secret that only the proxy mounts. `dir` is where Vedette writes the secret's file. */
export function createProxyComposeSecrets(topology: Topology, dir: string): ComposeMapping {
  if (topology.proxy === null || !isAuthEnabled(topology)) return {};
  return { [PROXY_AUTH_SECRET.name]: { file: `${dir}/tls/${PROXY_ID}/${PROXY_AUTH_FILE}` } };
}

function listPublishedPorts(topology: Topology): string[] {
  return listProxyPorts(topology).flatMap(({ port, bind }) =>
    bind.map((entry) => formatPublishedPort(entry, port)),
  );
}
