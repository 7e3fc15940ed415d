import { describe, expect, it } from "vitest";
import { listTopologyProblems } from "../../test/support/fixtures/topology-text.ts";

describe("a large file", () => {
  const repeat = (count: number, line: (index: number) => string) =>
    Array.from({ length: count }, (_, index) => line(index)).join("");

  it("is refused before it is parsed", () => {
    expect(listTopologyProblems(`[${"#\n".repeat(150_000)}`)).toEqual([
      expect.stringContaining("larger than the limit of 256 KiB"),
    ]);
  });

  it.each([
    ["keys", repeat(28_000, (index) => `k${index}:\n`)],
    ["duplicate keys", repeat(9000, (index) => `k${index % 4500}: 1\n`)],
    ["hosts", `hosts:\n${repeat(5000, (index) => `- h${index}\n`)}`],
    ["aliases", `a: &a 1\nb:\n${repeat(30_000, () => "- *a\n")}`],
  ])(
    "with many %s is refused in less than 4 s of CPU time",
    (_, text) => {
      const before = process.cpuUsage();
      expect(listTopologyProblems(text)).not.toEqual([]);
      expect(process.cpuUsage(before).user).toBeLessThan(4_000_000);
    },
    60_000,
  );
});
