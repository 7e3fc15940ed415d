import { expect, it } from "vitest";
import { DAY_MS } from "../../base/units.ts";
import type { ImportedBackupOrigin } from "../../state/backup-origin.ts";
import { isBackupOwnedBy } from "./backup-ownership.ts";
import { findImportKeepReason } from "./import-policy.ts";

const createOrigin = (id: string) => ({ id, host: "db-1", directory: "/srv/shop", hasOwnHistory: true });
const createItem = (id: string, time: number, originId = "lost") => ({
  id,
  time,
  bytes: 1,
  cluster: "shop",
  origin: createOrigin(originId),
});
const createOwner = (...imported: ImportedBackupOrigin[]) => ({
  cluster: "shop",
  origin: createOrigin("new"),
  imported,
  isInHistory: () => false,
  now: 2_000,
});

const OLD_IMPORT = { cluster: "shop", id: "lost", at: 1_000 };
const IMPORT = { ...OLD_IMPORT, items: ["dump-1"], heartbeat: "last" };
const ITEM = createItem("dump-1", 0);
const withHeartbeat = (heartbeat: string | null) => ({
  others: [],
  heartbeats: new Map([["lost", heartbeat]]),
});
const STILL_USED = "imported from a cluster that may still use it";

it("covers only the listed items, whatever the clock of their source says", () => {
  const owner = createOwner(IMPORT);
  expect(isBackupOwnedBy(owner, createItem("dump-1", 5_000))).toBe(true);
  expect(isBackupOwnedBy(owner, createItem("dump-2", 0))).toBe(false);
  expect(isBackupOwnedBy(owner, createItem("dump-1", 0, "third"))).toBe(false);
});

it("covers the items from before an import that lists none", () => {
  const owner = createOwner(OLD_IMPORT);
  expect([1_000, 1_001].map((time) => isBackupOwnedBy(owner, createItem("dump-1", time)))).toEqual([
    true,
    false,
  ]);
});

it("keeps an imported item for seven days after the last import", () => {
  const findReason = (now: number, ...imports: ImportedBackupOrigin[]) =>
    findImportKeepReason(ITEM, { ...withHeartbeat("last"), imported: imports }, now);
  expect(findReason(7 * DAY_MS, IMPORT)).toBe("imported (until 1970-01-08 00:00:01 UTC)");
  expect(findReason(8 * DAY_MS, IMPORT)).toBeNull();
  expect(findReason(8 * DAY_MS, IMPORT, { ...IMPORT, at: 2 * DAY_MS })).toMatch(/until 1970-01-10/);
});

it.each([
  ["a later heartbeat", IMPORT, withHeartbeat("later")],
  ["its first heartbeat", OLD_IMPORT, withHeartbeat("first")],
  ["an unreadable heartbeat", IMPORT, { others: [], heartbeats: new Map() }],
  ["a later backup", IMPORT, { ...withHeartbeat(null), others: [createItem("dump-2", 2_000)] }],
])("keeps an imported item indefinitely if its source has %s", (_, imported, evidence) => {
  expect(findImportKeepReason(ITEM, { ...evidence, imported: [imported] }, 400 * DAY_MS)).toBe(STILL_USED);
});

it("gives no reason to keep the cluster's own items", () => {
  const own = createItem("dump-1", 0, "new");
  expect(findImportKeepReason(own, { ...withHeartbeat("later"), imported: [IMPORT] }, 2_000)).toBeNull();
});
