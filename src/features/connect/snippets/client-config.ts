import { UsageError } from "../../../base/errors.ts";
import { advise, setting } from "../../../base/remedy.ts";
import { listAdditionalUsers } from "../../../config/additional-users.ts";
import { addKubernetesScope } from "../../../cluster/advice/kubernetes-scope.ts";
import { findHostsMissingFromCertificate } from "../../../certificates/pem.ts";
import { isIpAddress } from "../../../config/names-and-addresses.ts";
import { getKubernetesObjectName } from "../../../config/settings/kubernetes-settings.ts";
import { listAllNodes, type Topology } from "../../../config/topology.ts";
import {
  describeSecretSource,
  getSecretFilePath,
  getTlsFiles,
  type SecretSource,
} from "../../../config/settings/security-settings.ts";
import { formatHostFileCommand } from "../../../config/settings/host-settings.ts";
import {
  getApplicationSecretName,
  getUsersSecretKey,
  getUsersSecretName,
} from "../../../render/kubernetes/object-helpers.ts";
import { shellQuoteIfNeeded } from "../../../base/shell-quote.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import type { Address } from "../../../cluster/snapshot.ts";

/** The settings that a client needs to connect to the cluster, independent of its language. */
export interface ClientConnectionConfig {
  /** The master name that the Sentinels monitor. */
  name: string;
  /** The addresses at which the client reaches the Sentinels. */
  sentinels: Address[];
  /** The client's address for the current master, or null if no master is known. */
  master: Address | null;
  /** The address translations that clients need. Empty if they can use every address that the Sentinels advertise. */
  nat: { advertised: Address; reachable: Address }[];
  /** The credentials for both nodes and Sentinels; null without authentication. */
  auth: ClientCredentials | null;
  /** The TLS files, as absolute local paths unless `secret` or `command` is set. Null for plaintext. */
  tls: {
    ca: string;
    client: { cert: string; key: string } | null;
    /** On Kubernetes, the Secret whose keys are these files. */
    secret?: string;
    /**
     * On Kubernetes and Linux hosts, a shell command that downloads the files to the working directory. The paths are
     * then relative.
     */
    command?: string;
    /** Set if clients must verify this name, because the certificate omits the addresses. */
    serverName?: string;
  } | null;
  /** The recommended client timeouts. */
  timeouts: ClientTimeouts;
}

export interface ClientCredentials {
  /** Null if the cluster uses a single shared password instead of ACL users. */
  username: string | null;
  /** The environment variable that holds the password. */
  variable: string;
  /** Where the password is stored, as text. */
  source: string;
  /** A shell command that prints the password; null if the variable already holds it. */
  command: string | null;
}

/** The recommended client timeouts, in ms. */
export interface ClientTimeouts {
  connectMs: number;
  /**
   * The timeout for a reply.
   *
   * A server that takes longer is treated as frozen or unreachable.
   */
  replyMs: number;
  /** The total timeout for a command, including a failover. */
  failoverMs: number;
}

/** The addresses that a client must use, which depend on where in the network it runs. */
export type ClientAddresses = Pick<ClientConnectionConfig, "sentinels" | "master" | "nat">;

const PASSWORD_VARIABLE = "REDIS_PASSWORD";
/** A client that is short of CPU time needs this long for a TLS handshake or a reply, in ms. */
const CONNECT_TIMEOUT_MS = 3_000;
/** The maximum reply timeout, in ms. It is long enough for a slow command on a busy server. */
const MAX_REPLY_TIMEOUT_MS = 4_000;
/**
 * The time from the Sentinels marking the master down until a client writes to the new one, in ms. It includes the
 * timeouts of a last attempt on a frozen master and a frozen Sentinel.
 */
const PROMOTION_MS = 10_000;

/**
 * Returns the connection settings for clients: the given addresses, plus credentials, TLS files and timeouts
 * from the topology.
 *
 * @param certificateHosts the names and addresses in the certificate that all nodes share, if there is one
 */
export function buildClientConnectionConfig(
  topology: Topology,
  addresses: ClientAddresses,
  certificateHosts: readonly string[] = [],
): ClientConnectionConfig {
  const [tls, serverName] = [getClientTlsFiles(topology), selectServerName(topology, certificateHosts)];
  const { downAfterMs } = topology.sentinel;
  return {
    name: topology.name,
    ...addresses,
    auth: getClientCredentials(topology),
    tls: tls && { ...tls, ...(serverName !== null && { serverName }) },
    timeouts: {
      connectMs: CONNECT_TIMEOUT_MS,
      replyMs: Math.min(MAX_REPLY_TIMEOUT_MS, Math.max(CONNECT_TIMEOUT_MS, downAfterMs)),
      failoverMs: downAfterMs + PROMOTION_MS,
    },
  };
}

/**
 * Returns the client addresses from the topology alone, assuming that the initial master is still the master.
 */
export function getInitialClientAddresses(topology: Topology): ClientAddresses {
  const nodes = [...topology.redis.nodes, ...topology.sentinel.nodes];
  const needsNat = nodes.some(
    ({ host, port, connectAddress }) => host !== connectAddress.host || port !== connectAddress.port,
  );
  return {
    sentinels: topology.sentinel.nodes.map(({ connectAddress }) => connectAddress),
    master: topology.redis.nodes[0].connectAddress,
    nat: needsNat
      ? nodes.map(({ host, port, connectAddress }) => ({
          advertised: { host, port },
          reachable: connectAddress,
        }))
      : [],
  };
}

/**
 * Returns the credentials of the application's user or of an additional one. For a user from `redis.config.user`, Vedette
 * knows only the password's hash.
 * @throws {UsageError} if there is no such user
 */
export function getUserCredentials(topology: Topology, username: string): ClientCredentials {
  const application = getClientCredentials(topology);
  if (application?.username === username) return application;
  const user = topology.security.users.find(({ name }) => name === username);
  if (user !== undefined)
    return buildClientCredentials(topology, username, user.password, {
      name: user.secret ?? "",
      key: "password",
    });
  const additional = listAdditionalUsers(topology.redis.nodes).flatMap(({ args }) => args.slice(0, 1));
  if (additional.includes(username))
    return {
      username,
      variable: PASSWORD_VARIABLE,
      source: "your own records; vedette.yaml has only its hash",
      command: null,
    };
  const known = [application?.username ?? [], additional].flat();
  const define = advise`define it in ${setting("security.users")}`;
  throw new UsageError(`reading --user ${username}: cluster ${topology.name} has no such application user`, {
    next: known.length === 0 ? define : advise`${define}, or use one of: ${known.join(", ")}`,
  });
}

function getClientCredentials(topology: Topology): ClientCredentials | null {
  const { auth, password, application } = topology.security;
  if (auth === "off" || password === null) return null;
  const username = auth === "acl" ? application.name : null;
  const secret =
    auth === "acl"
      ? { name: getApplicationSecretName(topology), key: "password" }
      : { name: getUsersSecretName(topology), key: getUsersSecretKey(topology, "password") };
  return buildClientCredentials(topology, username, password, secret);
}

/** @param secret where the password is stored on Kubernetes */
function buildClientCredentials(
  topology: Topology,
  username: string | null,
  password: SecretSource,
  secret: { name: string; key: string },
): ClientCredentials {
  switch (topology.runtime) {
    case "kubernetes": {
      const command = addKubernetesScope(
        topology,
        `kubectl get secret ${secret.name} -o jsonpath='{.data.${secret.key}}' | base64 -d`,
      );
      return { username, variable: PASSWORD_VARIABLE, source: `the Secret ${secret.name}`, command };
    }
    case "hosts": {
      const source = `${describeSecretSource(password)} on each host`;
      const file = getSecretFilePath(password);
      const command = file === null ? buildPasswordCommand(password) : formatHostFileCommand(topology, file);
      return { username, variable: PASSWORD_VARIABLE, source, command };
    }
    case "local":
    case "docker":
      return {
        username,
        variable: password.from === "environment" ? password.name : PASSWORD_VARIABLE,
        source: getSecretFilePath(password) ?? describeSecretSource(password),
        command: buildPasswordCommand(password),
      };
  }
}

function buildPasswordCommand(password: SecretSource): string | null {
  if (password.from === "environment") return null;
  return password.from === "command" ? password.command : `cat ${shellQuoteIfNeeded(password.path)}`;
}

/**
 * Returns a DNS name from a shared certificate that omits an address at which clients reach a node, as is usual on
 * Kubernetes. Returns null if clients can verify the addresses, or if the certificate has no DNS name.
 */
function selectServerName(topology: Topology, hosts: readonly string[]): string | null {
  const addresses = listAllNodes(topology).flatMap(({ host, connectAddress }) => [host, connectAddress.host]);
  if (findHostsMissingFromCertificate({ hosts }, addresses).length === 0) return null;
  const service = getKubernetesObjectName(topology.name, "master");
  const names = hosts.filter((host) => !isIpAddress(host)).map((host) => host.replace(/^\*/, service));
  return (
    names.find((name) => name.split(".")[0] === service) ??
    names.find((name) => name !== "localhost") ??
    names[0] ??
    null
  );
}

function getClientTlsFiles(topology: Topology): ClientConnectionConfig["tls"] {
  const { tls } = topology.security;
  if (tls === null) return null;
  if (tls.secret !== undefined) {
    const secret = tls.secret.name;
    const command = `kubectl get secret ${secret} -o jsonpath='{.data.ca\\.crt}' | base64 -d >ca.crt`;
    return { ca: "ca.crt", client: null, secret, command: addKubernetesScope(topology, command) };
  }
  const { ca, cert, key } = getTlsFiles(tls, "client");
  const needsCertificate = tls.clients === "required";
  if (!RUNTIME_TRAITS[topology.runtime].deploysOverSsh)
    return { ca, client: needsCertificate ? { cert, key } : null };
  const copies = {
    ca: `${topology.name}-ca.crt`,
    cert: `${topology.name}-client.crt`,
    key: `${topology.name}-client.key`,
  };
  const formatDownload = (file: string, copy: string) => `${formatHostFileCommand(topology, file)} >${copy}`;
  const commands = [
    formatDownload(ca, copies.ca),
    ...(needsCertificate
      ? [formatDownload(cert, copies.cert), `(umask 077 && ${formatDownload(key, copies.key)})`]
      : []),
  ];
  const client = needsCertificate ? { cert: copies.cert, key: copies.key } : null;
  return { ca: copies.ca, client, command: commands.join(" && ") };
}
