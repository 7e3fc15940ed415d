import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { createServer, connect, type ListenOptions, type TcpNetConnectOpts } from "node:net";
import { until } from "../../clock.ts";
import { errorCode, orNull } from "../../errors.ts";
import { clusterOf, ofCluster, type OtherCluster } from "./other-clusters.ts";
import { textOrNull } from "../file-reads.ts";
import { openFiles } from "../process-progress.ts";
import { listenersAt } from "../../redis/peer.ts";

/** Listening processes and their ports. */
export interface Listener {
  id: string;
  bind: readonly string[];
  port: number;
}

/** A port that a node needs and somebody else has. */
export interface TakenPort {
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
export const LEAVING_MS = 500;

/** Tries every address that `nodes` would listen on, and gives those that cannot be had. */
export async function takenPorts(nodes: readonly Listener[]): Promise<TakenPort[]> {
  let taken: Omit<TakenPort, "owner">[] = [];
  const areFree = async () => {
    const tries = nodes.flatMap((node) => node.bind.map((host) => tryListen(node, host)));
    taken = (await Promise.all(tries)).filter((each) => each !== null);
    return taken.every(({ inUse }) => !inUse);
  };
  await until(areFree, { deadlineMs: LEAVING_MS });
  return taken.map((each) => ({ ...each, owner: each.inUse ? portOwner(each.node.port) : null }));
}

async function tryListen(node: Listener, bind: string): Promise<Omit<TakenPort, "owner"> | null> {
  // `-::1` is an address that need not exist; `*` and `::*` are Redis' wildcards.
  const optional = bind.startsWith("-");
  const bare = bind.replace(/^-/, "");
  const host = bare === "*" ? "0.0.0.0" : bare === "::*" ? "::" : bare;
  // As Redis does: its IPv6 sockets leave IPv4 alone.
  const error = await listenError({ host, port: node.port, exclusive: true, ipv6Only: true });
  const inUse = errorCode(error) === "EADDRINUSE";
  return error === null || (optional && !inUse) ? null : { node, host, inUse, error: error.message };
}

/** Listens there for a moment; null when that has worked. */
export function listenError(where: ListenOptions): Promise<Error | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", resolve);
    server.listen(where, () => server.close(() => resolve(null)));
  });
}

/** Connects there for a moment; null when that has worked. */
export function connectError(where: TcpNetConnectOpts): Promise<Error | null> {
  const socket = connect(where);
  return new Promise<Error | null>((resolve) => {
    socket.once("connect", () => resolve(null));
    socket.once("timeout", () => resolve(new Error("it does not answer")));
    socket.once("error", resolve);
  }).finally(() => socket.destroy());
}

/** As a sentence for whoever would start the node. */
export function portSentence({ node, host, owner, error }: TakenPort): string {
  const needs = `${node.id} needs ${host}:${node.port}`;
  return owner === null ? `${needs}: ${error}` : `${needs}, which ${owner} has`;
}

/** The process that listens on a TCP port of this machine, as `command (pid N)`, and of which cluster if of one. */
export function portOwner(port: number): string | null {
  const holder = portHolder(port);
  return holder === null ? null : `${holder.process}${ofCluster(holder.cluster)}`;
}

export interface Holder {
  /** `command (pid N)` */
  process: string;
  /** Whether the process itself was found, and not only whose it is. */
  found: boolean;
  /** The cluster that it works for. */
  cluster: OtherCluster | null;
}

export function portHolder(port: number): Holder | null {
  return process.platform === "linux" ? holderByProc(port) : holderByLsof(port);
}

function holderByProc(port: number): Holder | null {
  const sockets = listenersAt(port);
  const inodes = new Set(sockets.map(({ inode }) => inode));
  const uid = sockets[0]?.uid;
  if (uid === undefined) return null;
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    if (!openSockets(pid).some((inode) => inodes.has(inode))) continue;
    const other = uid === 0 || uid === process.getuid?.() ? "" : ` of ${anotherUser(uid)}`;
    const cluster = clusterOf(Number(pid));
    return { process: `${commandOf(pid)} (pid ${pid})${other}`, found: true, cluster };
  }
  // Of other users' processes the kernel tells no more.
  const user = uid === 0 ? "root" : anotherUser(uid);
  return { process: `a process of ${user}`, found: false, cluster: null };
}

function anotherUser(uid: number): string {
  return `another user (uid ${uid})`;
}

function openSockets(pid: string): string[] {
  return openFiles(pid).flatMap((file) => (file.startsWith("socket:[") ? [file.slice(8, -1)] : []));
}

/**
 * The program alone, for its arguments may hold a password, and this goes into messages and support bundles. Servers that name
 * themselves have the address there, too: `redis-server 127.0.0.1:6379`.
 */
function commandOf(pid: string): string {
  const [first = ""] = textOrNull(`/proc/${pid}/cmdline`)?.split("\0") ?? [];
  const [program, place] = first.trim().split(/\s+/);
  if (!program) return textOrNull(`/proc/${pid}/comm`)?.trim() || "a process";
  return place !== undefined && /^\S*:\d+$/.test(place) ? `${program} ${place}` : program;
}

function holderByLsof(port: number): Holder | null {
  const args = ["-nP", `-iTCP:${port}`, "-sTCP:LISTEN", "-Fpc"];
  const out = orNull(() => execFileSync("lsof", args, { encoding: "utf8" })) ?? "";
  const pid = /^p(\d+)$/m.exec(out)?.[1];
  if (pid === undefined) return null;
  return { process: `${/^c(.+)$/m.exec(out)?.[1] ?? "a process"} (pid ${pid})`, found: true, cluster: null };
}
