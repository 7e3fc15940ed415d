import type { Contained } from "../topology/companions.ts";
import { INSIDE_TLS, TLS_INSIDE } from "../topology/container-view.ts";
import { isBridged, proxyTls, type Topology } from "../topology/model.ts";
import { PROXY, proxyPorts } from "../topology/proxy.ts";
import { besideNodes } from "./compose-companions.ts";
import { CONFIG_DIR, escaped, hasPassword, publish, tlsMount, type Mapping } from "./compose-service.ts";
import type { ProxyPlace } from "./haproxy.ts";
import { proxyArgs, PROXY_AUTH, PROXY_STATES } from "./proxy-files.ts";

/** The secret that the proxy's checks authenticate with, as Docker mounts it. */
const SECRET = { name: "proxy_auth", file: "/run/secrets/proxy_auth" } as const;

/** Where its container has its configuration. */
const CONFIG = "/etc/vedette";
/** Of the official image. */
const USER = "99:99";

/** The proxy as its container has it. */
export function proxyInside(topology: Topology): ProxyPlace {
  return {
    bind: isBridged(topology) ? ["0.0.0.0"] : null,
    tls: proxyTls(topology) === null ? null : { ca: TLS_INSIDE.ca, own: TLS_INSIDE.cert },
    gate: "/tmp/gate.sock",
    states: `${CONFIG}/${PROXY_STATES}`,
  };
}

export function proxyService(topology: Topology, companion: Contained, dir: string): Mapping {
  const secret = hasPassword(topology);
  return {
    ...besideNodes(topology, companion, USER),
    // A master process, which has a changed configuration read by another worker while the one before it ends its clients' connections.
    entrypoint: ["haproxy", "-W"],
    command: proxyArgs(CONFIG, secret ? SECRET.file : null).map(escaped),
    // The image's own signal is one at which HAProxy waits for its clients to leave. It leaves the other one to the kernel, which spares
    // the first process of a container.
    stop_signal: "SIGTERM",
    init: true,
    ...(secret && { secrets: [SECRET.name] }),
    ...(isBridged(topology) && { ports: published(topology) }),
    volumes: [`./${CONFIG_DIR}/proxy:${CONFIG}:ro,z`, ...tlsMount(topology, PROXY, dir)],
  };
}

/** The secret that it alone mounts. `dir` is where `vedette` writes it. */
export function proxySecrets(topology: Topology, dir: string): Mapping {
  if (topology.proxy === null || !hasPassword(topology)) return {};
  return { [SECRET.name]: { file: `${dir}/tls/${PROXY}/${PROXY_AUTH}` } };
}

/** Its arguments where it finds that beside its certificate: both may change while it runs. */
export function proxyByFile(): string[] {
  return proxyArgs(CONFIG, `${INSIDE_TLS}/${PROXY_AUTH}`).map(escaped);
}

function published(topology: Topology): string[] {
  return proxyPorts(topology).flatMap(({ port, bind }) => bind.map((entry) => publish(entry, port)));
}
