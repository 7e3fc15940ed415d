import { Presets, SingleBar } from "cli-progress";
import type { Io } from "./io.ts";
import { formatBytes } from "../topology/units.ts";

/** How far a long work is. */
export interface ProgressUpdate {
  phase: string;
  done: number;
  /** 0 while nobody knows. */
  total: number;
  unit: "keys" | "bytes";
}

const BAR_FORMAT = "  {phase} [{bar}] {percentage} % of {total}, {rate}/s, {eta_formatted} left";

/** One line that tells how far something is, how fast it goes and how long it will take; off a terminal phases only. */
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

  /** Takes the line away, so that what comes next begins where it was. */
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
