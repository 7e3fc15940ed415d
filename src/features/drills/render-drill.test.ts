import { describe, expect, it } from "vitest";
import { createDrillRunFixture, createDrillSuiteFixture } from "../../../test/support/drill-fixtures.ts";
import { renderDrillRun, renderDrillSuite } from "./render-drill.ts";
import { NO_COLORS } from "../../terminal/colors.ts";

describe("drill output", () => {
  it("shows the measurements and checks of one run", () => {
    expect(renderDrillRun(createDrillRunFixture({ caveat: "It was logical." }), NO_COLORS))
      .toMatchInlineSnapshot(`
      "
      WHAT                                           MEASURED
      no write was acknowledged for                    277 ms
      the leading Sentinel saw the new master after    310 ms
      a majority sent clients to it after              274 ms
      it acknowledged the first write after            273 ms
      all other replicas followed it after             276 ms
      the cluster was whole again after                2.87 s
      acknowledged writes lost                              0
      writes applied twice by a retry                       0
      writes taken by a second master                       0
      a replica was behind by at most                  1.50 s

      ✓ acknowledged writes lost: 0 of 1125
      · writes of a second master: 3
          not judged: why

      It was logical.
      "
    `);
  });

  it("shows medians and an overview for several runs and scenarios", () => {
    const slower = createDrillRunFixture({ writes: { ...createDrillRunFixture().writes, gapMs: 1_500 } });
    expect(
      renderDrillSuite(
        createDrillSuiteFixture([createDrillRunFixture(), slower], "this version cannot"),
        NO_COLORS,
      ),
    ).toMatchInlineSnapshot(`
      "
      kill, 2 runs
      WHAT                                           MEDIAN   LEAST    MOST  RUNS
      no write was acknowledged for                  889 ms  277 ms  1.50 s     2
      the leading Sentinel saw the new master after  310 ms  310 ms  310 ms     2
      a majority sent clients to it after            274 ms  274 ms  274 ms     2
      it acknowledged the first write after          273 ms  273 ms  273 ms     2
      all other replicas followed it after           276 ms  276 ms  276 ms     2
      the cluster was whole again after              2.87 s  2.87 s  2.87 s     2
      acknowledged writes lost                            0       0       0     2
      writes applied twice by a retry                     0       0       0     2
      writes taken by a second master                     0       0       0     2
      a replica was behind by at most                1.50 s  1.50 s  1.50 s     2

      SCENARIO  VERDICT     GAP  LOST  PROMOTED       WHOLE AFTER
      kill      passed   889 ms     0  redis-slave-2       2.87 s
      restore   skipped       -     -  -                        -

      restore: this version cannot

      shop: 1 of 1 drill passed (write gap at most 10 s, lost writes at most 0)
      "
    `);
  });
});
