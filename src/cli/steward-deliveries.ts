import type { Snapshot } from "../cluster/snapshot.ts";
import type { UndeliveredSeen } from "../cluster/upkeep-seen.ts";
import { explain } from "../errors.ts";
import { AlertmanagerApi, type AttemptsByKind } from "../operations/monitoring/alertmanager.ts";
import { closedKinds } from "../operations/monitoring/deliveries.ts";
import { undelivered } from "../runtimes/logs/deliveries.ts";
import { LogReader } from "../runtimes/logs/log-reader.ts";
import { UNDELIVERED } from "../runtimes/notes.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { alertmanagerPassword } from "../runtimes/state/companion-files.ts";
import { Trouble } from "../steward/chore.ts";
import type { Topology } from "../topology/model.ts";
import { waysOf, type Way, type WayKind } from "../topology/monitoring.ts";

/** A message is given up after a minute: ms. */
const LOOK_EVERY_MS = 10_000;
/** Of Alertmanager's log: it has a line or two for each message that it gives up. */
const LINES = 200;

/** Writes down to whom Alertmanager cannot hand over its messages, which itself it can tell nobody. */
export class StewardDeliveries {
  private readonly ways: Way[];
  private lookedAt = -Infinity;
  private before: AttemptsByKind = {};
  /** Null until the note of the steward before us was read. */
  private closed: Set<WayKind> | null = null;
  private readonly trouble = new Trouble((why) => this.log(`alerts are not delivered: ${why}`));

  constructor(
    private readonly topology: Topology,
    private readonly runtime: Pick<Runtime, "store" | "logFiles">,
    private readonly log: (line: string) => void,
  ) {
    const settings = topology.monitoring?.alertmanager ?? null;
    this.ways = settings === null ? [] : waysOf(settings);
  }

  looked({ companions, observedAt }: Snapshot): void {
    const everyMs = Math.max(1_000, LOOK_EVERY_MS * (this.topology.monitoring?.pace ?? 1));
    if (this.ways.length === 0 || observedAt - this.lookedAt < everyMs) return;
    const running = companions.find(({ kind, pid }) => kind === "alertmanager" && pid !== null);
    if (running === undefined) return; // which is a finding of its own
    this.lookedAt = observedAt;
    this.look(running.node, running.url).catch((error: unknown) => this.trouble.tell(explain(error)));
  }

  private async look(id: string, url: string): Promise<void> {
    const { store } = this.runtime;
    const now = await new AlertmanagerApi(url, alertmanagerPassword(this.topology.stateDir)).attempts();
    const noted = (await store.read(UNDELIVERED))?.ways ?? [];
    const known = this.ways.filter((way) => noted.some((each) => each.id === way.id));
    this.closed = closedKinds(
      this.closed ?? new Set(known.map(({ kind }) => kind)),
      this.ways,
      this.before,
      now,
    );
    this.before = now;
    const found = this.closed.size === 0 ? [] : await this.reasons(id, this.closed);
    if (JSON.stringify(found) !== JSON.stringify(noted))
      await store.write(UNDELIVERED, found.length === 0 ? null : { ways: found });
    if (found.length === 0) this.trouble.over();
    else this.trouble.tell(found.map((each) => `${each.id}: ${each.why ?? "unknown"}`).join("; "));
  }

  /** Of several ways of a kind the log tells which it is. */
  private async reasons(id: string, closed: ReadonlySet<WayKind>): Promise<UndeliveredSeen["ways"]> {
    const lines = await new LogReader(id, () => this.runtime.logFiles(id)).tail(LINES);
    const failures = undelivered(lines);
    return this.ways
      .filter((way) => closed.has(way.kind))
      .filter(
        (way, _, all) =>
          failures.has(way.id) || !all.some((each) => each.kind === way.kind && failures.has(each.id)),
      )
      .map((way) => ({ id: way.id, why: failures.get(way.id)?.why ?? null }));
  }
}
