import { pollUntil } from "../../../base/clock.ts";
import { getErrorCode } from "../../../base/errors.ts";
import type { NodeId, Topology } from "../../../config/topology.ts";
import { listAuxServiceAddresses, type AuxService } from "../../../config/aux-services.ts";
import { formatClusterLocation } from "../other-clusters.ts";
import {
  PORT_RELEASE_TIMEOUT_MS,
  findPortHolder,
  probeListen,
  type PortHolder,
} from "../processes/port-probes.ts";
import { resolveRealPath } from "../../../state/state-marker.ts";
import type { Address } from "../../../cluster/snapshot.ts";
import { findServerUserId } from "../processes/server-uid.ts";
import { probeConnect } from "../../../redis/connect-probe.ts";
import { listPortListeners } from "../../../redis/socket-owner.ts";

/** How long results are cached, in ms. Finding the owner of a port scans every process on the host. */
const CACHE_TTL_MS = 10_000;

/**
 * Detects other processes that use the ports of stopped auxiliary services. The host ports are the same in
 * every runtime.
 *
 * Probes by connecting, unlike the check before a node starts, which briefly listens. Observations are
 * frequent, and listening could take the port from a service that is starting.
 */
export class AuxServicePortChecker {
  private cachedConflicts: ReadonlyMap<NodeId, string> = new Map();
  private cacheKey = "";
  private checkedAt = -Infinity;

  /** @param root the state directory; a process just started from it is not a conflict */
  constructor(
    private readonly topology: Topology,
    private readonly root: string,
  ) {}

  /** Returns the reason why each stopped service cannot listen, omitting services without a conflict. */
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

  /**
   * Describes the conflict on an address, or returns null. The text is identical for all ports of another
   * cluster, so that it is shown only once.
   */
  private async describeConflict(address: Address): Promise<string | null> {
    if (!(await isLocalAddress(address.host))) return `${address.host} is not an address of this host`;
    if (!(await isAcceptingConnections(address))) return null;
    // Vedette cannot inspect the server user's processes. `up` has checked that no other cluster claims the port.
    const serverUid = findServerUserId(this.topology);
    if (serverUid !== null && listPortListeners(address.port).some(({ uid }) => uid === serverUid))
      return null;
    const holder = await resolvePortHolder(address);
    if (holder === null) return null;
    if (holder.cluster === null) return `port ${address.port} is already in use by ${holder.process}`;
    if (holder.cluster.root === resolveRealPath(this.root)) return null;
    return `cluster ${formatClusterLocation(holder.cluster)} uses the same ports`;
  }
}

/**
 * Returns the process that owns a port that accepts connections, or null once the port closes. The sockets of
 * a killed service briefly outlive it and then belong to no process.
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

const UNKNOWN_HOLDER = { process: "an unknown process", cluster: null };

/** Returns true if this host can listen on the address. */
async function isLocalAddress(host: string): Promise<boolean> {
  return getErrorCode(await probeListen({ host, port: 0 })) !== "EADDRNOTAVAIL";
}

async function isAcceptingConnections(address: Address): Promise<boolean> {
  return (await probeConnect(address)) === null;
}
