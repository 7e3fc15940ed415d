import { describe, expect, it } from "vitest";
import type { ArchiveChain } from "../format/archive-chain.ts";
import type { BackupOwnerIdentity } from "../../catalog/backup-ownership.ts";
import { selectArchiveEnd } from "./latest-time.ts";

const createOrigin = (id: string) => ({ id, host: "h", directory: "/d" });

/** Returns a chain of the cluster with this origin ID. Times are in seconds. */
const createChain = (id: string, from: number, until: number, cluster = "shop") =>
  ({
    id,
    cluster,
    origin: createOrigin(id),
    from: from * 1000,
    until: until * 1000,
    base: { bytes: 1 },
    delays: [],
    segments: [],
  }) as unknown as ArchiveChain;

const started: BackupOwnerIdentity = {
  cluster: "shop",
  origin: { ...createOrigin("new"), hasOwnHistory: true },
  imported: [],
  isInHistory: () => false,
  now: 60_000,
};
const [lost, replacement] = [createChain("lost", 10, 40), createChain("new", 45, 50)];
const select = (owner: BackupOwnerIdentity, own: ArchiveChain[], others: ArchiveChain[]) =>
  selectArchiveEnd(owner, { own, others, unreadable: [] }, "restoring");

describe("selectArchiveEnd", () => {
  it("returns the end of the last range, next to a running cluster with another name", () => {
    const own = [replacement, createChain("new", 10, 20)];
    expect(select(started, own, [createChain("x", 0, 59, "blog")]).name).toBe("shop-new");
    expect(select(started, own, []).until).toBe(50_000);
  });

  it("does not return an older time because of damage, or a second in which the node was behind", () => {
    const damage = { file: "new.000002.aof", problem: "missing" as const, from: 47_000 };
    expect(select(started, [{ ...replacement, damage }], []).until).toBe(50_000);
    expect(select(started, [{ ...replacement, delays: [{ from: 48_500, until: null }] }], []).until).toBe(
      47_000,
    );
  });

  it("selects the only cluster with its name for a cluster that has never started", () => {
    expect(select({ ...started, origin: null }, [], [lost]).name).toBe("shop-lost");
  });

  it.each([
    ["has the same name", [replacement], [lost]],
    ["was imported", [replacement, lost], []],
    ["has another name, and ended earlier", [replacement], [{ ...lost, cluster: "blog" }]],
    ["has the only archive", [], [lost]],
  ])("refuses to choose if a possible predecessor %s", (_, own, others) => {
    expect(() => select(started, own, others)).toThrow("unclear which cluster");
  });

  it("advises a time for the cluster's own archive, because a restore refuses its name in --from-cluster", () => {
    const next = expect.stringMatching(/--from-cluster .*shop-lost.*--to-time 1970-01-01T00:00:49Z$/);
    const selectAmbiguous = () => select(started, [replacement], [lost]);
    expect(selectAmbiguous).toThrow(expect.objectContaining({ next }));
    expect(selectAmbiguous).toThrow(
      expect.objectContaining({ next: expect.not.stringContaining("shop-new") }),
    );
  });

  it("ignores all other clusters with --from-cluster", () => {
    expect(select({ ...started, source: lost }, [lost], [replacement]).name).toBe("shop-lost");
  });

  it("refuses if a recent chain is unreadable, or the archive ends in the future", () => {
    const unreadable = [{ id: "chain-2", reason: "chain-2.json: invalid", isNewerFormat: false }];
    expect(() => selectArchiveEnd(started, { own: [replacement], others: [], unreadable }, "")).toThrow(
      "chain-2.json",
    );
    const old = [{ ...unreadable[0]!, id: "chain-19691220-000000" }];
    expect(selectArchiveEnd(started, { own: [replacement], others: [], unreadable: old }, "").until).toBe(
      50_000,
    );
    expect(() => select(started, [createChain("new", 10, 1e6)], [])).toThrow("in the future");
  });
});
