import { Presets, SingleBar } from "cli-progress";
import type { Io } from "./io.ts";
import { showBytes } from "../topology/units.ts";

/** How far a long work is. */
export interface Amount {
  phase: string;
  done: number;
  /** 0 while nobody knows. */
  total: number;
  unit: "keys" | "bytes";
}

const FORMAT = "  {phase} [{bar}] {percentage} % of {total}, {rate}/s, {eta_formatted} left";

/** One line that tells how far something is, how fast it goes and how long it will take; off a terminal phases only. */
export class ProgressLine {
  private phase = "";
  private since = 0;
  private bar: SingleBar | null = null;

  constructor(private readonly io: Pick<Io, "note" | "interactive">) {}

  show({ phase, done, total, unit }: Amount): void {
    if (phase !== this.phase) this.begin(phase);
    if (!this.io.interactive || total === 0) return;
    const amount = (value: number) => (unit === "bytes" ? showBytes(value) : `${value} keys`);
    const rate = amount(Math.round((done * 1000) / Math.max(1, performance.now() - this.since)));
    const told = { phase, rate };
    if (this.bar === null) {
      const formatValue = (value: number, _: unknown, name: string) =>
        name === "total" ? amount(value) : String(value);
      const how = { stream: process.stderr, format: FORMAT, formatValue, barsize: 24, clearOnComplete: true };
      this.bar = new SingleBar(how, Presets.legacy);
      this.bar.start(total, done, told);
    } else this.bar.update(done, told);
  }

  /** Takes the line away, so that what comes next begins where it was. */
  end(): void {
    this.bar?.stop();
    this.bar = null;
  }

  private begin(phase: string): void {
    this.end();
    this.phase = phase;
    this.since = performance.now();
    this.io.note(`  ${phase} ...`);
  }
}
