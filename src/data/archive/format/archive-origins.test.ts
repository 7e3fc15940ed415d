import { describe, expect, it } from "vitest";
import { formatAdvice } from "../../../base/program-name.ts";
import type { BackupOwnerIdentity } from "../../catalog/backup-ownership.ts";
import type { ArchiveChain } from "./archive-chain.ts";
import {
  adviseOnArchiveTime,
  findOverlappingImportWarning,
  formatLabeledWindow,
  listLabeledWindows,
  selectChainsForTime,
} from "./archive-origins.ts";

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

const owner: BackupOwnerIdentity = {
  cluster: "shop",
  origin: { ...createOrigin("new"), hasOwnHistory: true },
  imported: [],
  isInHistory: () => false,
  now: 60_000,
};
const afterImport = { ...owner, imported: [{ cluster: "shop", id: "lost", at: 35_000 }] };
const [lost, replacement] = [createChain("lost", 10, 40), createChain("new", 30, 50)];

describe("the archives of a lost cluster and its replacement", () => {
  it("labels each cluster's ranges, and does not merge them", () => {
    expect(listLabeledWindows(afterImport, [replacement, lost]).map(formatLabeledWindow)).toEqual([
      "1970-01-01T00:00:10Z to 1970-01-01T00:00:39Z (shop-lost, imported)",
      "1970-01-01T00:00:30Z to 1970-01-01T00:00:49Z (shop-new, this cluster)",
    ]);
    expect(listLabeledWindows(owner, [lost])).toMatchObject([{ relation: "other cluster" }]);
  });

  it("restores the cluster that was imported last, and names another one that covers the time", () => {
    const chains = [lost, { ...lost, origin: { ...lost.origin!, id: "rehearsal" } }];
    const importAll = (...ids: string[]) => ({
      ...owner,
      imported: ids.map((id) => ({ cluster: "shop", id, at: 35_000 })),
    });
    const select = (...ids: string[]) =>
      selectChainsForTime(importAll(...ids), chains, 20_000)[0]?.origin?.id;
    expect([select("lost", "rehearsal"), select("lost", "rehearsal", "lost")]).toEqual(["rehearsal", "lost"]);
    expect(
      formatAdvice(findOverlappingImportWarning(importAll("lost", "rehearsal"), chains, 20_000)!),
    ).toContain("--from-cluster shop-lost");
    expect(findOverlappingImportWarning(afterImport, [lost], 20_000)).toBeNull();
  });

  it("restores the imported cluster up to its import, and never falls back to the other cluster", () => {
    const listIds = (second: number) =>
      selectChainsForTime(afterImport, [replacement, lost], second * 1000).map(({ id }) => id);
    expect([20, 32, 38, 45, 55].map(listIds)).toEqual([["lost"], ["lost"], ["new"], ["new"], []]);
  });

  it("names the cluster to read, preferring the same name and then the requested time", () => {
    const getAdvice = (...others: ArchiveChain[]) =>
      formatAdvice(adviseOnArchiveTime(owner, { restorable: [replacement], others }, 20_000));
    const [later, renamed] = [createChain("later", 41, 45), createChain("x", 0, 60, "blog")];
    expect(getAdvice(renamed, later, lost)).toContain("--from-cluster shop-lost");
    expect(getAdvice(lost, createChain("rehearsal", 10, 40))).toContain("--from-cluster NAME");
    expect(getAdvice(renamed, later)).toContain("--from-cluster shop-later");
    expect(getAdvice(renamed)).toContain("--from-cluster blog-x");
    expect(getAdvice()).toMatch(/^choose a time from .*\(shop-new, this cluster\)$/);
  });
});
