import { describe, expect, it } from "vitest";
import type { Parting } from "../../runtimes/lost-writes.ts";
import { AofScan } from "../backup/archive/aof-format.ts";
import { findParting, type Increment } from "./find-parting.ts";
import { markOf } from "./parting.ts";

const resp = (...words: string[]) =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
const set = (key: string) => resp("SET", key, "v");

/** Of a length that no command has. */
const BASE = 1_001;

/** In pieces, as they come from a disk. */
function increment(text: string): Increment {
  async function* read() {
    for (let at = 0; at < text.length; at += 7) yield Buffer.from(text.slice(at, at + 7));
  }
  return { bytes: text.length, read: async () => read() };
}

function marksOf(...commands: string[]): string[] {
  const marks: string[] = [];
  const scan = new AofScan({ keep: 256, command: (each) => marks.push(markOf(each)) });
  scan.push(Buffer.from(commands.join("")));
  return marks;
}

function parting(place: Parting["place"], ending: string[], around: Parting["around"] = null): Parting {
  return {
    epoch: 1,
    from: "a",
    to: "b",
    at: 0,
    offset: 0,
    place,
    around,
    ending,
    db: null,
    gone: 0,
    replId: null,
    copied: null,
  };
}

/** The writes that the old master has beyond the place that was found. */
async function lost(of: Parting, ...files: string[]): Promise<string | null> {
  const found = await findParting(of, { base: BASE, increments: files.map(increment) });
  if (found === null) return null;
  return [files[found.file]?.slice(found.at), ...files.slice(found.file + 1)].join("");
}

const seen = (text: string, commands: number, rewritten = BASE) => ({
  bytes: (rewritten === 0 ? 0 : BASE) + text.length,
  rewritten,
  commands,
  seenAt: 0,
});

describe("where an old master's writes leave those of its successor", () => {
  const incr = resp("INCR", "same");

  it("is so many commands behind a place that was seen, also where all are alike", async () => {
    const before = incr.repeat(5);
    const of = parting(seen(before, 3), marksOf(incr, incr, incr));
    expect(await lost(of, before + incr.repeat(3) + incr.repeat(2))).toBe(incr.repeat(2));
    // It began without a file, and does not count its base.
    const fresh = parting(seen(before, 3, 0), marksOf(incr, incr, incr));
    expect(await lost(fresh, before + incr.repeat(5))).toBe(incr.repeat(2));
  });

  it("may be that very place, its end, or in the next file", async () => {
    const before = set("a");
    expect(await lost(parting(seen(before, 0), []), before + set("b"))).toBe(set("b"));
    expect(await lost(parting(seen(before, 0), []), before)).toBe("");
    const next = parting(seen(before, 2), marksOf(set("b"), set("c")));
    expect(await lost(next, before + set("b"), resp("SELECT", "0") + set("c") + set("d"))).toBe(set("d"));
    // Killed before all was written that its replicas had got.
    expect(await lost(next, before + set("b"))).toBe("");
  });

  it("is found by the last commands of both where the files were written anew since", async () => {
    const ending = marksOf(set("x"), set("y"), set("z"));
    const text = set("z") + set("x") + set("y") + set("z") + set("lost") + set("z");
    expect(await lost(parting(null, ending), text)).toBe(set("lost") + set("z"));
    // A place that is wrong, too.
    expect(await lost(parting(seen(set("z"), 1), ending), text)).toBe(set("lost") + set("z"));
    expect(await lost(parting(null, ending), set("other"))).toBeNull();
    expect(await lost(parting(null, []), set("other"))).toBeNull();
  });

  describe("is weighed where nobody has the common writes any more,", () => {
    const ping = resp("PING").length;
    const [before, common, own] = [set("a"), set("b") + set("c"), set("d") + set("e")];
    const around = (stream: number, after: NonNullable<Parting["around"]>["after"]) => ({
      bytes: BASE + before.length,
      rewritten: BASE,
      seenAt: 0,
      stream,
      after,
    });
    const until = (text: string, others: number) => ({
      bytes: BASE + before.length + text.length,
      stream: text.length + others,
    });
    const files = [before + common, resp("SELECT", "0") + own];
    const found = async (of: Parting["around"]) =>
      findParting(parting(null, [], of), { base: BASE, increments: files.map(increment) });

    it("to the byte when the stream had nothing but writes", async () => {
      const of = around(common.length, until(common, 0));
      expect(await lost(parting(null, [], of), ...files)).toBe(files[1]);
      expect(await found(of)).toMatchObject({ doubtful: 0 });
    });

    it("and begins too early rather than too late: nobody knows where in between it was", async () => {
      const of = around(common.length + ping, until(common, ping));
      expect(await lost(parting(null, [], of), ...files)).toBe(files[1]);
      const select = resp("SELECT", "0");
      const late = around(common.length, until(common + select + set("d"), ping - select.length));
      expect(await lost(parting(null, [], late), ...files)).toBe(set("c") + files[1]);
      expect(await found(late)).toMatchObject({ doubtful: 1 });
      // Nobody has looked at it again.
      const blind = around(common.length, null);
      expect(await lost(parting(null, [], blind), ...files)).toBe(common + files[1]);
      expect(await found(blind)).toMatchObject({ doubtful: 2 });
    });

    it("but not in files that were written anew since", async () => {
      expect(await found({ ...around(1, null), bytes: BASE - 1 })).toBeNull();
    });
  });
});
