import { lstatSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { VedetteError } from "../../base/errors.ts";
import { advise, setting } from "../../base/remedy.ts";
import { tryAcquireLock, isLockAcquired, type FileLock } from "../../state/file-locks.ts";
import { createPrivateDir } from "../../state/state-files.ts";
import { probeListen } from "../control-plane/processes/port-probes.ts";

/** A reserved block of consecutive ports on 127.0.0.1. */
export interface PortBlock {
  first: number;
  release(): void;
}

/**
 * The port range lies above the commonly used service ports and below Linux's ephemeral ports (32768 and up).
 */
const MIN_PORT = 20_000;
const MAX_PORT = 31_999;
/** Ports are locked in slices of this size. */
const PORTS_PER_SLICE = 10;
const MAX_ATTEMPTS = 200;

/**
 * Finds `count` consecutive free ports and reserves them against all other callers of this user, until
 * `release` is called or this process exits.
 *
 * The reservation is needed because a port stays free until the node listens on it seconds later, and test
 * runners start many clusters at once.
 */
export async function reservePorts(count: number, now: number): Promise<PortBlock> {
  assertPrivateDir(getPortLocksDir());
  const slices = Math.ceil(count / PORTS_PER_SLICE);
  const lastSlice = Math.floor((MAX_PORT + 1 - MIN_PORT) / PORTS_PER_SLICE) - slices;
  for (let tries = 0; tries < (lastSlice < 0 ? 0 : MAX_ATTEMPTS); tries++) {
    const first = MIN_PORT + PORTS_PER_SLICE * Math.floor(Math.random() * (lastSlice + 1));
    const block = lockSlices(first, slices, now);
    if (block === null) continue;
    const ports = Array.from({ length: count }, (_, offset) => first + offset);
    if ((await Promise.all(ports.map(isPortFree))).every(Boolean)) return block;
    block.release();
  }
  throw new VedetteError(
    `reserving ${count} consecutive ports: no free block was found in the range ${MIN_PORT}-${MAX_PORT}`,
    {
      next: advise`stop the processes that listen on ports in that range, or set ${setting("redis.port")} and ${setting("sentinel.port")} explicitly`,
    },
  );
}

function lockSlices(first: number, slices: number, now: number): PortBlock | null {
  const locks: FileLock[] = [];
  const release = () => {
    for (const sliceLock of locks) sliceLock.release();
  };
  for (let slice = 0; slice < slices; slice++) {
    const result = tryAcquireLock(
      join(getPortLocksDir(), String(first + slice * PORTS_PER_SLICE)),
      "ports",
      now,
    );
    if (!isLockAcquired(result)) {
      release();
      return null;
    }
    locks.push(result);
  }
  return { first, release };
}

function getPortLocksDir(): string {
  return join(tmpdir(), `vedette-ports-${process.getuid?.() ?? "all"}`);
}

/** The parent directory is world-writable, so check owner and mode to prevent a symlink attack. */
function assertPrivateDir(dir: string): void {
  createPrivateDir(dir);
  const stats = lstatSync(dir);
  if (stats.isDirectory() && stats.uid === process.getuid?.() && (stats.mode & 0o022) === 0) return;
  throw new VedetteError(
    `reserving ports: ${dir} must be a directory that the current user owns and other users cannot write to`,
    {
      next: "check who created it and delete it, or set TMPDIR to a private directory",
    },
  );
}

async function isPortFree(port: number): Promise<boolean> {
  return (await probeListen({ host: "127.0.0.1", port, exclusive: true })) === null;
}
