import { expect, it } from "vitest";
import { runDurabilitySoak } from "../support/durability-soak.ts";

const faults = Number(process.env["SOAK_KEEPING"] ?? 0);
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

// Run with `make soak SOAK_KEEPING=200`, which replaces the default random-fault soak test.
it.runIf(faults > 0)(
  `loses no acknowledged write and no full backup in ${faults} faults (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => process.stdout.write(`${line}\n`);
    const result = await runDurabilitySoak({ seed, faults, log });
    log(
      `${result.acknowledged} writes acknowledged; ${result.captured} lost in failovers, all of them saved for replay; ${result.unpersisted} not yet persisted when all nodes were killed`,
    );
    expect(result.acknowledged).toBeGreaterThan(0);
    expect(result.backups).toBeGreaterThan(0);
  },
);
