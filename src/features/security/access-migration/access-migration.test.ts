import { expect, it } from "vitest";
import type { StateRecord } from "../../../state/cluster-store.ts";
import { LEGACY_ACCESS_CLIENTS_RECORD, LEGACY_ACCESS_RECORD } from "../../../state/legacy-access-record.ts";
import type { Context } from "../../../engine/context.ts";
import { shouldEndLegacyAccess } from "./access-migration.ts";

const MINUTE = 60_000;

/** Checks whether legacy access should end, one hour after the migration. */
function shouldEnd(usage: { clients: string[]; lastUsedAt: number }, commit = false): Promise<boolean> {
  const records = {
    [LEGACY_ACCESS_RECORD.name]: { since: 0, forwarders: [], users: { redis: [], sentinel: [] } },
    [LEGACY_ACCESS_CLIENTS_RECORD.name]: usage,
  };
  const store = { read: async ({ name }: StateRecord<unknown>) => records[name] };
  const ctx = { runtime: { store }, clock: { now: () => 60 * MINUTE }, report: () => {} };
  return shouldEndLegacyAccess(ctx as unknown as Context, commit);
}

it("ends legacy access once no client has used it for ten minutes", async () => {
  expect(await shouldEnd({ clients: [], lastUsedAt: 50 * MINUTE })).toBe(true);
  expect(await shouldEnd({ clients: [], lastUsedAt: 51 * MINUTE })).toBe(false);
});

it("keeps legacy access while a client is connected, unless --commit is given", async () => {
  const usage = { clients: ["10.0.0.9 on redis-master"], lastUsedAt: 0 };
  expect([await shouldEnd(usage), await shouldEnd(usage, true)]).toEqual([false, true]);
});
