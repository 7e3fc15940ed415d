import { rmSync } from "node:fs";
import { join } from "node:path";
import { until, type Clock } from "../../clock.ts";
import { appendHistory, readHistory, type HistoryEvent } from "../history.ts";
import type { OperationKind, OperationSeen } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type { ClusterStore, Exclusive, Lease, LeaseWait, Note, SideWork } from "../cluster-store.ts";
import { claim, currentClaim, isClaim } from "./claims.ts";
import { readJson, readText, replaceJson } from "./files.ts";
import { takeExclusive, takeLease } from "./leases.ts";
import { behalfIn, onBehalf } from "./on-behalf.ts";
import type { StatePaths } from "./paths.ts";

/** A change takes milliseconds, and its right ends with the process that has it: ms. */
const CHANGED_WITHIN_MS = 5_000;

/** What is shared, in files below the state directory: for all who work on the cluster from this machine. */
export class FileStore implements ClusterStore {
  constructor(
    protected readonly topology: Topology,
    protected readonly paths: StatePaths,
    protected readonly clock: Clock,
  ) {}

  async lease(name: string, kind: OperationKind, wait?: LeaseWait): Promise<Lease> {
    return takeLease(this.topology, this.paths, { name, kind }, this.clock, wait);
  }

  async operation(): Promise<OperationSeen | null> {
    const first = currentClaim(this.paths.claims("operation"));
    // A repair beside an operation that waits is what acts.
    const held = first?.waits ? (currentClaim(this.paths.claims("repair")) ?? first) : first;
    if (held === null) return null;
    const { name, kind = "change", pid, since, token, waits = false } = held;
    return { name, kind, pid, since, token, waits };
  }

  async exclusive(work: SideWork): Promise<Exclusive> {
    return takeExclusive(this.topology, this.paths, work, this.clock.now());
  }

  async read<T>(note: Note<T>): Promise<T | null> {
    return readNote(this.paths.root, note);
  }

  async write<T>({ name }: Note<T>, value: T | null, { synced } = { synced: true }): Promise<void> {
    const file = fileOf(this.paths.root, name);
    if (value === null) rmSync(file, { force: true });
    else replaceJson(file, value, synced);
  }

  async change<T>(note: Note<T>, change: (before: T | null) => T | null): Promise<void> {
    const take = async () => {
      const held = claim(this.paths.claims("notes"), note.name, this.clock.now());
      return isClaim(held) && held;
    };
    const mine = await until(take, { deadlineMs: CHANGED_WITHIN_MS, everyMs: 10, clock: this.clock });
    if (mine === null)
      throw new VedetteError(`writing to ${fileOf(this.paths.root, note.name)}: somebody else is at it`, {
        next: "type it again",
      });
    try {
      await this.write(note, change(await this.read(note)));
    } finally {
      mine.release();
    }
  }

  async tell(event: HistoryEvent): Promise<void> {
    appendHistory(this.paths.history, onBehalf(event, behalfIn(process.env)));
  }

  async history(): Promise<HistoryEvent[]> {
    return readHistory(this.paths.history);
  }
}

/** @param root the state directory */
export function readNote<T>(root: string, { name, shape, guards }: Note<T>): T | null {
  const file = fileOf(root, name);
  if (guards === undefined) return shape.safeParse(readJson(file)).data ?? null;
  const text = readText(file);
  if (text === null) return null;
  try {
    return shape.parse(JSON.parse(text));
  } catch (cause) {
    throw new VedetteError(`reading ${file}, which tells ${guards.tells}`, { cause, next: guards.next });
  }
}

const fileOf = (root: string, name: string) => join(root, `${name}.json`);
