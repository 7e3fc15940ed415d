import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { runDoubleCrashSoak } from "../support/double-crash-soak.ts";

const rounds = Number(process.env["SOAK_PAIRS"] ?? 0);
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

// Run with `make soak SOAK_PAIRS=300`, which replaces the default random-fault soak test.
it.runIf(rounds > 0)(
  `promotes another master after each of ${rounds} crashes of a newly promoted master (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => process.stdout.write(`${line}\n`);
    const pairs = await runDoubleCrashSoak({ seed, rounds, log, yaml: process.env["SOAK_YAML"] ?? "" });
    const gaps = pairs.map(({ gapMs }) => gapMs).toSorted((a, b) => a - b);
    log(`writes resumed after ${gaps[Math.floor(gaps.length / 2)]} ms [${gaps[0]}-${gaps.at(-1)}]`);
    const slow = pairs.filter(({ gapMs }) => gapMs > 1_000);
    for (const [index, { timeline }] of slow.entries()) {
      const file = join(tmpdir(), `vedette-pair-${seed}-${index + 1}.txt`);
      writeFileSync(file, timeline);
      log(`write gap longer than 1 s: ${file}`);
    }
    expect(pairs).toHaveLength(rounds);
  },
);
