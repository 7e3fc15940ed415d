import { cpSync, readdirSync, readlinkSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { ArchiveFixture } from "../../../../test/support/recovery/archive-fixture.ts";
import { ArchiveReader, type ReadRange } from "./archive-reader.ts";
import { tryOrNull } from "../../../base/errors.ts";

const { signal } = new AbortController();
const createDir = () => mkdtempDisposableSync(join(tmpdir(), "vedette-reader-"));

async function readText(reader: ArchiveReader, range: ReadRange): Promise<string> {
  using dir = createDir();
  let text = "";
  for await (const batch of reader.read({ identities: [], action: "reading", signal, dir: dir.path }, range))
    for await (const chunk of batch.read()) text += String(chunk);
  return text;
}

it.each([0, 200_000])("reads from any byte, with values of %d bytes", async (valueBytes) => {
  const archive = Object.assign(new ArchiveFixture(), { valueBytes });
  await archive.extend(3);
  const { chain, store } = archive;
  const all = archive.getCommandsUpTo(chain.until);
  for (const bytes of [0, 1, all.length / 3, all.length - 1, all.length])
    expect(await readText(new ArchiveReader(store), { from: { chain, bytes } })).toBe(all.slice(bytes));
});

it("downloads a bounded number of segments ahead, in files without a name, which it closes when its consumer stops", async () => {
  const archive = Object.assign(new ArchiveFixture(), { valueBytes: 200_000 });
  await archive.extend(30);
  const open = vi.spyOn(archive.store, "open");
  using dir = createDir();
  const request = { identities: [], action: "reading", signal, dir: dir.path };
  const countOpenFiles = () =>
    readdirSync("/proc/self/fd").filter((fd) =>
      tryOrNull(() => readlinkSync(`/proc/self/fd/${fd}`))?.startsWith(dir.path),
    ).length;
  let count = 0;
  for await (const _ of new ArchiveReader(archive.store).read(request, {
    from: { chain: archive.chain, bytes: 0 },
  })) {
    await expect
      .poll(() => open.mock.calls.filter(([name]) => name.includes(".aof")).length)
      .toBe(16 + count);
    expect([countOpenFiles(), readdirSync(dir.path)]).toEqual([16, []]);
    if (++count === 10) break;
  }
  expect([count, countOpenFiles()]).toEqual([10, 0]);
});

it("reads no index page again while it follows a chain", async () => {
  const archive = new ArchiveFixture();
  await archive.extend(39);
  const reader = new ArchiveReader(archive.store);
  let text = await readText(reader, { from: { chain: archive.chain, bytes: 0 } });
  for (let run = 0; run < 3; run++) {
    await archive.extend(1);
    using list = vi.spyOn(archive.store, "list");
    text += await readText(reader, { from: { chain: archive.chain, bytes: text.length } });
    expect(list).not.toHaveBeenCalled();
  }
  expect(text).toBe(archive.getCommandsUpTo(archive.chain.until));
});

it("reads no command twice where the next chain overlaps, and waits for one that is behind", async () => {
  const [old, next] = [new ArchiveFixture(), new ArchiveFixture()];
  await old.extend(3);
  const read = async () => {
    cpSync(next.dir, old.dir, { recursive: true });
    return readText(new ArchiveReader(old.store), {
      from: { chain: old.chain, bytes: 0 },
      through: [next.chain],
    });
  };
  await next.extend(2);
  expect(await read()).toBe(old.getCommandsUpTo(old.chain.until));
  await next.extend(3);
  expect(await read()).toBe(next.getCommandsUpTo(next.chain.until));
});

it("does not take a position for the end of a chain whose manifest lacks a segment of the unread size", async () => {
  const [old, next] = [new ArchiveFixture(), new ArchiveFixture()];
  await old.extend(3);
  const bytes = old.getCommandsUpTo(old.chain.until - 3_000).length;
  await next.extend(4);
  cpSync(next.dir, old.dir, { recursive: true });
  const from = { chain: { ...old.chain, segments: old.chain.segments.toSpliced(1, 1) }, bytes };
  const reader = new ArchiveReader(old.store);
  await expect.soft(readText(reader, { from, through: [next.chain] })).rejects.toThrow("does not continue");
  expect.soft(await reader.convert(from, next.chain)).toBeNull();
  expect((await reader.getTimes(from, true)).completeUntil).toBe(old.chain.from + 1_000);
});
