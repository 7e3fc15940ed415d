import { expect, it } from "vitest";
import type { Context } from "./context.ts";
import { assertAccessSettingsUnchanged } from "./preconditions.ts";

/** Checks a running node with one pending directive, while a password rotation waits for its commit. */
function checkDuringRotation(name: string): Promise<void> {
  const runtime = {
    stateDirectory: { describeAddressDrift: async () => null },
    store: { read: async () => ({ phase: "retire" }) },
    config: { getPendingChanges: async () => [{ name }] },
  };
  return assertAccessSettingsUnchanged({ runtime } as unknown as Context, "starting", ["redis-1"]);
}

it("accepts a new password during a password rotation, but not a new CA", async () => {
  await expect(checkDuringRotation("masterauth")).resolves.toBeUndefined();
  await expect(checkDuringRotation("tls-ca-cert-file")).rejects.toThrow("the CA in `security` changed");
});
