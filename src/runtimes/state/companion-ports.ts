import { until } from "../../clock.ts";
import { errorCode } from "../../errors.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { listensAt, type Companion } from "../../topology/companions.ts";
import { nameAndPlace } from "./other-clusters.ts";
import { LEAVING_MS, portHolder, listenError, connectError, type Holder } from "./ports.ts";
import { realPath } from "./state-dir.ts";
import type { Address } from "../../cluster/snapshot.ts";

/** Finding the owner of a port takes a look at every process of the machine: ms. */
const LOOK_EVERY_MS = 10_000;

/**
 * Whether somebody else has the ports of companions that do not run. On this machine they are the same in every runtime.
 *
 * Asked by connecting, and not by listening for a moment as before the start of a node: looks are many, and one of them
 * would take the port from a companion that is just being started.
 */
export class CompanionPorts {
  private known: ReadonlyMap<NodeId, string> = new Map();
  private asked = "";
  private lookedAt = -Infinity;

  /** @param root the state directory: what has just been started from here is not somebody else */
  constructor(
    private readonly topology: Topology,
    private readonly root: string,
  ) {}

  /** Why each of these cannot listen, without those that can. */
  async blocked(stopped: readonly Companion[], now: number): Promise<ReadonlyMap<NodeId, string>> {
    const asked = stopped.map(({ id }) => id).join();
    if (asked === this.asked && now - this.lookedAt < LOOK_EVERY_MS) return this.known;
    const reasons = await Promise.all(stopped.map((each) => this.firstReason(each)));
    this.known = new Map(stopped.flatMap(({ id }, i) => (reasons[i] == null ? [] : [[id, reasons[i]]])));
    [this.asked, this.lookedAt] = [asked, now];
    return this.known;
  }

  private async firstReason(companion: Companion): Promise<string | null> {
    const all = await Promise.all(listensAt(this.topology, companion).map((each) => this.reason(each)));
    return all.find((each) => each !== null) ?? null;
  }

  /** The same for all ports that one other cluster has, so that people read it once. */
  private async reason(address: Address): Promise<string | null> {
    if (!(await isHere(address.host))) return `this machine has no address ${address.host}`;
    if (!(await answers(address))) return null;
    const holder = await holderOf(address);
    if (holder === null) return null;
    if (holder.cluster === null) return `port ${address.port} is taken by ${holder.process}`;
    if (holder.cluster.root === realPath(this.root)) return null;
    return `cluster ${nameAndPlace(holder.cluster)} has the same ports`;
  }
}

/**
 * The holder of a port that answers; null once it does not. A companion that was killed is gone a moment before its sockets are,
 * which belong to no process then.
 */
async function holderOf(address: Address): Promise<Pick<Holder, "process" | "cluster"> | null> {
  const look = async () => {
    const holder = portHolder(address.port);
    if (holder?.found) return { holder };
    return (await answers(address)) ? null : { holder: null };
  };
  const seen = await until(look, { deadlineMs: LEAVING_MS });
  return seen === null ? (portHolder(address.port) ?? SOMEBODY) : seen.holder;
}

const SOMEBODY = { process: "somebody", cluster: null };

/** Whether one could listen there, on some port. */
async function isHere(host: string): Promise<boolean> {
  return errorCode(await listenError({ host, port: 0 })) !== "EADDRNOTAVAIL";
}

async function answers(address: Address): Promise<boolean> {
  return (await connectError(address)) === null;
}
