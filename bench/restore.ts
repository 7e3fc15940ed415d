import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, createWriteStream, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { pollUntil } from "../src/base/clock.ts";
import { parseBackupManifest } from "../src/data/catalog/backup-manifest.ts";
import { requireBinary } from "../src/runtimes/control-plane/processes/binaries.ts";
import { requireMaster, withServer } from "../test/workload/cluster-access.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { CLI_PATH } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";
import { measureWriteGap, startWorkload, stopWorkload, type WorkloadSetup } from "./workload.ts";

const SELECTED_KEYS = Array.from({ length: 11 }, (_, index) => `selected:${index}`);

/**
 * Measures a restore under the realistic workload, with production settings. The baseline is the time in which one
 * plain server loads the same file while the cluster is idle.
 */
export async function benchRestore(bench: BenchContext): Promise<Measurement[]> {
  const setup = await startWorkload(bench, bench.workload, PRODUCTION_YAML);
  const { cluster, clients } = setup;
  await callMaster(setup, "MSET", ...SELECTED_KEYS.flatMap((key) => [key, "value"]));
  await clients.stop();
  await waitUntilIdle(setup);
  const { id, file, rdb } = parseBackupManifest(await cluster.runCommand("backup", "--json"));
  bench.log(`the RDB file has ${Math.round(rdb.bytes / 2 ** 20)} MB`);
  const [loads, keys, totals, downtimes]: [number[], number[], number[], number[]] = [[], [], [], []];
  for (let run = 0; run < bench.runs; run++) {
    loads.push(await measurePlainLoad(bench, join(cluster.topology.backup.dir, file)));
    clients.start();
    await callMaster(setup, "DEL", ...SELECTED_KEYS);
    keys.push(await profileRestore(bench, setup, id, "--keys", "selected:*", "--yes"));
    if ((await callMaster(setup, "EXISTS", ...SELECTED_KEYS)) !== SELECTED_KEYS.length)
      throw new Error(`the key restore did not copy ${SELECTED_KEYS.length} keys`);
    const restore = async () => totals.push(await profileRestore(bench, setup, id, "--yes"));
    downtimes.push(await measureWriteGap(setup, restore));
    await clients.stop();
    await cluster.runCommand("restore", "--commit", "--yes");
    if (run + 1 < bench.runs) await waitUntilIdle(setup);
  }
  await stopWorkload(setup);
  const compare = (label: string, samples: number[], most: number) =>
    createMeasurement("restore", label, "ms", samples, {
      baseline: { label: "one plain server loads the file", samples: loads },
      targets: [{ field: "ratio", bound: "most", value: most }],
    });
  return [
    compare("time without writes", downtimes, 2.5),
    compare("the whole command", totals, 5),
    compare(`restore of ${SELECTED_KEYS.length} keys`, keys, 1.5),
  ];
}

/** Runs `vedette restore ARGS`, and logs each line of its output with the time. Returns its duration in ms. */
async function profileRestore(
  { cleanup, log }: BenchContext,
  { cluster }: WorkloadSetup,
  ...args: string[]
): Promise<number> {
  const startedAt = performance.now();
  const child = spawn(process.execPath, [CLI_PATH, "restore", ...args], {
    cwd: cluster.dir,
    signal: cleanup.interrupted,
  });
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on("line", (line) =>
      log(`${((performance.now() - startedAt) / 1000).toFixed(1)} s: ${line}`),
    );
  await once(child, "close");
  if (child.exitCode !== 0) throw new Error(`vedette restore ${args.join(" ")} failed`);
  return performance.now() - startedAt;
}

async function callMaster({ access }: WorkloadSetup, command: string, ...args: string[]): Promise<unknown> {
  return withServer(access, await requireMaster(access), (redis) => redis.call(command, ...args));
}

/** Waits until no node saves or rewrites its AOF. */
async function waitUntilIdle({ cluster }: WorkloadSetup): Promise<void> {
  const isIdle = async () => (await cluster.observe()).nodes.every(({ progress }) => progress === null);
  await pollUntil(isIdle, { timeoutMs: Infinity, intervalMs: 1_000 });
}

/** Returns the time from the start of a server until it has loaded the unpacked backup, in ms. */
async function measurePlainLoad({ cleanup }: BenchContext, backupFile: string): Promise<number> {
  const dir = cleanup.createTempDir();
  await pipeline(createReadStream(backupFile), createGunzip(), createWriteStream(join(dir, "dump.rdb")));
  const startedAt = performance.now();
  const server = spawn(
    requireBinary("redis-server", process.env),
    ["--port", "0", "--unixsocket", "socket", "--save", ""],
    {
      cwd: dir,
      signal: cleanup.interrupted,
    },
  );
  const exited = once(server, "exit");
  let log = "";
  for await (const text of server.stdout.setEncoding("utf8")) if (/DB loaded/.test((log += text))) break;
  const ms = performance.now() - startedAt;
  server.kill("SIGKILL");
  await exited;
  rmSync(dir, { recursive: true });
  if (!/DB loaded/.test(log)) throw new Error(`the plain server did not load the backup: ${log}`);
  return ms;
}
