import { expect, it } from "vitest";
import { assertImpactsConfirmed } from "./operation.ts";

it.each([
  ["redis-1 deletes 4.2 MiB of keys", "redis-1 deletes 998 KiB of keys"],
  ["redis-1 took 1m 42s to load its data", "redis-1 took 59s to load its data"],
  ["redis-1 needs at least 7s (1200 keys, 3.1 GB)", "redis-1 needs at least 8s (1301 keys, 12 kB)"],
])("accepts an impact that differs from the confirmed one only in its numbers: %s", (confirmed, current) => {
  expect(() =>
    assertImpactsConfirmed("restarting", [current], ["writes will fail", confirmed]),
  ).not.toThrow();
});

it.each(["writes will fail", "redis-2 deletes 4.2 MiB of keys"])(
  "rejects an impact that was not confirmed: %s",
  (current) => {
    expect(() =>
      assertImpactsConfirmed("restarting", [current], ["redis-1 deletes 4.2 MiB of keys"]),
    ).toThrow(
      `restarting now has an impact that was not in the confirmed plan: ${current}; nothing was changed`,
    );
  },
);
