import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { until } from "../src/clock.ts";
import { OPEN } from "../src/redis/access.ts";
import { claimPorts } from "../src/runtimes/local/free-ports.ts";
import { findBinary } from "../src/runtimes/state/binaries.ts";
import { installNextVersion } from "../test/kit/next-version.ts";
import { OldServer } from "../test/kit/old-server.ts";
import { figure, type Figure } from "./figures.ts";
import { Managed, PORTS } from "./managed.ts";
import { fillMixed } from "./mixed-data.ts";
import type { Bench } from "./scratch.ts";
import { StickyLoad } from "./sticky-load.ts";
import { quiesce } from "./throughput.ts";

const CLIENTS = 4;
const GIGABYTE = 2 ** 30;

interface Turn {
  tookMs: number;
  gapMs: number;
  lost: number;
}

/** Changes under writing clients, each beside what it would cost otherwise: a restart of all nodes at once. */
export async function rolling(bench: Bench): Promise<Figure[]> {
  const managed = await Managed.create(bench.scratch, { maxmemory: "0" });
  await managed.timed("up");
  const empty = await turns(bench, () => underLoad(bench, managed, ["restart"]));
  const ours = {
    "from an adopted server": await adoption(bench, managed),
    "restart of all nodes": await turns(bench, () => underLoad(bench, managed, ["restart"])),
    upgrade: await upgrades(bench, managed),
    "other ports, users and TLS": await turns(bench, () => anotherWayIn(bench, managed)),
  };
  const theirs = await turns(bench, () => underLoad(bench, managed, ["restart", "--all-at-once"]));
  await managed.destroy();
  const of = (key: keyof Turn, all: Turn[]) => all.map((turn) => turn[key]);
  const other = (samples: number[]) => ({ what: "--all-at-once", samples });
  const worst = (all: Turn[]) => [Math.max(...of("lost", all))];
  return [
    ...Object.entries(ours).map(([what, all]) =>
      figure("rolling", `${what}: longest gap of a client`, "ms", of("gapMs", all), {
        other: other(of("gapMs", theirs)),
        targets: [{ of: "ours", at: "most", value: 500 }],
      }),
    ),
    figure("rolling", "restart of all nodes", "ms", of("tookMs", ours["restart of all nodes"]), {
      other: other(of("tookMs", theirs)),
    }),
    figure("rolling", "restart of all nodes, which have no data yet", "ms", of("tookMs", empty), {
      targets: [{ of: "ours", at: "most", value: 30_000 }],
    }),
    figure("rolling", "acknowledged writes lost, worst", "writes", worst(Object.values(ours).flat()), {
      other: other(worst(theirs)),
      targets: [{ of: "ours", at: "most", value: 0 }],
    }),
  ];
}

async function turns({ runs }: Bench, take: (turn: number) => Promise<Turn>): Promise<Turn[]> {
  const taken: Turn[] = [];
  for (let turn = 0; turn < runs; turn++) taken.push(await take(turn));
  return taken;
}

/** Leaves the cluster with the data for all that follows. */
async function adoption(bench: Bench, managed: Managed): Promise<Turn[]> {
  const old = await OldServer.start(null, ["--maxmemory", "0"]);
  const stop = bench.scratch.onEnd(() => old.stop());
  await fillMixed(old.port, bench.quick ? GIGABYTE / 16 : GIGABYTE);
  await managed.timed("flush-all", "--yes");
  const taken = await turns(bench, async (turn) => {
    await managed.calm([], "settled", 120_000);
    await managed.timed("adopt", turn === 0 ? old.name : "--back", "--yes");
    for (const { port } of managed.topology.redis.nodes) await quiesce({ port, access: OPEN });
    return underLoad(bench, managed, ["switchover"]);
  });
  await stop();
  await managed.timed("adopt", "--finish");
  return taken;
}

async function upgrades(bench: Bench, managed: Managed): Promise<Turn[]> {
  const [installed, next] = [dirname(findBinary("redis-server", process.env)), join(managed.dir, "next")];
  installNextVersion(next);
  return turns(bench, (turn) =>
    underLoad(bench, managed, ["upgrade", "--to", turn % 2 === 0 ? next : installed]),
  );
}

/** Clients know nothing of it. Afterwards all is as before. */
async function anotherWayIn(bench: Bench, managed: Managed): Promise<Turn> {
  const file = join(managed.dir, "vedette.yaml");
  const before = readFileSync(file, "utf8");
  const ports = await claimPorts(PORTS, Date.now());
  const moved = before.replaceAll(/(?<=port: )\d+/g, (port) =>
    String(ports.first + Number(port) - managed.masterPort),
  );
  try {
    return await underLoad(bench, managed, ["up"], () => writeFileSync(file, `${moved}security: on\n`));
  } finally {
    writeFileSync(file, before);
    await managed.timed("up", "--finish");
    ports.release();
  }
}

/** @param edit of the topology file, once clients write */
async function underLoad(bench: Bench, managed: Managed, command: string[], edit = () => {}): Promise<Turn> {
  await managed.calm([], "settled", 120_000);
  const load = new StickyLoad(managed.topology, `${performance.now()}:`).start(CLIENTS);
  const writes = (count: number) =>
    until(async () => load.acknowledged.length > count, { deadlineMs: 60_000 });
  const end = bench.scratch.onEnd(() => load.end());
  await writes(500);
  edit();
  const from = performance.now();
  const tookMs = await managed.timed(...command, "--yes");
  await writes(load.acknowledged.length + 500);
  await end();
  const turn = { tookMs, gapMs: load.longestGap(from), lost: await load.lost() };
  bench.note(
    `${command.join(" ")}: ${Math.round(tookMs)} ms, gap ${Math.round(turn.gapMs)} ms, ${turn.lost} lost`,
  );
  return turn;
}
