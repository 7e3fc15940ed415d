import { expect, it } from "vitest";
import { assertImpactsConfirmed } from "./operation.ts";

it.each([
  ["redis-1 deletes 4.2 MiB of keys", "redis-1 deletes 998 KiB of keys"],
  ["redis-1 took 1m 42s to read its data", "redis-1 took 59s to read its data"],
  ["it needs 7s or more (1200 keys, 3.1 GB)", "it needs 8s or more (1301 keys, 12 kB)"],
])("accepts an impact that differs from the confirmed one only in its numbers: %s", (confirmed, current) => {
  expect(() => assertImpactsConfirmed("restarting", [current], ["nobody writes", confirmed])).not.toThrow();
});

it.each(["nobody writes", "redis-2 deletes 4.2 MiB of keys"])(
  "rejects an impact that was not confirmed: %s",
  (current) => {
    expect(() =>
      assertImpactsConfirmed("restarting", [current], ["redis-1 deletes 4.2 MiB of keys"]),
    ).toThrow(`restarting has a cost that was not shown: ${current}; nothing was touched`);
  },
);
