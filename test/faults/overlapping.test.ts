import { expect, it } from "vitest";
import { ALL_HOSTS, CAN_INJECT_FAULTS } from "../support/hosts/test-hosts.ts";
import { createOverlapTrial } from "./overlap/overlap-trial.ts";
import { readRunOptions, runTrials } from "./trial-results.ts";

/** Without a time limit, a run covers each durability level with each persistence once. */
const DEFAULT_TRIAL_COUNT = 9;

it.runIf(CAN_INJECT_FAULTS)(
  "keeps its data and recovers when faults overlap on hosts",
  { timeout: 0 },
  async () => {
    expect(ALL_HOSTS.length, "the number of hosts in TEST_HOSTS").toBeGreaterThanOrEqual(5);
    const options = readRunOptions();
    // Every trial takes more than a minute, so these trials outlast the time limit.
    const length =
      options.minutes === Infinity ? DEFAULT_TRIAL_COUNT : Math.ceil(options.minutes) * options.shard.count;
    const trials = Array.from({ length }, (_, index) =>
      createOverlapTrial(options.seed + index, options.server),
    );
    // All trials share the hosts.
    expect(await runTrials(trials, { ...options, concurrency: 1 })).toEqual([]);
  },
);
