import { expect, it } from "vitest";
import type { Context } from "./context.ts";
import { assertAccessSettingsUnchanged, assertNoInterruptedRestore } from "./preconditions.ts";

/** Checks a running node with one pending directive, while a password rotation waits for its commit. */
function checkDuringRotation(name: string): Promise<void> {
  const runtime = {
    stateDirectory: { describeAddressDrift: async () => null, adviseOnChangedDefaults: () => null },
    store: { read: async () => ({ phase: "retire" }) },
    config: { getPendingChanges: async () => [{ name }] },
  };
  return assertAccessSettingsUnchanged({ runtime } as unknown as Context, "starting", ["redis-1"]);
}

it("accepts a new password during a password rotation, but not a new CA", async () => {
  await expect(checkDuringRotation("masterauth")).resolves.toBeUndefined();
  await expect(checkDuringRotation("tls-ca-cert-file")).rejects.toThrow("the CA in `security` changed");
});

it.each([
  [null, /^run `vedette restore --resume`/],
  ["the ports have changed", /^undo the edit of vedette.yaml, then run `vedette restore --resume`/],
])("advises a command that is not refused after an interrupted restore (edit: %s)", async (drift, next) => {
  const runtime = {
    stateDirectory: { describeAddressDrift: async () => drift, adviseOnChangedDefaults: () => null },
    store: { read: async () => ({ source: "dump-1", phase: "stopping" }) },
  };
  const ctx = { runtime, topology: { name: "shop" } } as unknown as Context;
  await expect(assertNoInterruptedRestore(ctx)).rejects.toMatchObject({ next: expect.stringMatching(next) });
});
