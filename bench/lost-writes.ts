import { until } from "../src/clock.ts";
import { figure, type Figure } from "./figures.ts";
import { Managed } from "./managed.ts";
import { fillMixed } from "./mixed-data.ts";
import type { Bench } from "./scratch.ts";

const CAP_MS = 60_000;
const WHOLE_MS = 300_000;
const GIGABYTE = 1024 ** 3;

interface Turn {
  /** From the master's end, and from its freeze, until the Sentinels name another one: ms. */
  crashMs: number;
  hangMs: number;
  /** From its waking until it follows: ms. */
  followsMs: number;
}

/** What it costs beside much data that the last writes of a master are set aside before it follows. */
export async function lostWrites(bench: Bench): Promise<Figure[]> {
  const much = await Managed.create(bench.scratch, { maxmemory: "3gb" });
  const little = await Managed.create(bench.scratch, { maxmemory: "3gb" });
  await little.timed("up");
  await much.timed("up");
  bench.note("writing 1 GB");
  await fillMixed(much.masterPort, bench.quick ? GIGABYTE / 16 : GIGABYTE);
  const turns = { much: [] as Turn[], little: [] as Turn[] };
  for (let turn = 0; turn < bench.runs; turn++) {
    turns.little.push(await oneTurn(little));
    turns.much.push(await oneTurn(much));
  }
  await Promise.all([much.destroy(), little.destroy()]);
  const told = (what: string, key: keyof Turn, most?: number) =>
    figure(
      "lost-writes",
      what,
      "ms",
      turns.much.map((each) => each[key]),
      {
        other: { what: "hardly any data", samples: turns.little.map((each) => each[key]) },
        ...(most !== undefined && { targets: [{ of: "ours", at: "most", value: most }] }),
      },
    );
  return [
    told("beside 1 GB: a woken master follows after", "followsMs", 200),
    told("beside 1 GB: another master is named after a crash within", "crashMs"),
    told("beside 1 GB: another master is named after a freeze within", "hangMs"),
  ];
}

async function oneTurn(managed: Managed): Promise<Turn> {
  const crashed = await named(managed);
  const crashMs = await timed(async () => {
    await managed.fault(crashed.id, "kill");
    await managed.movedFrom(crashed.port, CAP_MS);
  });
  const frozen = await named(managed);
  const hangMs = await timed(async () => {
    await managed.fault(frozen.id, "hang");
    await managed.movedFrom(frozen.port, CAP_MS);
  });
  const follows = async () =>
    String(await managed.call(frozen.port, "ROLE").catch(() => "")).startsWith("slave");
  const followsMs = await timed(async () => {
    await managed.fault(frozen.id, "continue");
    if (!(await until(follows, { deadlineMs: CAP_MS, everyMs: 2 })))
      throw new Error(`${frozen.id} follows nobody`);
  });
  return { crashMs, hangMs, followsMs };
}

/** The master of a cluster that is whole. */
async function named(managed: Managed) {
  await managed.calm([], "settled", WHOLE_MS);
  const { master } = await managed.look();
  const node = managed.topology.redis.nodes.find(({ id }) => id === master?.node);
  if (node === undefined) throw new Error("no master is named");
  return node;
}

async function timed(work: () => Promise<void>): Promise<number> {
  const begun = performance.now();
  await work();
  return performance.now() - begun;
}
