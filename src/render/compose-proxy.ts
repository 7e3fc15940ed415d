import type { ContainerAuxService } from "../topology/companions.ts";
import { CONTAINER_TLS_DIR, CONTAINER_TLS_FILES } from "../topology/container-view.ts";
import { usesBridgeNetwork, getProxyTls, type Topology } from "../topology/model.ts";
import { PROXY_ID, listProxyPorts } from "../topology/proxy.ts";
import { createAuxServiceDefaults } from "./compose-companions.ts";
import {
  COMPOSE_CONFIG_DIR,
  escapeComposeValue,
  isAuthEnabled,
  formatPublishedPort,
  listTlsMounts,
  type ComposeMapping,
} from "./compose-service.ts";
import type { ProxyLayout } from "./haproxy.ts";
import { buildHaproxyArgs, PROXY_AUTH_FILE, PROXY_STATE_FILE } from "./proxy-files.ts";

/** The secret that the proxy's checks authenticate with, as Docker mounts it. */
const PROXY_AUTH_SECRET = { name: "proxy_auth", file: "/run/secrets/proxy_auth" } as const;

/** Where its container has its configuration. */
const CONTAINER_CONFIG_DIR = "/etc/vedette";
/** Of the official image. */
const HAPROXY_USER = "99:99";

/** The proxy as its container has it. */
export function getContainerProxyLayout(topology: Topology): ProxyLayout {
  return {
    bind: usesBridgeNetwork(topology) ? ["0.0.0.0"] : null,
    tls:
      getProxyTls(topology) === null ? null : { ca: CONTAINER_TLS_FILES.ca, cert: CONTAINER_TLS_FILES.cert },
    admissionSocket: "/tmp/gate.sock",
    stateFile: `${CONTAINER_CONFIG_DIR}/${PROXY_STATE_FILE}`,
  };
}

export function createProxyComposeService(
  topology: Topology,
  service: ContainerAuxService,
  dir: string,
): ComposeMapping {
  const needsAuth = isAuthEnabled(topology);
  return {
    ...createAuxServiceDefaults(topology, service, HAPROXY_USER),
    // A master process, which has a changed configuration read by another worker while the one before it ends its clients' connections.
    entrypoint: ["haproxy", "-W"],
    command: buildHaproxyArgs(CONTAINER_CONFIG_DIR, needsAuth ? PROXY_AUTH_SECRET.file : null).map(
      escapeComposeValue,
    ),
    // The image's own signal is one at which HAProxy waits for its clients to leave. It leaves the other one to the kernel, which spares
    // the first process of a container.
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

/** The secret that it alone mounts. `dir` is where `vedette` writes it. */
export function createProxySecrets(topology: Topology, dir: string): ComposeMapping {
  if (topology.proxy === null || !isAuthEnabled(topology)) return {};
  return { [PROXY_AUTH_SECRET.name]: { file: `${dir}/tls/${PROXY_ID}/${PROXY_AUTH_FILE}` } };
}

/** Its arguments where it finds that beside its certificate: both may change while it runs. */
export function buildMountedAuthProxyArgs(): string[] {
  return buildHaproxyArgs(CONTAINER_CONFIG_DIR, `${CONTAINER_TLS_DIR}/${PROXY_AUTH_FILE}`).map(
    escapeComposeValue,
  );
}

function listPublishedPorts(topology: Topology): string[] {
  return listProxyPorts(topology).flatMap(({ port, bind }) =>
    bind.map((entry) => formatPublishedPort(entry, port)),
  );
}
