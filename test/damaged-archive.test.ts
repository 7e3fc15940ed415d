// Every consumer of the archive must stop at the same place, whatever is wrong with a segment.
import { copyFileSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Writable } from "node:stream";
import { expect, it } from "vitest";
import { AofScanner } from "../src/data/commands/aof-scanner.ts";
import {
  type ArchiveChain,
  type ChainSegment,
  formatArchiveTime,
  isIndexPageFile,
} from "../src/data/archive/format/archive-chain.ts";
import { ArchiveFixture, CHAIN_START } from "./support/recovery/archive-fixture.ts";
import { ArchiveFollower } from "../src/features/undo/archive-follower.ts";
import { ArchiveReader } from "../src/data/archive/read/archive-reader.ts";
import { DamagedBackupError } from "../src/data/store/checked-download.ts";
import { FeedSession } from "../src/features/standby/feed-session.ts";
import { checkChain } from "../src/data/archive/check/check-chain.ts";
import { createCommandTable } from "./support/fixtures/command-table.ts";
import { createSeededRandom } from "./support/seeded-random.ts";
import { dividePeriod } from "../src/data/archive/read/plan-reading.ts";
import {
  listChainFiles,
  readChainIndex,
  writeAofChainManifest,
} from "../src/data/archive/format/chain-store.ts";
import { listDamageReports } from "../src/data/archive/check/damage-decision.ts";
import { pageSegments } from "../src/data/archive/format/chain-index.ts";
import { scanWrites } from "../src/features/undo/scan-writes.ts";

const { signal } = new AbortController();

/** Each damages the segment at `index`, which is not the last one, and returns what the manifest and the pages then list. */
const DAMAGES: Record<
  string,
  (all: readonly ChainSegment[], index: number, paths: string[]) => readonly ChainSegment[]
> = {
  unlisted: (all, index) => all.toSpliced(index, 1),
  repeated: (all, index) => all.toSpliced(index, 0, all[index === 0 ? 1 : index - 1]!),
  reordered: (all, index) => all.toSpliced(index, 2, all[index + 1]!, all[index]!),
  shifted: (all, index) =>
    all.with(index, { ...all[index]!, start: all[index]!.start + 1, end: all[index]!.end + 1 }),
  deleted: (all, index, paths) => (rmSync(paths[index]!), all),
  "replaced by its successor": (all, index, paths) => (copyFileSync(paths[index + 1]!, paths[index]!), all),
  altered: (all, index, paths) => {
    const bytes = readFileSync(paths[index]!);
    writeFileSync(paths[index]!, bytes.with(bytes.length >> 1, bytes[bytes.length >> 1]! ^ 1));
    return all;
  },
};

/** Writes the manifest and the pages of a list of segments, as the archiver would. */
async function writeIndex(archive: ArchiveFixture, segments: readonly ChainSegment[]): Promise<void> {
  for (const name of (await listChainFiles(archive.store, archive.chain.id)).keys())
    if (isIndexPageFile(archive.chain.id, name)) await archive.store.delete(name);
  let chain: ArchiveChain = { ...archive.chain, paged: undefined, segments: [] };
  for (const segment of segments) {
    const page = pageSegments(chain);
    if (page !== null) await archive.store.replace(page.file, page.text);
    chain = page?.chain ?? chain;
    chain = { ...chain, segments: [...chain.segments, segment] };
  }
  await writeAofChainManifest(archive.store, (archive.chain = chain));
}

type Consumer = (archive: ArchiveFixture, dir: string, onKey: (key: string) => void) => Promise<unknown>;

const createKeyScanner = (onKey: (key: string) => void) =>
  new AofScanner({ maxArgBytes: 16, onCommand: ({ argv: [, key] }) => key && onKey(String(key)) });
const createFilter = (from: number, until: number) => ({
  from,
  until,
  periods: [{ from, until }],
  patterns: [Buffer.from("*")],
  databases: null,
  commands: null,
});

/** Each reads the whole chain, and passes on the key of each write that it would use. A key is the second of its write. */
const CONSUMERS: Record<string, Consumer> = {
  async undo({ ctx, store, owner, chain }, dir, onKey) {
    const record = { chain: chain.id, restorableUntil: chain.until };
    const runtime = { ...ctx.runtime, store: { ...ctx.runtime.store, read: async () => record as never } };
    const filter = createFilter(chain.from + 1_000, chain.from + 1_000);
    const follower = await ArchiveFollower.open({
      ctx: { ...ctx, runtime },
      store,
      owner,
      dir,
      filter,
      signal,
      identities: [],
      action: "undoing",
      isDryRun: true,
    });
    const scanner = createKeyScanner(onKey);
    for await (const chunk of follower.readNewCommands()) scanner.push(chunk);
  },
  async "backup writes"({ store, chain }, dir, onKey) {
    const request = { store, dir, signal, identities: [], action: "listing" };
    const filter = createFilter(chain.from, chain.until);
    await Array.fromAsync(
      scanWrites(request, dividePeriod([chain], filter), createCommandTable(), filter, ({ command }) =>
        onKey(String(command.argv[1])),
      ),
    );
  },
  async standby({ store, chain }, dir, onKey) {
    const scanner = createKeyScanner(onKey);
    const socket = new Writable({ write: (chunk: Buffer, _, done) => done(void scanner.push(chunk)) });
    const session = new FeedSession(
      socket as Socket,
      () => ({ store, dir, identities: [], action: "following" }),
      { chain, bytes: 0 },
    );
    await session.sendCommands(
      new ArchiveReader(store),
      chain,
      { table: createCommandTable(), databases: 16 },
      async () => {},
    );
  },
};

it.each(
  Object.keys(DAMAGES).flatMap((kind, index) => [0, 1, 2].map((run) => [kind, 3 * index + run] as const)),
)(
  "stops every consumer at a segment that is %s, and names the last complete time (seed %d)",
  async (kind, seed) => {
    const random = createSeededRandom(seed);
    const archive = new ArchiveFixture();
    archive.valueBytes = seed % 3 === 0 ? 140_000 : 0;
    const count = 3 + Math.floor(random() * (archive.valueBytes > 0 ? 5 : 45));
    await archive.extend(count);
    const { store } = archive;
    const { segments } = await readChainIndex(
      store,
      archive.chain,
      await listChainFiles(store, archive.chain.id),
    );
    const index = Math.floor(random() * (count - 1));
    await writeIndex(
      archive,
      DAMAGES[kind]!(
        segments,
        index,
        segments.map(({ file }) => join(archive.dir, file)),
      ),
    );

    // Each segment has two seconds. Without the index's times for the next segment, the last of them may be incomplete.
    const intactKeys = Array.from({ length: 2 * index }, (_, second) => String(CHAIN_START + second));
    const isListed = ["deleted", "replaced by its successor", "altered"].includes(kind);
    const last = (CHAIN_START + 2 * index - (isListed ? 1 : 2)) * 1000;
    const limit = `cannot restore ${index === 0 ? "any time" : `a time after ${formatArchiveTime(last)}`}`;
    for (const [name, consume] of Object.entries(CONSUMERS)) {
      using dir = mkdtempDisposableSync(join(tmpdir(), "vedette-damage-"));
      const keys: string[] = [];
      const error = await consume(archive, dir.path, (key) => keys.push(key)).catch((each: unknown) => each);
      expect([name, String(error), keys]).toEqual([name, expect.stringContaining(limit), intactKeys]);
      expect(error).toBeInstanceOf(DamagedBackupError);
    }
    for (const time of [last + 1_000, archive.chain.until])
      if (time >= archive.chain.from) await expect(archive.rebuild(time)).rejects.toThrow(limit);
    const restored = index === 0 ? "" : await archive.rebuild(last);
    expect(restored).toBe(index === 0 ? "" : archive.getCommandsUpTo(last));
    const checked = await checkChain(store, archive.chain, { depth: "content", signal });
    expect(listDamageReports([checked])).toMatchObject([{ message: expect.stringContaining(limit) }]);
  },
);

it("finds a gap in the manifest from a listing alone, even if it ends an AOF file", async () => {
  const archive = new ArchiveFixture();
  await archive.extend(3);
  const [first, , third] = archive.chain.segments;
  const inNextFile = {
    ...third!,
    aof: "appendonly.aof.2.incr.aof",
    start: 0,
    end: third!.end - third!.start,
  };
  await writeIndex(archive, [first!, inNextFile]);
  const { damage } = await checkChain(archive.store, archive.chain, { depth: "listing", signal });
  expect(damage).toEqual({ file: third!.file, problem: "order", from: (CHAIN_START + 1) * 1000 });
});
