import { pollUntil } from "../../clock.ts";
import { getErrorCode } from "../../errors.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { listAuxServiceAddresses, type AuxService } from "../../topology/companions.ts";
import { formatClusterLocation } from "./other-clusters.ts";
import {
  PORT_RELEASE_TIMEOUT_MS,
  findPortHolder,
  probeListen,
  probeConnect,
  type PortHolder,
} from "./ports.ts";
import { resolveRealPath } from "./state-dir.ts";
import type { Address } from "../../cluster/snapshot.ts";

/** Finding the owner of a port takes a look at every process of the machine: ms. */
const CACHE_TTL_MS = 10_000;

/**
 * Whether somebody else has the ports of companions that do not run. On this machine they are the same in every runtime.
 *
 * Asked by connecting, and not by listening for a moment as before the start of a node: looks are many, and one of them
 * would take the port from a companion that is just being started.
 */
export class AuxServicePortChecker {
  private cachedConflicts: ReadonlyMap<NodeId, string> = new Map();
  private cacheKey = "";
  private checkedAt = -Infinity;

  /** @param root the state directory: what has just been started from here is not somebody else */
  constructor(
    private readonly topology: Topology,
    private readonly root: string,
  ) {}

  /** Why each of these cannot listen, without those that can. */
  async findConflicts(stopped: readonly AuxService[], now: number): Promise<ReadonlyMap<NodeId, string>> {
    const cacheKey = stopped.map(({ id }) => id).join();
    if (cacheKey === this.cacheKey && now - this.checkedAt < CACHE_TTL_MS) return this.cachedConflicts;
    const reasons = await Promise.all(stopped.map((each) => this.findFirstConflict(each)));
    this.cachedConflicts = new Map(
      stopped.flatMap(({ id }, i) => (reasons[i] == null ? [] : [[id, reasons[i]]])),
    );
    [this.cacheKey, this.checkedAt] = [cacheKey, now];
    return this.cachedConflicts;
  }

  private async findFirstConflict(auxService: AuxService): Promise<string | null> {
    const all = await Promise.all(
      listAuxServiceAddresses(this.topology, auxService).map((each) => this.describeConflict(each)),
    );
    return all.find((each) => each !== null) ?? null;
  }

  /** The same for all ports that one other cluster has, so that people read it once. */
  private async describeConflict(address: Address): Promise<string | null> {
    if (!(await isLocalAddress(address.host))) return `this machine has no address ${address.host}`;
    if (!(await isAcceptingConnections(address))) return null;
    const holder = await resolvePortHolder(address);
    if (holder === null) return null;
    if (holder.cluster === null) return `port ${address.port} is taken by ${holder.process}`;
    if (holder.cluster.root === resolveRealPath(this.root)) return null;
    return `cluster ${formatClusterLocation(holder.cluster)} has the same ports`;
  }
}

/**
 * The holder of a port that answers; null once it does not. A companion that was killed is gone a moment before its sockets are,
 * which belong to no process then.
 */
async function resolvePortHolder(address: Address): Promise<Pick<PortHolder, "process" | "cluster"> | null> {
  const probe = async () => {
    const holder = findPortHolder(address.port);
    if (holder?.identified) return { holder };
    return (await isAcceptingConnections(address)) ? null : { holder: null };
  };
  const result = await pollUntil(probe, { timeoutMs: PORT_RELEASE_TIMEOUT_MS });
  return result === null ? (findPortHolder(address.port) ?? UNKNOWN_HOLDER) : result.holder;
}

const UNKNOWN_HOLDER = { process: "somebody", cluster: null };

/** Whether one could listen there, on some port. */
async function isLocalAddress(host: string): Promise<boolean> {
  return getErrorCode(await probeListen({ host, port: 0 })) !== "EADDRNOTAVAIL";
}

async function isAcceptingConnections(address: Address): Promise<boolean> {
  return (await probeConnect(address)) === null;
}
