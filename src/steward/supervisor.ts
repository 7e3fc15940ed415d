import { acting } from "../cluster/view.ts";
import { replaceable } from "../cluster/replaceable.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import type { NodeId } from "../topology/model.ts";
import { decideRestart } from "./restart-policy.ts";

/** Where the processes are: nodes, or companions. */
export interface Startable {
  inspect(): Promise<NodeProcess[]>;
  start(node: NodeId): Promise<unknown>;
}

/** Events for the steward to write down. */
export interface SupervisorEvents {
  down(node: NodeId, cause: string): void;
  up(node: NodeId, pid: number): void;
  /** It ends again and again. */
  failing(node: NodeId, why: string, since: FailingSince): void;
  /** It did, and has run for long enough since. */
  holds(node: NodeId): void;
  failed(node: NodeId, why: string): void;
}

export interface FailingSince {
  /** Wall clock ms; null while it runs. */
  nextTryAt: number | null;
  /** Nobody was told yet. */
  first: boolean;
}

/** The known facts of how a process ended; null where nobody knows. */
export interface Endings {
  /** Its exit code or signal. */
  endingOf(node: NodeId, pid: number | null): string | null;
  /** Why, in its own words. */
  wordsOf(node: NodeId): Promise<string | null>;
}

interface Watched {
  pid: number | null;
  endedAt: number | null;
  restarts: number[];
  /** Since when it is up without an end: monotonic ms. */
  upSince: number | null;
  failing: KeepsEnding | null;
}

interface KeepsEnding {
  why: string;
  /** How often it was started since. */
  tries: number;
  /** Of which end that was written down, and whether the note was seen: what is looked at may be older than it. */
  toldOf: number | null;
  noted: boolean;
}

/** ms. */
const KILL_DEADLINE_MS = 10_000;

/** Watches processes and brings back those that are meant to be up, one at a time, under the lease. */
export class Supervisor {
  private readonly watched = new Map<NodeId, Watched>();

  constructor(
    private readonly ctx: Context,
    private readonly events: SupervisorEvents,
    private readonly endings: Endings,
    private readonly place: Startable = ctx.runtime,
  ) {}

  /** One pass over all processes. `act` false observes only: after a clock jump, or when held. */
  async pass(processes: readonly NodeProcess[], snapshot: Snapshot | null, act: boolean): Promise<void> {
    for (const process of processes) {
      await this.tellEnd(process);
      const watched = this.note(process);
      this.noteHold(process, watched, snapshot);
      // The end of a process while we were held counts from when we may act: the Sentinels, held as well, decide first.
      if (!act && process.pid === null) watched.endedAt = this.ctx.clock.monotonic();
      const isOurs = this.ctx.runtime.restartsByItself !== "always"; // Kubernetes brings it back, at its own pace
      if (process.state === "stopped" && process.wanted && act && isOurs) {
        await this.consider(process.node, watched, snapshot);
      }
    }
  }

  /** How it ended, and what it said last. */
  private async tellEnd({ node, pid, wanted }: NodeProcess): Promise<void> {
    const before = this.watched.get(node)?.pid ?? null;
    // Docker starts a container again before anybody has looked.
    if (before === null || pid === before || (pid !== null && !this.ctx.runtime.restartsByItself)) return;
    if (!wanted && pid === null) return this.events.down(node, "stopped on request");
    const words = await this.endings.wordsOf(node);
    const how = this.endings.endingOf(node, before) ?? "its process is gone";
    this.events.down(node, words === null ? how : `${how}: ${words}`);
  }

  private note(process: NodeProcess): Watched {
    const known = this.watched.get(process.node);
    const watched = known ?? {
      pid: null,
      endedAt: null,
      restarts: [],
      upSince: null,
      failing: failingOf(process),
    };
    this.watched.set(process.node, watched);
    const now = this.ctx.clock.monotonic();
    // A start takes the note away: that is a new beginning, even if it has ended again.
    if (process.failing && watched.failing !== null) watched.failing.noted = true;
    else if (watched.failing?.noted === true) Object.assign(watched, { failing: null, restarts: [] });
    if (process.pid !== null && process.pid !== watched.pid) {
      if (known !== undefined) this.events.up(process.node, process.pid);
      watched.endedAt = null;
      watched.upSince = null;
    }
    if (process.pid === null) watched.endedAt ??= now;
    watched.pid = process.pid;
    return watched;
  }

  /** A node that kept ending is well once it has answered for the whole window; a server that only reads its data does not. */
  private noteHold(process: NodeProcess, watched: Watched, snapshot: Snapshot | null): void {
    const now = this.ctx.clock.monotonic();
    watched.upSince = isUp(process, snapshot) ? (watched.upSince ?? now) : null;
    if (watched.failing === null || watched.upSince === null) return;
    if (now - watched.upSince < this.ctx.topology.supervise.windowMs) return;
    Object.assign(watched, { failing: null, restarts: [] });
    this.events.holds(process.node);
  }

  private async consider(node: NodeId, watched: Watched, snapshot: Snapshot | null): Promise<void> {
    if (acting(await this.ctx.runtime.store.operation()) !== null) return; // it knows what it does
    const { supervise, sentinel } = this.ctx.topology;
    const { clock } = this.ctx;
    const { at, failing } = decideRestart({
      now: clock.monotonic(),
      endedAt: watched.endedAt ?? 0,
      words: await this.endings.wordsOf(node),
      restarts: watched.restarts,
      tries: watched.failing?.tries ?? null,
      limit: { restarts: supervise.restarts, windowMs: supervise.windowMs },
      named: snapshot?.master?.node === node,
      replaceable: snapshot !== null && replaceable(this.ctx.topology, snapshot, node),
      decisionMs: sentinel.downAfterMs + 2 * sentinel.failoverTimeoutMs,
    });
    if (clock.monotonic() >= at) return this.underLease(node, () => this.restart(node, watched));
    if (failing !== null && watched.failing?.toldOf !== watched.endedAt)
      await this.underLease(node, () => this.tell(node, watched, failing, at));
  }

  /** Does `work` if the node is still down and meant to be up: somebody may have started it since we looked. */
  private async underLease(node: NodeId, work: () => Promise<void>): Promise<void> {
    const lease = await this.ctx.runtime.lease(`restart of ${node}`, "repair").catch(() => null);
    if (lease === null) return; // an operation has just begun; we look again at the next pass
    try {
      const process = (await this.place.inspect()).find((each) => each.node === node);
      if (process?.wanted && process.state === "stopped") await work();
    } finally {
      await lease.release();
    }
  }

  private async tell(node: NodeId, watched: Watched, why: string, at: number): Promise<void> {
    const { clock, runtime } = this.ctx;
    const first = watched.failing === null;
    const { tries, noted } = watched.failing ?? { tries: 0, noted: false };
    watched.failing = { why, tries, noted, toldOf: watched.endedAt };
    this.events.failing(node, why, { nextTryAt: clock.now() + at - clock.monotonic(), first });
    // Each vain attempt reads all data, and answers -LOADING meanwhile, which Sentinel takes for alive.
    if (runtime.restartsByItself) await runtime.stop(node, "kill", KILL_DEADLINE_MS);
  }

  private async restart(node: NodeId, watched: Watched): Promise<void> {
    const { failing } = watched;
    try {
      watched.restarts.push(this.ctx.clock.monotonic());
      if (failing !== null) failing.tries += 1;
      await this.place.start(node);
    } catch (error) {
      this.events.failed(node, explain(error));
    } finally {
      watched.endedAt = null;
      // A start would have that forgotten, and this is no new beginning.
      if (failing !== null) this.events.failing(node, failing.why, { nextTryAt: null, first: false });
    }
  }
}

/** The previous steward's notes. */
function failingOf({ failing }: NodeProcess): Watched["failing"] {
  return failing ? { why: failing.why, tries: 0, toldOf: null, noted: true } : null;
}

function isUp({ node, state }: NodeProcess, snapshot: Snapshot | null): boolean {
  if (state !== "running") return false;
  const seen = snapshot?.nodes.find((each) => each.node === node);
  return seen === undefined || seen.state === "up";
}
