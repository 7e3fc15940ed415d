import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { runDoubleCrashSoak } from "../support/faults/double-crash-soak.ts";

const ROUNDS = 30;

it(
  `promotes another master after each of ${ROUNDS} crashes of a newly promoted master`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => process.stdout.write(`${line}\n`);
    const pairs = await runDoubleCrashSoak({ seed: 1, rounds: ROUNDS, log });
    const gaps = pairs.map(({ gapMs }) => gapMs).toSorted((a, b) => a - b);
    log(`writes resumed after ${gaps[Math.floor(gaps.length / 2)]} ms [${gaps[0]}-${gaps.at(-1)}]`);
    const slow = pairs.filter(({ gapMs }) => gapMs > 1_000);
    for (const [index, { timeline }] of slow.entries()) {
      const file = join(tmpdir(), `vedette-pair-${index + 1}.txt`);
      writeFileSync(file, timeline);
      log(`write gap longer than 1 s: ${file}`);
    }
    expect(pairs).toHaveLength(ROUNDS);
  },
);
