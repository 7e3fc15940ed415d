import { describe, expect, it } from "vitest";
import {
  createDrillRunFixture,
  createDrillSuiteFixture,
} from "../../../test/support/fixtures/drill-fixtures.ts";
import { renderDrillRun, renderDrillSuite } from "./render-drill.ts";
import { NO_COLORS } from "../../terminal/colors.ts";

describe("drill output", () => {
  it("shows the measurements and checks of one run", () => {
    expect(renderDrillRun(createDrillRunFixture({ caveat: "The fault was simulated." }), NO_COLORS))
      .toMatchInlineSnapshot(`
        "
        METRIC                                                  MEASURED
        longest write gap                                         277 ms
        time until the leader Sentinel saw the promotion          310 ms
        time until a Sentinel majority reported the new master    274 ms
        time until the new master acknowledged a write            273 ms
        time until all other replicas were reconfigured           276 ms
        time until the cluster was healthy again                  2.87 s
        acknowledged writes lost                                       0
        writes applied twice by a retry                                0
        writes accepted by a second master                             0
        maximum replica lag                                       1.50 s

        master redis-master → redis-slave-2, epoch 0 → 1
        ✓ acknowledged writes lost: 0 of 1125
        · writes accepted by a second master: 3
            not checked: why

        The fault was simulated.
        "
      `);
  });

  it("shows medians and an overview for several runs and scenarios", () => {
    const slower = createDrillRunFixture({ writes: { ...createDrillRunFixture().writes, gapMs: 1_500 } });
    expect(
      renderDrillSuite(
        createDrillSuiteFixture([createDrillRunFixture(), slower], "not supported by this version"),
        NO_COLORS,
      ),
    ).toMatchInlineSnapshot(`
      "
      kill, 2 runs
      METRIC                                                  MEDIAN     MIN     MAX  RUNS
      longest write gap                                       889 ms  277 ms  1.50 s     2
      time until the leader Sentinel saw the promotion        310 ms  310 ms  310 ms     2
      time until a Sentinel majority reported the new master  274 ms  274 ms  274 ms     2
      time until the new master acknowledged a write          273 ms  273 ms  273 ms     2
      time until all other replicas were reconfigured         276 ms  276 ms  276 ms     2
      time until the cluster was healthy again                2.87 s  2.87 s  2.87 s     2
      acknowledged writes lost                                     0       0       0     2
      writes applied twice by a retry                              0       0       0     2
      writes accepted by a second master                           0       0       0     2
      maximum replica lag                                     1.50 s  1.50 s  1.50 s     2

      SCENARIO  RESULT   WRITE GAP  LOST  PROMOTED       HEALTHY AFTER
      kill      passed      889 ms     0  redis-slave-2         2.87 s
      restore   skipped          -     -  -                          -

      restore: not supported by this version

      shop: 1 of 1 drill passed (write gap at most 10 s, 0 acknowledged writes lost)
      "
    `);
  });

  it("does not claim limits that a drill was not checked against", () => {
    const unchecked = { id: "writeGap", description: "", expected: "", measured: "28 s", ok: null } as const;
    const suite = createDrillSuiteFixture([createDrillRunFixture({ checks: [unchecked] })]);
    expect(renderDrillSuite(suite, NO_COLORS)).toMatch(
      /shop: 1 of 1 drill passed \(0 acknowledged writes lost\)$/m,
    );
  });

  it("states the lost writes of a drill that passes despite them", () => {
    const run = createDrillRunFixture();
    const suite = createDrillSuiteFixture([{ ...run, writes: { ...run.writes, lost: 2073 } }]);
    expect(renderDrillSuite(suite, NO_COLORS)).toMatch(
      /passed \(write gap at most 10 s, 2,?073 acknowledged writes lost\)$/m,
    );
  });
});
