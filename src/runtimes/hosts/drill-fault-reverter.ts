import type { NodeId } from "../../config/topology.ts";
import type { AgentApi } from "./agent-api.ts";

type FaultyParts = Pick<AgentApi, "control" | "supervisor">;

/** How long a node may take to shut down, in ms. */
const STOP_TIMEOUT_MS = 60_000;

/**
 * Reverts a drill's faults on this host if the drill ends without reverting them, for example because its host lost
 * power. It leaves killed nodes to the supervisor, which restarts them once the drill's lock has expired.
 */
export class DrillFaultReverter {
  /** The action that reverts each active fault, by its description. */
  private readonly reverts = new Map<string, () => Promise<unknown>>();

  /** @param isDrillRunning returns true while a drill holds this host's operation lock */
  constructor(
    private readonly parts: FaultyParts,
    private readonly isDrillRunning: () => boolean,
  ) {}

  /** Returns the parts with methods that also record a drill's faults. */
  createTrackedParts(): FaultyParts {
    const { control, supervisor } = this.parts;
    const restart = async (id: NodeId) => {
      await control.stop(id, "graceful", STOP_TIMEOUT_MS);
      await control.start(id);
    };
    return {
      control: {
        ...control,
        injectFault: async (id, fault) => {
          await control.injectFault(id, fault);
          this.track(`resuming ${id}`, fault === "hang", () => control.injectFault(id, "continue"));
        },
        markPartitioned: async (id, isActive) => this.track(`restarting ${id}`, isActive, () => restart(id)),
      },
      supervisor: {
        ...supervisor,
        kill: () => {
          this.track("starting the supervisor", true, () => supervisor.start());
          return supervisor.kill();
        },
        start: () => {
          this.reverts.delete("starting the supervisor");
          return supervisor.start();
        },
      },
    };
  }

  /**
   * Reverts the remaining faults unless a drill is running. Call it every second. Each fault is tried once, and the
   * findings report one that remains.
   */
  async revertAbandoned(report: (action: string, error?: unknown) => void): Promise<void> {
    if (this.reverts.size === 0 || this.isDrillRunning()) return;
    const abandoned = [...this.reverts];
    this.reverts.clear();
    for (const [action, revert] of abandoned)
      await revert().then(
        () => report(action),
        (error: unknown) => report(action, error),
      );
  }

  private track(action: string, isActive: boolean, revert: () => Promise<unknown>): void {
    if (isActive && this.isDrillRunning()) this.reverts.set(action, revert);
    else this.reverts.delete(action);
  }
}
