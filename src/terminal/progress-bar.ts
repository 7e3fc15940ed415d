import { Presets, SingleBar } from "cli-progress";
import type { Io } from "./io.ts";
import { formatBytes } from "../base/units.ts";

/** The progress of one phase of a long-running task. */
export interface ProgressUpdate {
  phase: string;
  done: number;
  /** The total amount of work, or 0 while it is unknown. */
  total: number;
  unit: "keys" | "bytes";
}

const BAR_FORMAT = "  {phase} [{bar}] {percentage} % of {total}, {rate}/s, {eta_formatted} left";

/**
 * Shows a one-line progress bar with the rate and the remaining time. Without a terminal, prints only the
 * phase names.
 */
export class ProgressBar {
  private phase = "";
  private phaseStartedAt = 0;
  private bar: SingleBar | null = null;

  constructor(private readonly io: Pick<Io, "log" | "interactive">) {}

  show({ phase, done, total, unit }: ProgressUpdate): void {
    if (phase !== this.phase) this.startPhase(phase);
    if (!this.io.interactive || total === 0) return;
    const formatAmount = (value: number) => (unit === "bytes" ? formatBytes(value) : `${value} keys`);
    const rate = formatAmount(
      Math.round((done * 1000) / Math.max(1, performance.now() - this.phaseStartedAt)),
    );
    const payload = { phase, rate };
    if (this.bar === null) {
      const formatValue = (value: number, _: unknown, name: string) =>
        name === "total" ? formatAmount(value) : String(value);
      const barOptions = {
        stream: process.stderr,
        format: BAR_FORMAT,
        formatValue,
        barsize: 24,
        clearOnComplete: true,
      };
      this.bar = new SingleBar(barOptions, Presets.legacy);
      this.bar.start(total, done, payload);
    } else this.bar.update(done, payload);
  }

  /** Clears the progress bar, so that the next output starts on the same line. */
  clear(): void {
    this.bar?.stop();
    this.bar = null;
  }

  private startPhase(phase: string): void {
    this.clear();
    this.phase = phase;
    this.phaseStartedAt = performance.now();
    this.io.log(`  ${phase} ...`);
  }
}
