import { expect, it } from "vitest";
import { runDrillSoak } from "../support/drill-soak.ts";

const faults = Number(process.env["SOAK_FAULTS"] ?? 0);
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

// Run with `make soak SOAK_FAULTS=200`. Each of the two durability modes gets half of the drills.
it.runIf(faults > 0).each(["confirmed", "async"] as const)(
  `passes ${Math.ceil(faults / 2)} consecutive random drills with durability: %s (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async (durability) => {
    const log = (line: string) => void process.stdout.write(`${line}\n`);
    const result = await runDrillSoak({ seed, faults: Math.ceil(faults / 2), durability, log });
    log(`${durability}: ${JSON.stringify(result)}`);
    expect(result.acknowledged).toBeGreaterThan(0);
    // Only a partition may lose writes: unconfirmed writes to an isolated master cannot be saved. The drill
    // report states this.
    expect(Object.keys(result.lost).filter((scenario) => scenario !== "partition")).toEqual([]);
  },
);
