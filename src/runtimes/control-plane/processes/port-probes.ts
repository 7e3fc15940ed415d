import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { createServer, type ListenOptions } from "node:net";
import { pollUntil } from "../../../base/clock.ts";
import { getErrorCode, tryOrNull } from "../../../base/errors.ts";
import { findClusterByPid, formatOwningClusterSuffix, type OtherCluster } from "../other-clusters.ts";
import { tryReadText } from "../../../base/file-reads.ts";
import { listOpenFiles } from "../../shared/os/process-progress.ts";
import { listPortListeners } from "../../../redis/socket-owner.ts";
import type { PortOwner } from "../../../cluster/advice/node-causes.ts";
import { LOCAL_SERVER_UID } from "../../../config/server-user.ts";

/** A node or service, with the addresses and port that it listens on. */
export interface Listener {
  id: string;
  bind: readonly string[];
  port: number;
}

/** An address and port on which a node cannot listen. */
export interface PortConflict {
  node: Listener;
  host: string;
  /** The process that holds the port, such as `redis-server (pid 812)`; null if it is not visible. */
  owner: string | null;
  inUse: boolean;
  error: string;
}

/**
 * How long to wait for a port to be released, in ms.
 *
 * If a server is killed right after a fork, the child holds its sockets until it is scheduled
 * (`closeChildUnusedResourceAfterFork`). Measured: 13 ms on a busy host.
 */
export const PORT_RELEASE_TIMEOUT_MS = 500;

/** Tries to listen on every address of `nodes` and returns those that are unavailable. */
export async function findPortConflicts(nodes: readonly Listener[]): Promise<PortConflict[]> {
  let conflicts: Omit<PortConflict, "owner">[] = [];
  const areFree = async () => {
    const attempts = nodes.flatMap((node) => node.bind.map((host) => tryListen(node, host)));
    conflicts = (await Promise.all(attempts)).filter((each) => each !== null);
    return conflicts.every(({ inUse }) => !inUse);
  };
  await pollUntil(areFree, { timeoutMs: PORT_RELEASE_TIMEOUT_MS });
  return conflicts.map((each) => ({
    ...each,
    owner: each.inUse ? describePortHolder(each.node.port) : null,
  }));
}

async function tryListen(node: Listener, bind: string): Promise<Omit<PortConflict, "owner"> | null> {
  // A leading `-` (as in `-::1`) marks an optional address; `*` and `::*` are the Redis wildcards.
  const optional = bind.startsWith("-");
  const bare = bind.replace(/^-/, "");
  const host = bare === "*" ? "0.0.0.0" : bare === "::*" ? "::" : bare;
  // Like Redis, bind IPv6 sockets to IPv6 only.
  const error = await probeListen({ host, port: node.port, exclusive: true, ipv6Only: true });
  const inUse = getErrorCode(error) === "EADDRINUSE";
  return error === null || (optional && !inUse) ? null : { node, host, inUse, error: error.message };
}

/** Listens on an address and closes it again. Returns the error, or null on success. */
export function probeListen(options: ListenOptions): Promise<Error | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", resolve);
    server.listen(options, () => server.close(() => resolve(null)));
  });
}

/** Describes a port conflict for an error message. */
export function describePortConflict({ node, host, owner, error }: PortConflict): string {
  const needs = `${node.id} needs ${host}:${node.port}`;
  return owner === null ? `${needs}: ${error}` : `${needs}, which is already in use by ${owner}`;
}

/**
 * Describes the process that listens on a local TCP port as `command (pid N)`, followed by its cluster if it
 * has one. Returns null if none is found.
 */
export function describePortHolder(port: number): string | null {
  const holder = findPortHolder(port);
  return holder === null ? null : describeHolder(holder);
}

/** Identifies the foreign process on a node's port. */
export function findPortOwner(port: number): PortOwner {
  const holder = findPortHolder(port);
  if (holder === null) return { description: "another process" };
  const { kind } = holder;
  return { description: describeHolder(holder), ...(kind !== undefined && { kind }) };
}

function describeHolder({ process, cluster }: PortHolder): string {
  return `${process}${formatOwningClusterSuffix(cluster)}`;
}

export interface PortHolder {
  kind?: PortOwner["kind"];
  /** A description of the process, such as `command (pid N)`. */
  process: string;
  /** True if the process was identified, false if only its user is known. */
  identified: boolean;
  /** The Vedette cluster that the process belongs to, if any. */
  cluster: OtherCluster | null;
}

/** Returns the process that listens on a local TCP port, or null if none is found. */
export function findPortHolder(port: number): PortHolder | null {
  return process.platform === "linux" ? findHolderViaProc(port) : findHolderViaLsof(port);
}

function findHolderViaProc(port: number): PortHolder | null {
  const sockets = listPortListeners(port);
  const inodes = new Set(sockets.map(({ inode }) => inode));
  const uid = sockets[0]?.uid;
  if (uid === undefined) return null;
  const isOtherUser = ![0, LOCAL_SERVER_UID, process.getuid?.()].includes(uid);
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    if (!listSocketInodes(pid).some((inode) => inodes.has(inode))) continue;
    const userSuffix = isOtherUser ? ` of ${describeOtherUser(uid)}` : "";
    const cluster = findClusterByPid(Number(pid));
    const command = getCommandName(pid);
    const kind = isOtherUser ? "other-user" : getCommandKind(command);
    return { process: `${command} (pid ${pid})${userSuffix}`, kind, identified: true, cluster };
  }
  // For another user's process, the kernel reveals only the UID.
  const user = uid === 0 ? "root" : describeOtherUser(uid);
  return {
    process: `a process of ${user}`,
    kind: uid === 0 ? undefined : "other-user",
    identified: false,
    cluster: null,
  };
}

function getCommandKind(command: string): PortOwner["kind"] {
  return command.includes("docker-proxy") ? "docker-proxy" : undefined;
}

function describeOtherUser(uid: number): string {
  return `another user (uid ${uid})`;
}

function listSocketInodes(pid: string): string[] {
  return listOpenFiles(pid).flatMap((file) => (file.startsWith("socket:[") ? [file.slice(8, -1)] : []));
}

/**
 * Returns a process's command without its arguments, which may contain a password and would end up in
 * messages and support bundles.
 *
 * Keeps the address in a server's process title, as in `redis-server 127.0.0.1:6379`.
 */
function getCommandName(pid: string): string {
  const [first = ""] = tryReadText(`/proc/${pid}/cmdline`)?.split("\0") ?? [];
  const [binary, address] = first.trim().split(/\s+/);
  if (!binary) return tryReadText(`/proc/${pid}/comm`)?.trim() || "a process";
  return address !== undefined && /^\S*:\d+$/.test(address) ? `${binary} ${address}` : binary;
}

function findHolderViaLsof(port: number): PortHolder | null {
  const args = ["-nP", `-iTCP:${port}`, "-sTCP:LISTEN", "-Fpc"];
  const out = tryOrNull(() => execFileSync("lsof", args, { encoding: "utf8" })) ?? "";
  const pid = /^p(\d+)$/m.exec(out)?.[1];
  if (pid === undefined) return null;
  return {
    process: `${/^c(.+)$/m.exec(out)?.[1] ?? "a process"} (pid ${pid})`,
    identified: true,
    cluster: null,
  };
}
