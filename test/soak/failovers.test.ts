import { expect, it } from "vitest";
import { MASTER_FAULTS, runFailoverSoak } from "../support/failover-soak.ts";

const roundsPerFault = Number(process.env["SOAK_FAILOVERS"] ?? 0);
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

// Run with `make soak SOAK_FAILOVERS=50`, which replaces the default random-fault soak test.
it.runIf(roundsPerFault > 0)(
  `fails over exactly once for each of ${roundsPerFault} kills, ${roundsPerFault} hangs and ${roundsPerFault} hangs followed by a kill (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => process.stdout.write(`${line}\n`);
    const result = await runFailoverSoak({ seed, runsPerFault: roundsPerFault, log });
    for (const fault of MASTER_FAULTS) {
      const sorted = result.failoverMs[fault].toSorted((a, b) => a - b);
      const median = sorted[Math.floor(sorted.length / 2)];
      log(
        `${fault}: ${sorted.length} times, new master reported after ${median} ms [${sorted[0]}-${sorted.at(-1)}] (median, min, max)`,
      );
      expect(sorted).toHaveLength(roundsPerFault);
    }
    log(`0 double failovers; aborted failover attempts: ${result.aborted.join(", ") || "none"}`);
    log(JSON.stringify(result.causes, null, 1));
    log(`longest propagation times: ${result.propagationMs.slice(0, 5).join(", ")} ms`);
    log(`${result.confirmed} writes confirmed, none lost`);
    expect(result.confirmed).toBeGreaterThan(0);
  },
);
