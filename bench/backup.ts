import { execFile, spawn } from "node:child_process";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { parseManifest, type BackupManifest } from "../src/operations/backup/manifest.ts";
import { packageFile } from "../src/runtimes/state/package-root.ts";
import { figure, type Figure } from "./figures.ts";
import { latencies, p99 } from "./latencies.ts";
import { Managed } from "./managed.ts";
import { fillMixed } from "./mixed-data.ts";
import type { Bench } from "./scratch.ts";

const MEGABYTE = 1024 * 1024;
const CLI = packageFile("dist/vedette.js");
const LATENCY_MS = 8_000;

/**
 * What a backup costs, beside `redis-cli --rdb` of the same replica, which neither packs nor proves what it has copied.
 * Both are told as megabytes of RDB a second.
 */
export async function backup(bench: Bench): Promise<Figure[]> {
  const megabytes = bench.quick ? 64 : 1024;
  const managed = await Managed.create(
    bench.scratch,
    { maxmemory: "3gb", "auto-aof-rewrite-percentage": "0" },
    "backup: { compression: none }\n",
  );
  await managed.timed("up");
  const small = await smallBackup(bench, managed);
  bench.note(`writing ${megabytes} MB`);
  await fillMixed(managed.masterPort, megabytes * MEGABYTE);
  await managed.calm([], "settled", 300_000);
  const turns: Turn[] = [];
  for (let turn = 0; turn < bench.runs; turn++) turns.push(await oneTurn(managed, turn));
  const figures = [...rates(turns), ...costs(turns, small), ...(await quietness(bench, managed))];
  figures.push(...(await wayBack(bench, managed, turns)));
  await managed.destroy();
  return figures;
}

interface Turn {
  plain: Made;
  gzip: Made;
  copy: { ms: number; bytes: number };
}

interface Made {
  manifest: BackupManifest;
  peakMb: number;
}

const REPLICA = "redis-slave-1";

async function oneTurn(managed: Managed, turn: number): Promise<Turn> {
  const made = { plain: () => make(managed, "none"), gzip: () => make(managed, "gzip") };
  if (turn % 2 === 1)
    return { gzip: await made.gzip(), copy: await copyBy(managed), plain: await made.plain() };
  return { plain: await made.plain(), copy: await copyBy(managed), gzip: await made.gzip() };
}

async function make(managed: Managed, compression: "none" | "gzip"): Promise<Made> {
  const file = join(managed.dir, "vedette.yaml");
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace(/compression: \w+/, `compression: ${compression}`));
  const { out, peakMb } = await watched(managed.dir, ["backup", "--from", REPLICA, "--json"]);
  const manifest = parseManifest(out);
  if (manifest?.verified?.ok !== true) throw new Error(`the backup is not good: ${out}`);
  return { manifest, peakMb };
}

/** What people do instead. */
async function copyBy(managed: Managed): Promise<{ ms: number; bytes: number }> {
  const node = managed.topology.redis.nodes.find(({ id }) => id === REPLICA);
  const file = join(managed.dir, "copy.rdb");
  const begun = performance.now();
  await promisify(execFile)("redis-cli", ["-p", String(node?.port), "--rdb", file]);
  const ms = performance.now() - begun;
  const { size } = statSync(file);
  rmSync(file);
  return { ms, bytes: size };
}

/** Runs a command of ours and watches the most memory that its process has had. */
async function watched(cwd: string, args: string[]): Promise<{ out: string; peakMb: number }> {
  const child = spawn(process.execPath, [CLI, ...args], { cwd, stdio: ["ignore", "pipe", "inherit"] });
  let out = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (out += text));
  let peakMb = 0;
  const look = setInterval(() => (peakMb = Math.max(peakMb, peakOf(child.pid))), 50);
  const code = await new Promise((resolve) => child.once("close", resolve));
  clearInterval(look);
  if (code !== 0) throw new Error(`vedette ${args.join(" ")} ended with ${String(code)}`);
  return { out, peakMb };
}

function peakOf(pid: number | undefined): number {
  try {
    const found = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return Number(found ?? 0) / 1024;
  } catch {
    return 0; // it has just ended
  }
}

async function smallBackup(bench: Bench, managed: Managed): Promise<Made> {
  await fillMixed(managed.masterPort, (bench.quick ? 8 : 64) * MEGABYTE);
  await managed.calm([], "settled", 60_000);
  return make(managed, "none");
}

const rate = (bytes: number, ms: number) => bytes / MEGABYTE / (ms / 1000);

function rates(turns: readonly Turn[]): Figure[] {
  const other = {
    what: "redis-cli --rdb",
    samples: turns.map(({ copy }) => rate(copy.bytes, copy.ms)),
  };
  const untilStored = ({ manifest: { rdb, durationsMs } }: Made) =>
    rate(rdb.bytes, durationsMs.snapshot + durationsMs.store);
  const whole = ({ manifest: { rdb, durationsMs } }: Made) => rate(rdb.bytes, durationsMs.total);
  const of = (what: string, samples: number[], targets: { targets?: Figure["targets"] } = {}) =>
    figure("backup", what, "MB/s", samples, { other, ...targets });
  return [
    of(
      "saved, checked and stored",
      turns.map(({ plain }) => untilStored(plain)),
      { targets: [{ of: "ratio", at: "least", value: 0.9 }] },
    ),
    of(
      "the same, packed with gzip",
      turns.map(({ gzip }) => untilStored(gzip)),
    ),
    of(
      "the same, packed and proved",
      turns.map(({ gzip }) => whole(gzip)),
    ),
  ];
}

function costs(turns: readonly Turn[], small: Made): Figure[] {
  const perGb = ({ manifest: { rdb, verified } }: Made) =>
    ((verified?.ms ?? NaN) / rdb.bytes) * 1024 * MEGABYTE;
  return [
    figure(
      "backup",
      "proving it, per GB of RDB",
      "ms",
      turns.map(({ gzip }) => perGb(gzip)),
    ),
    figure(
      "backup",
      "most memory of the process",
      "MB",
      turns.map(({ gzip }) => gzip.peakMb),
      {
        other: { what: "a small data set", samples: turns.map(() => small.peakMb) },
        targets: [{ of: "ratio", at: "most", value: 1.5 }],
      },
    ),
  ];
}

/** Latency of the master's clients, in turns without and during a backup. */
async function quietness(bench: Bench, managed: Managed): Promise<Figure[]> {
  const [alone, during, copied]: [number[], number[], number[]] = [[], [], []];
  const ms = bench.quick ? 2_000 : LATENCY_MS;
  for (let turn = 0; turn < bench.runs; turn++) {
    alone.push(p99(await latencies(managed, new Promise((resolve) => setTimeout(resolve, ms)))));
    during.push(p99(await latencies(managed, make(managed, "gzip"))));
    copied.push(p99(await latencies(managed, copyBy(managed))));
  }
  return [
    figure("backup", "p99 of the master's clients meanwhile", "ms", during, {
      other: { what: "no backup", samples: alone },
      targets: [{ of: "ratio", at: "most", value: 1.1 }],
    }),
    figure("backup", "the same", "ms", during, { other: { what: "redis-cli --rdb", samples: copied } }),
  ];
}

/** Everything destroyed, and back again. */
async function wayBack(bench: Bench, managed: Managed, turns: readonly Turn[]): Promise<Figure[]> {
  const gigabytes = (turns[0]?.gzip.manifest.rdb.bytes ?? NaN) / 1024 / MEGABYTE;
  const whole: number[] = [];
  const down: number[] = [];
  for (let turn = 0; turn < bench.runs; turn++) {
    const begun = performance.now();
    const out = await managed.output("restore", "latest", "--yes", "--json");
    whole.push((performance.now() - begun) / gigabytes);
    down.push((JSON.parse(out) as { ms: number }).ms / gigabytes);
    await managed.output("restore", "--commit", "--yes");
  }
  return [
    figure("backup", "restore, per GB of RDB", "ms", whole),
    figure("backup", "of that without a master, replicas included", "ms", down),
  ];
}
