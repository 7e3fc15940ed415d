import type { Topology } from "../../topology/model.ts";
import {
  describeSecretSource,
  getSecretFilePath,
  getTlsFiles,
  type SecretSource,
} from "../../topology/security.ts";
import { getUsersSecretName } from "../kubernetes/objects.ts";
import { shellQuoteIfNeeded } from "../shell-word.ts";

/** A place that clients connect to. */
export interface Address {
  host: string;
  port: number;
}

/** All that a client must be told, whatever its language. */
export interface ClientConnectionConfig {
  /** The master's name for Sentinel. */
  name: string;
  /** Where the client reaches the Sentinels. */
  sentinels: Address[];
  /** Where it reaches the present master; null while nobody can name one. */
  master: Address | null;
  /** Each address that Sentinels tell of nodes and each other, with the one to use in its place; empty where that is the same. */
  nat: { told: Address; use: Address }[];
  /** The same at nodes and Sentinels; null where nobody asks. */
  auth: ClientCredentials | null;
  /** Absolute paths on this machine, or with `secret` the name in that Secret of Kubernetes; null for plain text. */
  tls: { ca: string; client: { cert: string; key: string } | null; secret?: string } | null;
  timeouts: ClientTimeouts;
}

export interface ClientCredentials {
  /** Null where there is one password for all. */
  username: string | null;
  /** The environment variable that holds the password. */
  variable: string;
  /** Where it is to be had, for people. */
  from: string;
  /** The command that prints it in a shell; null where the variable has it already. */
  command: string | null;
}

/** How long a client waits before it does something about it: ms. */
export interface ClientTimeouts {
  /** For a connection. */
  connect: number;
  /** For an answer; what is silent for longer is frozen or unreachable. */
  answer: number;
  /** For a command in all, a failover included. */
  failover: number;
}

/** Where somebody stands decides which addresses to give him. */
export type ClientAddresses = Pick<ClientConnectionConfig, "sentinels" | "master" | "nat">;

const PASSWORD_VARIABLE = "REDIS_PASSWORD";
const CONNECT_TIMEOUT_MS = 1_000;
/** A slow command takes so long on a busy server, and would not be cut off by a client that waits a tenth of it. */
const MAX_REPLY_TIMEOUT_MS = 2_000;
/** From the verdict of the Sentinels to a new master that takes writes, with a margin. */
const PROMOTION_MS = 5_000;

export function buildClientConnectionConfig(
  topology: Topology,
  addresses: ClientAddresses,
): ClientConnectionConfig {
  const { downAfterMs } = topology.sentinel;
  return {
    name: topology.name,
    ...addresses,
    auth: getClientCredentials(topology),
    tls: getClientTlsFiles(topology),
    timeouts: {
      connect: CONNECT_TIMEOUT_MS,
      answer: Math.min(MAX_REPLY_TIMEOUT_MS, Math.max(CONNECT_TIMEOUT_MS, downAfterMs)),
      failover: downAfterMs + PROMOTION_MS,
    },
  };
}

/** The standpoint that the topology alone gives, for a cluster that has just begun. */
export function getInitialClientAddresses(topology: Topology): ClientAddresses {
  const nodes = [...topology.redis.nodes, ...topology.sentinel.nodes];
  const needsNat = nodes.some(({ host, port, reach }) => host !== reach.host || port !== reach.port);
  return {
    sentinels: topology.sentinel.nodes.map(({ reach }) => reach),
    master: topology.redis.nodes[0].reach,
    nat: needsNat ? nodes.map(({ host, port, reach }) => ({ told: { host, port }, use: reach })) : [],
  };
}

function getClientCredentials(topology: Topology): ClientCredentials | null {
  const { security, runtime } = topology;
  const { auth, password, application } = security;
  if (auth === "off" || password === null) return null;
  const username = auth === "acl" ? application.name : null;
  if (runtime === "kubernetes") {
    const secret = getUsersSecretName(topology);
    const command = `kubectl get secret ${secret} -o jsonpath='{.data.${username ?? "password"}}' | base64 -d`;
    return { username, variable: PASSWORD_VARIABLE, from: `the Secret ${secret}`, command };
  }
  return {
    username,
    variable: password.from === "environment" ? password.name : PASSWORD_VARIABLE,
    from: getSecretFilePath(password) ?? describeSecretSource(password),
    command: buildPasswordCommand(password),
  };
}

function buildPasswordCommand(password: SecretSource): string | null {
  if (password.from === "environment") return null;
  return password.from === "command" ? password.command : `cat ${shellQuoteIfNeeded(password.path)}`;
}

function getClientTlsFiles({ security: { tls } }: Topology): ClientConnectionConfig["tls"] {
  if (tls === null) return null;
  if (tls.secret !== undefined) return { ca: "ca.crt", client: null, secret: tls.secret.name };
  const { ca, cert, key } = getTlsFiles(tls, "client");
  return { ca, client: tls.clients === "required" ? { cert, key } : null };
}
