import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { createServer, connect, type ListenOptions, type TcpNetConnectOpts } from "node:net";
import { pollUntil } from "../../clock.ts";
import { getErrorCode, tryOrNull } from "../../errors.ts";
import { findClusterByPid, formatClusterSuffix, type OtherCluster } from "./other-clusters.ts";
import { tryReadText } from "../file-reads.ts";
import { listOpenFiles } from "../process-progress.ts";
import { listPortListeners } from "../../redis/peer.ts";

/** Listening processes and their ports. */
export interface Listener {
  id: string;
  bind: readonly string[];
  port: number;
}

/** A port that a node needs and somebody else has. */
export interface PortConflict {
  node: Listener;
  host: string;
  /** The owner as people know it, `redis-server (pid 812)`, or null when it may not be seen. */
  owner: string | null;
  inUse: boolean;
  error: string;
}

/**
 * A server that is killed right after it forked leaves a child that has its sockets until it runs
 * (closeChildUnusedResourceAfterFork); measured: 13 ms on a busy machine. ms.
 */
export const PORT_RELEASE_TIMEOUT_MS = 500;

/** Tries every address that `nodes` would listen on, and gives those that cannot be had. */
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
  // `-::1` is an address that need not exist; `*` and `::*` are Redis' wildcards.
  const optional = bind.startsWith("-");
  const bare = bind.replace(/^-/, "");
  const host = bare === "*" ? "0.0.0.0" : bare === "::*" ? "::" : bare;
  // As Redis does: its IPv6 sockets leave IPv4 alone.
  const error = await probeListen({ host, port: node.port, exclusive: true, ipv6Only: true });
  const inUse = getErrorCode(error) === "EADDRINUSE";
  return error === null || (optional && !inUse) ? null : { node, host, inUse, error: error.message };
}

/** Listens there for a moment; null when that has worked. */
export function probeListen(options: ListenOptions): Promise<Error | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", resolve);
    server.listen(options, () => server.close(() => resolve(null)));
  });
}

/** Connects there for a moment; null when that has worked. */
export function probeConnect(options: TcpNetConnectOpts): Promise<Error | null> {
  const socket = connect(options);
  return new Promise<Error | null>((resolve) => {
    socket.once("connect", () => resolve(null));
    socket.once("timeout", () => resolve(new Error("it does not answer")));
    socket.once("error", resolve);
  }).finally(() => socket.destroy());
}

/** As a sentence for whoever would start the node. */
export function describePortConflict({ node, host, owner, error }: PortConflict): string {
  const needs = `${node.id} needs ${host}:${node.port}`;
  return owner === null ? `${needs}: ${error}` : `${needs}, which ${owner} has`;
}

/** The process that listens on a TCP port of this machine, as `command (pid N)`, and of which cluster if of one. */
export function describePortHolder(port: number): string | null {
  const holder = findPortHolder(port);
  return holder === null ? null : `${holder.process}${formatClusterSuffix(holder.cluster)}`;
}

export interface PortHolder {
  /** `command (pid N)` */
  process: string;
  /** Whether the process itself was found, and not only whose it is. */
  identified: boolean;
  /** The cluster that it works for. */
  cluster: OtherCluster | null;
}

export function findPortHolder(port: number): PortHolder | null {
  return process.platform === "linux" ? findHolderViaProc(port) : findHolderViaLsof(port);
}

function findHolderViaProc(port: number): PortHolder | null {
  const sockets = listPortListeners(port);
  const inodes = new Set(sockets.map(({ inode }) => inode));
  const uid = sockets[0]?.uid;
  if (uid === undefined) return null;
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    if (!listSocketInodes(pid).some((inode) => inodes.has(inode))) continue;
    const userSuffix = uid === 0 || uid === process.getuid?.() ? "" : ` of ${describeOtherUser(uid)}`;
    const cluster = findClusterByPid(Number(pid));
    return { process: `${getCommandName(pid)} (pid ${pid})${userSuffix}`, identified: true, cluster };
  }
  // Of other users' processes the kernel tells no more.
  const user = uid === 0 ? "root" : describeOtherUser(uid);
  return { process: `a process of ${user}`, identified: false, cluster: null };
}

function describeOtherUser(uid: number): string {
  return `another user (uid ${uid})`;
}

function listSocketInodes(pid: string): string[] {
  return listOpenFiles(pid).flatMap((file) => (file.startsWith("socket:[") ? [file.slice(8, -1)] : []));
}

/**
 * The program alone, for its arguments may hold a password, and this goes into messages and support bundles. Servers that name
 * themselves have the address there, too: `redis-server 127.0.0.1:6379`.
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
