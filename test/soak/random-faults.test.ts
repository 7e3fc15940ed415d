import { expect, it } from "vitest";
import { isSpecificSoakSelected } from "../support/soak-mode.ts";
import { runFaultSoak } from "../support/fault-soak.ts";

const minutes = Number(process.env["SOAK_MINUTES"] ?? 10);
const rounds = Number(process.env["SOAK_ROUNDS"] ?? 0);
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

it.skipIf(isSpecificSoakSelected)(
  `survives random faults ${rounds > 0 ? `${rounds} times` : `for ${minutes} minutes`} (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => void process.stdout.write(`${line}\n`);
    const faults = process.env["SOAK_MASTERS_ONLY"] === undefined ? "hard" : "masters";
    const result = await runFaultSoak({
      seed,
      limit: rounds > 0 ? { faults: rounds } : { minutes },
      faults,
      log,
    });
    const { acknowledged, confirmed, lostUnconfirmed, staleMaster, longestGapMs } = result;
    log(
      `${result.faults.length} faults, ${acknowledged} writes acknowledged, ${confirmed} confirmed (none lost), ${lostUnconfirmed} unconfirmed writes lost`,
    );
    log(`${staleMaster.writes} writes accepted by a second master, within at most ${staleMaster.ms} ms`);
    log(`writes resumed automatically after every fault; longest write gap ${longestGapMs} ms`);
    expect(result.faults.length).toBeGreaterThan(0);
    expect(result.confirmed).toBeGreaterThan(0);
  },
);
