import { describe, expect, it } from "vitest";
import { getEffectiveDownAfterMs, withDownAfter } from "./down-after.ts";

describe("effective down-after", () => {
  const pause = { since: 1_000_000, until: 1_600_000 };
  it.each([
    ["returns the base value without a pause", null, 1_200_000, 5000],
    ["returns the full pause duration during a pause", pause, 1_000_000, 600_000],
    ["returns the pause duration in the last millisecond of the pause", pause, 1_599_999, 600_000],
    ["returns the base value after the pause", pause, 1_600_000, 5000],
    [
      "returns the base value if the pause is shorter",
      { since: 1_000_000, until: 1_001_000 },
      1_000_500,
      5000,
    ],
  ])("%s", (_, span, now, ms) => {
    expect(getEffectiveDownAfterMs(5000, span, now)).toBe(ms);
  });
});

describe("setting down-after in sentinel.conf", () => {
  const conf = [
    "port 26379",
    "sentinel monitor shop 127.0.0.1 6379 2",
    "sentinel down-after-milliseconds shop 1800000",
    "sentinel down-after-milliseconds other 9000",
    'sentinel config-epoch "shop" 4',
    "",
  ].join("\n");

  it("changes only the line of the given master", () => {
    expect(withDownAfter(conf, "shop", 5000)).toBe(conf.replace("shop 1800000", "shop 5000"));
    const quoted = conf.replace("milliseconds shop", 'milliseconds "shop"');
    expect(withDownAfter(quoted, "shop", 5000)).toBe(quoted.replace("1800000", "5000"));
  });

  it("returns the same text when the value is unchanged", () => {
    expect(withDownAfter(conf, "shop", 1_800_000)).toBe(conf);
  });

  it("appends the directive after the monitor line when Sentinel has omitted it", () => {
    const without = "sentinel monitor shop 127.0.0.1 6379 2\n";
    expect(withDownAfter(without, "shop", 5000)).toBe(
      `${without}sentinel down-after-milliseconds shop 5000\n`,
    );
  });
});
