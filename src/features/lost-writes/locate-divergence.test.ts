import { describe, expect, it } from "vitest";
import type { DivergencePoint } from "../../state/lost-writes-store.ts";
import { AofScanner } from "../../redis/aof-format.ts";
import { locateDivergenceInAof, type IncrementalAofFile } from "./locate-divergence.ts";
import { fingerprintCommand } from "./record-divergence.ts";

const encodeCommand = (...args: string[]) =>
  `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join("")}`;
const encodeSet = (key: string) => encodeCommand("SET", key, "v");

/** Size of the base file. No command has this length. */
const BASE_BYTES = 1_001;

/** Creates an incremental file that is read in small chunks, as from a disk. */
function createIncrement(text: string): IncrementalAofFile {
  async function* read() {
    for (let offset = 0; offset < text.length; offset += 7) yield Buffer.from(text.slice(offset, offset + 7));
  }
  return { bytes: text.length, read: async () => read() };
}

function getFingerprints(...commands: string[]): string[] {
  const fingerprints: string[] = [];
  const scan = new AofScanner({
    maxArgBytes: 256,
    onCommand: (each) => fingerprints.push(fingerprintCommand(each)),
  });
  scan.push(Buffer.from(commands.join("")));
  return fingerprints;
}

function createDivergence(
  place: DivergencePoint["aofPosition"],
  ending: string[],
  around: DivergencePoint["checkpoints"] = null,
): DivergencePoint {
  return {
    epoch: 1,
    from: "a",
    to: "b",
    at: 0,
    offset: 0,
    aofPosition: place,
    checkpoints: around,
    lastSharedCommands: ending,
    db: null,
    minLostChanges: 0,
    replId: null,
    didFullResync: null,
  };
}

/** Returns the content of the old master's files after the divergence point, or null if it is not found. */
async function findLostText(divergence: DivergencePoint, ...files: string[]): Promise<string | null> {
  const position = await locateDivergenceInAof(divergence, {
    baseBytes: BASE_BYTES,
    increments: files.map(createIncrement),
  });
  if (position === null) return null;
  return [files[position.fileIndex]?.slice(position.byteOffset), ...files.slice(position.fileIndex + 1)].join(
    "",
  );
}

const createCheckpoint = (text: string, commands: number, rewritten = BASE_BYTES) => ({
  bytes: (rewritten === 0 ? 0 : BASE_BYTES) + text.length,
  baseBytes: rewritten,
  commands,
  observedAt: 0,
});

describe("locating the divergence point", () => {
  const incr = encodeCommand("INCR", "same");

  it("counts commands from a checkpoint, even if all commands are identical", async () => {
    const before = incr.repeat(5);
    const divergence = createDivergence(createCheckpoint(before, 3), getFingerprints(incr, incr, incr));
    expect(await findLostText(divergence, before + incr.repeat(3) + incr.repeat(2))).toBe(incr.repeat(2));
    // A server that started without files excludes its base file from the size.
    const fresh = createDivergence(createCheckpoint(before, 3, 0), getFingerprints(incr, incr, incr));
    expect(await findLostText(fresh, before + incr.repeat(5))).toBe(incr.repeat(2));
  });

  it("finds a point at the checkpoint, at the end of the file, or in the next file", async () => {
    const before = encodeSet("a");
    expect(
      await findLostText(createDivergence(createCheckpoint(before, 0), []), before + encodeSet("b")),
    ).toBe(encodeSet("b"));
    expect(await findLostText(createDivergence(createCheckpoint(before, 0), []), before)).toBe("");
    const next = createDivergence(
      createCheckpoint(before, 2),
      getFingerprints(encodeSet("b"), encodeSet("c")),
    );
    expect(
      await findLostText(
        next,
        before + encodeSet("b"),
        encodeCommand("SELECT", "0") + encodeSet("c") + encodeSet("d"),
      ),
    ).toBe(encodeSet("d"));
    // The master was killed before it wrote everything that its replicas had received.
    expect(await findLostText(next, before + encodeSet("b"))).toBe("");
  });

  it("matches the last shared commands if the files were rewritten since the checkpoint", async () => {
    const ending = getFingerprints(encodeSet("x"), encodeSet("y"), encodeSet("z"));
    const text =
      encodeSet("z") + encodeSet("x") + encodeSet("y") + encodeSet("z") + encodeSet("lost") + encodeSet("z");
    expect(await findLostText(createDivergence(null, ending), text)).toBe(encodeSet("lost") + encodeSet("z"));
    // The same fallback applies if the checkpoint is wrong.
    expect(await findLostText(createDivergence(createCheckpoint(encodeSet("z"), 1), ending), text)).toBe(
      encodeSet("lost") + encodeSet("z"),
    );
    expect(await findLostText(createDivergence(null, ending), encodeSet("other"))).toBeNull();
    expect(await findLostText(createDivergence(null, []), encodeSet("other"))).toBeNull();
  });

  describe("estimation from byte counts when the shared commands are unavailable", () => {
    const pingBytes = encodeCommand("PING").length;
    const [before, common, unreplicated] = [
      encodeSet("a"),
      encodeSet("b") + encodeSet("c"),
      encodeSet("d") + encodeSet("e"),
    ];
    const createBounds = (stream: number, after: NonNullable<DivergencePoint["checkpoints"]>["after"]) => ({
      bytes: BASE_BYTES + before.length,
      baseBytes: BASE_BYTES,
      observedAt: 0,
      streamBytes: stream,
      after,
    });
    const createSecondObservation = (text: string, overheadBytes: number) => ({
      bytes: BASE_BYTES + before.length + text.length,
      streamBytes: text.length + overheadBytes,
    });
    const files = [before + common, encodeCommand("SELECT", "0") + unreplicated];
    const locate = async (bounds: DivergencePoint["checkpoints"]) =>
      locateDivergenceInAof(createDivergence(null, [], bounds), {
        baseBytes: BASE_BYTES,
        increments: files.map(createIncrement),
      });

    it("finds the exact position if the stream contained only writes", async () => {
      const bounds = createBounds(common.length, createSecondObservation(common, 0));
      expect(await findLostText(createDivergence(null, [], bounds), ...files)).toBe(files[1]);
      expect(await locate(bounds)).toMatchObject({ uncertainCommands: 0 });
    });

    it("errs on the early side if the position of other stream traffic is unknown", async () => {
      const bounds = createBounds(common.length + pingBytes, createSecondObservation(common, pingBytes));
      expect(await findLostText(createDivergence(null, [], bounds), ...files)).toBe(files[1]);
      const select = encodeCommand("SELECT", "0");
      const late = createBounds(
        common.length,
        createSecondObservation(common + select + encodeSet("d"), pingBytes - select.length),
      );
      expect(await findLostText(createDivergence(null, [], late), ...files)).toBe(encodeSet("c") + files[1]);
      expect(await locate(late)).toMatchObject({ uncertainCommands: 1 });
      // There is no second observation.
      const unbounded = createBounds(common.length, null);
      expect(await findLostText(createDivergence(null, [], unbounded), ...files)).toBe(common + files[1]);
      expect(await locate(unbounded)).toMatchObject({ uncertainCommands: 2 });
    });

    it("returns null if the files were rewritten since the observation", async () => {
      expect(await locate({ ...createBounds(1, null), bytes: BASE_BYTES - 1 })).toBeNull();
    });
  });
});
