import {
  appendFileSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, it, vi } from "vitest";
import { ArchiveFixture, CHAIN_START } from "../../../../test/support/recovery/archive-fixture.ts";
import { INCIDENTS_RECORD } from "../../../state/incident-record.ts";
import { StoreAccessError } from "../../store/backup-store.ts";
import { DamagedBackupError } from "../../store/checked-download.ts";
import { readArchiveEnd } from "../read/latest-time.ts";
import { formatArchiveTime, listRecoveryWindows } from "../format/archive-chain.ts";
import { readAofChainCatalog, readAofChainManifest, writeAofChainManifest } from "../format/chain-store.ts";
import { checkArchive, recordArchiveDamage, type ArchiveCheckOptions } from "./check-archive.ts";

const signal = new AbortController().signal;

async function createArchive(runs = 24) {
  const archive = new ArchiveFixture();
  await archive.extend(runs);
  return archive;
}

async function check(archive: ArchiveFixture, options: Partial<ArchiveCheckOptions> = {}) {
  const { ctx, store, owner } = archive;
  const catalog = await readAofChainCatalog(store, owner);
  const result = await checkArchive({ store, owner }, catalog, { depth: "listing", signal, ...options });
  const clock = { ...ctx.clock, now: () => archive.chain.until };
  await recordArchiveDamage({ ctx: { ...ctx, clock }, store, owner }, catalog.own, result, signal);
  return result;
}

const listIncidents = async ({ ctx }: ArchiveFixture) =>
  (await ctx.runtime.store.read(INCIDENTS_RECORD)) ?? [];

function flipBit(path: string, modifiedAtMs = Date.now() + 60_000): void {
  const bytes = readFileSync(path);
  bytes[bytes.length >> 1]! ^= 1;
  writeFileSync(path, bytes);
  utimesSync(path, new Date(modifiedAtMs), new Date(modifiedAtMs));
}

const DAMAGE = {
  deleted: (path: string) => rmSync(path),
  truncated: (path: string) => truncateSync(path, 9),
  emptied: (path: string) => truncateSync(path, 0),
  extended: (path: string) => appendFileSync(path, "x"),
  overwritten: (path: string) => flipBit(path),
};

describe.each(Object.entries(DAMAGE))("a segment that was %s", (_, damage) => {
  it.each([7, 23])(
    "ends the range, and a restore names it with the last time (number %i)",
    async (number) => {
      const archive = await createArchive();
      const file = basename(archive.getSegmentPath(number));
      damage(archive.getSegmentPath(number));
      const last = (CHAIN_START + 2 * (number - 1) - 1) * 1000;
      const result = await check(archive);
      expect(result.damage).toMatchObject([{ file, restorableUntil: last }]);
      expect(listRecoveryWindows(result.chains)).toEqual([{ from: CHAIN_START * 1000, until: last }]);
      expect(await archive.rebuild(last)).toBe(archive.getCommandsUpTo(last));
      const error: unknown = await archive.rebuild(last + 1_000).catch((each: unknown) => each);
      expect(error).toBeInstanceOf(DamagedBackupError);
      expect(String(error)).toMatch(new RegExp(`${file} .* after ${formatArchiveTime(last)}`));
    },
  );
});

it("names the first of several consecutive segments that were overwritten", async () => {
  const archive = await createArchive(8);
  for (const number of [3, 4, 5]) flipBit(archive.getSegmentPath(number));
  expect((await check(archive)).damage).toMatchObject([{ file: basename(archive.getSegmentPath(3)) }]);
});

it("reads neither pages nor segments of an intact chain", async () => {
  const archive = await createArchive();
  const [read, open] = [vi.spyOn(archive.store, "read"), vi.spyOn(archive.store, "open")];
  expect(await check(archive)).toMatchObject({ damage: [], unchecked: [] });
  expect([read.mock.calls.length, open.mock.calls.length]).toEqual([1, 0]);
});

it.each(["deleted", "truncated"] as const)(
  "restores the segments before an index page that was %s",
  async (kind) => {
    const archive = await createArchive(65);
    const { previous } = JSON.parse(readFileSync(join(archive.dir, archive.chain.paged!.lastPage), "utf8"));
    DAMAGE[kind](join(archive.dir, previous));
    const last = (CHAIN_START + 38) * 1000;
    expect((await check(archive)).damage).toMatchObject([{ file: previous, restorableUntil: last }]);
    expect(await archive.rebuild(last)).toBe(archive.getCommandsUpTo(last));
    await expect(archive.rebuild(last + 1_000)).rejects.toThrow(previous);
  },
);

it("restores no time from a chain whose base or manifest is gone or corrupted", async () => {
  const archive = await createArchive(2);
  const [base, manifest] = [archive.chain.base.file, `${archive.chain.id}.json`];
  rmSync(join(archive.dir, base));
  const { chains, damage } = await check(archive);
  expect([listRecoveryWindows(chains), damage]).toMatchObject([[], [{ file: base, restorableUntil: null }]]);
  for (const kind of ["truncated", "deleted"] as const) {
    DAMAGE[kind](join(archive.dir, manifest));
    expect((await check(archive)).damage).toMatchObject([{ file: manifest, restorableUntil: null }]);
  }
  expect(await listIncidents(archive)).toHaveLength(2);
});

describe("the newest of two chains", () => {
  async function createChains() {
    const archive = await createArchive(2);
    const older = JSON.stringify(archive.chain).replaceAll("-080000-", "-070000-");
    writeFileSync(join(archive.dir, `${archive.chain.id.replace("-080000-", "-070000-")}.json`), older);
    await archive.extend(2);
    return { archive, older, file: `${archive.chain.id}.json` };
  }

  it("is damaged if the other chain's manifest has replaced its own", async () => {
    const { archive, older, file } = await createChains();
    writeFileSync(join(archive.dir, file), older);
    expect((await check(archive)).damage).toContainEqual(expect.objectContaining({ file }));
    await expect(readArchiveEnd(archive, "restoring", () => {})).rejects.toThrow(file);
  });

  it("is not skipped if the store fails while its missing manifest is checked", async () => {
    const { archive, file } = await createChains();
    const read = archive.store.read.bind(archive.store);
    let reads = 0;
    vi.spyOn(archive.store, "read").mockImplementation(async (name, maxBytes) => {
      if (name !== file) return read(name, maxBytes);
      if (++reads > 1) throw new StoreAccessError("503");
      return null;
    });
    await expect(readArchiveEnd(archive, "restoring", () => {})).rejects.toThrow("503");
  });
});

it("refuses latest if a chain without a manifest was stored later, although its ID is lower", async () => {
  const archive = await createArchive(2);
  const id = archive.chain.id.replace("-080000-", "-075959-");
  const path = join(archive.dir, `${id}.000001.aof.gz`);
  writeFileSync(path, "segment");
  flipBit(path, 0);
  expect(await readArchiveEnd(archive, "restoring", () => {})).toBe(archive.chain.until);
  flipBit(path);
  await expect(readArchiveEnd(archive, "restoring", () => {})).rejects.toThrow(`${id}.json is missing`);
});

it("refuses latest if a later chain is gone that the manifest or the cluster's record names", async () => {
  const archive = await createArchive(2);
  const { id, until } = archive.chain;
  const chain = id.replace("-080000-", "-090000-");
  const readEnd = (position: Parameters<typeof readArchiveEnd>[3] = null) =>
    readArchiveEnd(archive, "restoring", () => {}, position);
  const refusal = {
    message: expect.stringContaining(`cannot find the newer chain ${chain}`),
    next: expect.stringContaining(`replace latest with ${formatArchiveTime(until)}`),
  };
  const position = { location: archive.store.location, chain, restorableUntil: until + 2_000 };
  await expect(readEnd(position)).rejects.toMatchObject(refusal);
  for (const change of [{ chain: id }, { location: "/elsewhere" }, { restorableUntil: until }])
    expect(await readEnd({ ...position, ...change })).toBe(until);
  await writeAofChainManifest(archive.store, { ...archive.chain, successor: chain, ended: "it is large" });
  await expect(readEnd()).rejects.toMatchObject(refusal);
});

it("refuses latest if an earlier version of the manifest was put back, but not after a killed run", async () => {
  const archive = await createArchive(2);
  const path = join(archive.dir, `${archive.chain.id}.json`);
  const [earlier, { until }] = [readFileSync(path), archive.chain];
  const readEndAfterOneMoreRun = async (): Promise<number> => {
    await archive.extend(1);
    writeFileSync(path, earlier);
    return readArchiveEnd(archive, "restoring", () => {});
  };
  for (let segment = 1; segment <= 2; segment++) expect(await readEndAfterOneMoreRun()).toBe(until);
  await expect(readEndAfterOneMoreRun()).rejects.toThrow("is an earlier version");
});

it("does not take the base of a chain that is starting for damage", async () => {
  expect((await check(new ArchiveFixture())).damage).toEqual([]);
});

it("remembers bit rot that only the content shows, once, until the file is put back", async () => {
  const archive = await createArchive();
  const path = archive.getSegmentPath(10);
  const original = readFileSync(path);
  flipBit(path, 0);
  expect((await check(archive)).damage).toEqual([]);
  for (const depth of ["content", "listing"] as const)
    expect((await check(archive, { depth })).damage).toMatchObject([{ file: basename(path) }]);
  expect(await listIncidents(archive)).toMatchObject([{ kind: "archive-damage" }]);
  expect((await readAofChainManifest(archive.store, archive.chain.id))?.ended).toContain(basename(path));
  writeFileSync(path, original);
  expect((await check(archive)).damage).toEqual([]);
  expect((await readAofChainManifest(archive.store, archive.chain.id))?.damage).toBeUndefined();
});

it("opens another incident if a file is lost again after it was put back and acknowledged", async () => {
  const archive = await createArchive(3);
  const path = archive.getSegmentPath(2);
  const original = readFileSync(path);
  rmSync(path);
  await check(archive);
  const acknowledgment = { by: "operator", at: 1, reason: "known" };
  const acknowledged = (await listIncidents(archive)).map((each) => ({ ...each, acknowledgment }));
  await archive.ctx.runtime.store.write(INCIDENTS_RECORD, acknowledged);
  await check(archive);
  writeFileSync(path, original);
  await check(archive);
  expect(await listIncidents(archive)).toEqual(acknowledged);
  rmSync(path);
  await check(archive);
  await check(archive);
  expect((await listIncidents(archive)).map((each) => each.acknowledgment)).toEqual([
    acknowledgment,
    undefined,
  ]);
});

it("finds no damage and records nothing while the store fails, or a host does not reply", async () => {
  const archive = await createArchive(3);
  const before = readdirSync(archive.dir).map((name) => readFileSync(join(archive.dir, name), "hex"));
  const open = vi.spyOn(archive.store, "open").mockRejectedValue(new StoreAccessError("503"));
  await expect(check(archive, { depth: "content" })).rejects.toThrow("503");
  await expect(archive.rebuild(CHAIN_START * 1000)).rejects.toBeInstanceOf(StoreAccessError);
  open.mockRestore();
  vi.spyOn(archive.store, "list").mockResolvedValue([]);
  Object.assign(archive.store, { isListingComplete: async () => false });
  expect(await check(archive)).toMatchObject({ damage: [], unchecked: [{ chain: archive.chain.id }] });
  await expect(archive.rebuild(CHAIN_START * 1000)).rejects.toBeInstanceOf(StoreAccessError);
  expect(await listIncidents(archive)).toEqual([]);
  expect(readdirSync(archive.dir).map((name) => readFileSync(join(archive.dir, name), "hex"))).toEqual(
    before,
  );
});

it("records no incident for a chain that has left the retention period, and may be half deleted", async () => {
  const archive = await createArchive(3);
  rmSync(archive.getSegmentPath(3));
  archive.chain = { ...archive.chain, until: archive.chain.until + 8 * 86_400_000 };
  expect((await check(archive)).damage).toHaveLength(1);
  expect(await listIncidents(archive)).toEqual([]);
});
