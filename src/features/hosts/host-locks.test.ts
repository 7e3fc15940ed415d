import { expect, it, vi } from "vitest";
import { withProvisioningLock } from "./host-locks.ts";
import type { SshSession } from "./ssh-session.ts";

function createSession(name: string, reply: string) {
  const lock = { waitForLine: async () => reply, isRunning: () => true, release: vi.fn(async () => {}) };
  return { lock, session: { host: { name }, hold: () => lock } as unknown as SshSession };
}

it("reports another workstation's lock as LEASE_HELD, and releases the locks that it has taken", async () => {
  const [free, busy] = [createSession("a", "locked"), createSession("b", "busy")];
  const work = vi.fn(async () => {});
  await expect(
    withProvisioningLock("shop", [busy.session, free.session], () => {}, work),
  ).rejects.toMatchObject({
    code: "LEASE_HELD",
    message: expect.stringContaining("on host b"),
  });
  expect(work).not.toHaveBeenCalled();
  expect(free.lock.release).toHaveBeenCalled();
});
