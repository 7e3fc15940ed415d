import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { CommandDigest, locateDivergenceInAof } from "./locate-divergence.ts";
import type { Divergence } from "../../state/failover-entries.ts";

const BASE = { bytes: 1_001, modifiedAtMs: 10 };
const [SELECT, INCR, SET] = ["SELECT 3", "INCR same", "SET other v"];
const encode = (commands: string[]) =>
  Buffer.concat(commands.map((each) => encodeRespCommand(each.split(" "))));

/**
 * Returns the commands after the divergence point and their database, or null if the point is not found.
 *
 * @param observed the commands in the AOF at the checkpoint
 * @param shared the later commands that the new master received
 */
async function findTail(
  files: string[][],
  observed: string[],
  shared: string[],
  change: Partial<Divergence["aof"]> = {},
) {
  const digest = new CommandDigest();
  for (const command of shared) digest.add({ argv: command.split(" ").map((arg) => Buffer.from(arg)) });
  const bytes = BASE.bytes + encode(observed).length;
  const checkpoint = {
    bytes,
    baseBytes: BASE.bytes,
    lastBytes: bytes,
    observedAt: 20,
    commands: digest.commands,
    digest: digest.finish(),
    ...change,
  };
  const contents = files.map(encode);
  const increments = contents.map((content) => ({
    bytes: content.length,
    read: async () => Readable.from([content]),
  }));
  const position = await locateDivergenceInAof(checkpoint, { base: BASE, increments });
  if (position === null) return null;
  return {
    db: position.db,
    tail: Buffer.concat(contents.slice(position.fileIndex)).subarray(position.byteOffset),
  };
}

it("counts commands from the checkpoint, even if all commands are identical", async () => {
  const file = [SELECT, INCR, INCR, INCR, INCR, INCR];
  expect(await findTail([file], [SELECT, INCR], [INCR, "PING", INCR])).toEqual({
    db: 3,
    tail: encode([INCR, INCR]),
  });
});

it("finds a point at the checkpoint, at the start or end of a file, and in the next file", async () => {
  expect((await findTail([[SELECT, INCR, SET]], [SELECT, INCR], []))?.tail).toEqual(encode([SET]));
  expect((await findTail([[SELECT, SET]], [], []))?.tail).toEqual(encode([SELECT, SET]));
  expect((await findTail([[SELECT, INCR]], [SELECT], [INCR]))?.tail).toEqual(encode([]));
  const files = [
    [SELECT, INCR],
    [SELECT, INCR, SET],
  ];
  expect((await findTail(files, [SELECT], [INCR, INCR]))?.tail).toEqual(encode([SET]));
  expect((await findTail(files, [SELECT, INCR, SELECT, INCR], []))?.tail).toEqual(encode([SET]));
});

it("excludes the first base file from the size of a server that started without files", async () => {
  const change = { baseBytes: 0, bytes: encode([SELECT]).length, lastBytes: 0 };
  expect((await findTail([[SELECT, INCR, SET]], [], [INCR], change))?.tail).toEqual(encode([SET]));
});

it.each<[string, string[], Partial<Divergence["aof"]>]>([
  ["an earlier shared command differs", [SET, INCR], {}],
  ["the files end before the shared commands", [INCR, INCR, INCR, INCR], {}],
  ["the files are smaller than they were observed to be", [INCR], { lastBytes: 9_999 }],
  ["the base file is newer than the checkpoint", [INCR], { observedAt: 9 }],
  ["the checkpoint is inside a command", [], { bytes: BASE.bytes + 5 }],
])("finds no point if %s", async (_, shared, change) => {
  expect(await findTail([[SELECT, INCR, INCR, INCR]], [SELECT], shared, change)).toBeNull();
});
