import { expect, it } from "vitest";
import { isExpectedBinaryDir, withBinariesQuestion } from "./upgrade-target-command.ts";

it.each([
  ["/opt/redis/bin", "/opt/redis/bin/", true],
  ["/opt/redis/bin", "/opt/redis/bin/redis-server", true],
  ["/var/lib/vedette/shop/planted", "/opt/redis/bin", false],
  [null, "/usr/bin", true],
  ["/var/lib/vedette/shop/bin/replaced/1", undefined, true],
  ["/opt/../tmp", undefined, false],
  ["bin", undefined, false],
  [["/opt"], undefined, false],
])("decides whether a host may select %j for the target %j", (binaries, to, expected) => {
  expect(isExpectedBinaryDir(binaries, to)).toBe(expected);
});

it.each([null, { text: "Continue?", answer: "yes" as const }])(
  "asks about a rollback's directory by name if the host's question is %j",
  (question) => {
    const plan = withBinariesQuestion({ binaries: "/opt/old", output: "", question }, "db1");
    expect(plan.question?.text).toContain(
      'Set binaries to "/opt/old" in vedette.yaml, as recorded on host db1',
    );
  },
);
