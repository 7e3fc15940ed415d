import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { ArchiveFixture, CHAIN_START } from "../../../../test/support/recovery/archive-fixture.ts";
import { countSegments, getAofChainBytes, listChainWindows, listRecoveryWindows } from "./archive-chain.ts";
import { deleteAofChain } from "./chain-store.ts";
import { checkChain } from "../check/check-chain.ts";

const signal = new AbortController().signal;

it("keeps the manifest so small that a day of runs at 10 s uploads less than 50 MB of index", async () => {
  const archive = new ArchiveFixture();
  const manifestBytes: number[] = [];
  for (let run = 0; run < 80; run++) {
    await archive.extend(1);
    manifestBytes.push(statSync(join(archive.dir, `${archive.chain.id}.json`)).size);
  }
  const sum = (sizes: number[]) => sizes.reduce((total, bytes) => total + bytes, 0);
  expect(sum(manifestBytes.slice(60))).toBeLessThan(1.02 * sum(manifestBytes.slice(20, 40)));
  expect(((sum(manifestBytes) + archive.chain.paged!.pageBytes) / 80) * 8_640).toBeLessThan(50e6);
  const data = readdirSync(archive.dir).filter((name) => /\.(aof|rdb)/.test(name));
  expect(countSegments(archive.chain)).toBe(80);
  expect(getAofChainBytes(archive.chain)).toBe(
    sum(data.map((name) => statSync(join(archive.dir, name)).size)),
  );
});

it("restores exactly the commands of any second, across pages, and deletes the pages with the chain", async () => {
  const archive = new ArchiveFixture();
  await archive.extend(45);
  for (const offset of [0, 38, 39, 40, 41, 79, 80, 89]) {
    const time = (CHAIN_START + offset) * 1000;
    expect(await archive.rebuild(time)).toBe(archive.getCommandsUpTo(time));
  }
  await deleteAofChain(archive.store, archive.chain, signal);
  expect(readdirSync(archive.dir)).toEqual([]);
});

it("ignores the segments and pages of a run on another host that did not write the manifest", async () => {
  const archive = new ArchiveFixture();
  await archive.extend(19, "a");
  const forked = archive.chain;
  await archive.extend(2, "a");
  const other = await archive.archiveOn("b", forked);
  await archive.extend(1, "a");
  await archive.archiveOn("b", other);
  expect(readdirSync(archive.dir).filter((name) => name.includes(".index-"))).toHaveLength(2);
  expect(
    (await checkChain(archive.store, archive.chain, { depth: "listing", signal })).damage,
  ).toBeUndefined();
  const { until } = listRecoveryWindows([archive.chain])[0]!;
  expect(await archive.rebuild(until)).toBe(archive.getCommandsUpTo(until));
});

it("keeps a delay that held back a write when its segment is paged, and drops one that did not", async () => {
  const archive = new ArchiveFixture();
  await archive.extend(5);
  const idleFrom = archive.chain.until;
  const delays = [
    { from: idleFrom - 6_000, until: idleFrom - 4_000 },
    { from: idleFrom + 2_000, until: idleFrom + 4_000 },
  ];
  archive.chain = { ...archive.chain, until: idleFrom + 10_000, delays };
  await archive.extend(20);
  expect(listChainWindows(archive.chain)).toEqual([
    { from: CHAIN_START * 1000, until: idleFrom - 7_000 },
    { from: idleFrom - 4_000, until: archive.chain.until - 1_000 },
  ]);
});
