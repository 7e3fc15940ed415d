import { appendFileSync, existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { systemClock } from "../clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { errorCode, explain, oneLine } from "../errors.ts";
import { context } from "../operations/context.ts";
import { ConnectionPool } from "../redis/pool.ts";
import { claim, isClaim } from "../runtimes/state/claims.ts";
import { keepPod } from "../runtimes/kubernetes/keep-pod.ts";
import { DockerRuntime } from "../runtimes/docker/docker-runtime.ts";
import { followSecrets, mountedSecrets, serverOwners } from "../runtimes/state/secrets.ts";
import { stewardName } from "../runtimes/state/steward-process.ts";
import { stewardPlace } from "../runtimes/state/steward-place.ts";
import { BEGIN_ANEW, PodsRuntime } from "../runtimes/kubernetes/pods-runtime.ts";
import { WatchingRuntime } from "../runtimes/watch/watching-runtime.ts";
import { EndlessScripts } from "../steward/endless-scripts.ts";
import { GreedySubscribers, emptyScriptCaches } from "../steward/hoarded-memory.ts";
import { NodeGate } from "../steward/node-gate.ts";
import { LegacyAccessCloser } from "../steward/legacy-access-closer.ts";
import { OldDoors } from "../steward/old-doors.ts";
import { OverloadRecorder } from "../steward/overload-recorder.ts";
import { SentinelGate } from "../steward/sentinel-gate.ts";
import { Steward } from "../steward/steward.ts";
import { StrangersKeeper } from "../steward/strangers.ts";
import { StuckNodes } from "../steward/stuck-nodes.ts";
import { WritesWatch } from "../steward/writes-watch.ts";
import { networkView } from "../topology/container-view.ts";
import { loadUntrustedTopology } from "../topology/load.ts";
import { chooseRuntime, openRuntime } from "./open-runtime.ts";
import { harmless } from "./print/text.ts";
import { StewardArchive } from "./steward-archive.ts";
import { StewardCertificates } from "./steward-certificates.ts";
import { StewardDeliveries } from "./steward-deliveries.ts";
import { StewardKeys } from "./steward-keys.ts";
import { StewardLostWrites } from "./steward-lost-writes.ts";
import { StewardSchedule } from "./steward-schedule.ts";
import { stewardFigures, type StewardFigures } from "./steward-figures.ts";
import { Trouble } from "../steward/chore.ts";

const WATCH_AGAIN_MS = 1_000;

const WATCH_ONLY =
  "watches only: from here no process is seen to end, so fast failover is off and nothing is restarted but by Docker (docs/docker.md)";

/**
 * The steward's process: `node dist/steward.js [-f FILE] [--runtime RUNTIME]`, started by `vedette up` or by systemd;
 * with `--watch-only`, in a container of its own, by Compose.
 */
async function main(args: string[], end: AbortSignal): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      file: { type: "string", short: "f" },
      runtime: { type: "string" },
      "watch-only": { type: "boolean", default: false },
    },
  });
  const watchOnly = values["watch-only"];
  const { topology, secrets, runtime } = watchOnly
    ? openWatching(values.file ?? null)
    : openManaged(values.file ?? null, values.runtime, (line) => log(line));
  if (runtime instanceof PodsRuntime) await takeOver(runtime);
  const held = claim(runtime.paths.claims("steward"), stewardName(topology, secrets), Date.now());
  if (!isClaim(held)) {
    process.stdout.write(`${stamped(`cluster ${topology.name} has a steward already (pid ${held.pid})`)}\n`);
    return 0;
  }
  // By name, not by the inherited descriptor: the file is rotated by renaming.
  const log = (line: string) => {
    const dir = runtime.paths.logs;
    if (watchOnly || runtime instanceof PodsRuntime) process.stdout.write(`${stamped(line)}\n`);
    if (!watchOnly && existsSync(dir)) appendIfPossible(`${dir}/steward.log`, `${stamped(line)}\n`);
  };
  // The cluster needs the steward, whatever the steward cannot read or reach: another user's command may have left files that are closed to us.
  const trouble = new Trouble((why) => log(`something failed: ${why}`));
  process
    .removeAllListeners("unhandledRejection")
    .on("unhandledRejection", (error) => trouble.tell(explain(error)));
  if (watchOnly) log(WATCH_ONLY);
  const place = stewardPlace(topology, runtime, held.token);
  let steward: Steward | null = null;
  let figures: StewardFigures | null = null;
  const pool = new ConnectionPool((host, port) => steward?.connectionEnded(host, port));
  const ctx = { ...context(topology, runtime, secrets, log), pool };
  const gate = new SentinelGate(ctx);
  try {
    figures = await stewardFigures(topology, runtime.store, watchOnly, log, (why) => place.noteUnserved(why));
    // Where no node can be started or stopped there are no files of theirs to be had either.
    const works = watchOnly
      ? []
      : [
          new StewardKeys(runtime, log),
          new StewardDeliveries(topology, runtime, log),
          new StewardSchedule(topology, runtime, log),
          new StewardArchive(topology, runtime, log),
          new StewardCertificates(topology, runtime, log),
          new StewardLostWrites(ctx, runtime, log),
        ];
    const strangers = new StrangersKeeper(ctx, pool);
    const overloads = new OverloadRecorder(ctx);
    const subscribers = new GreedySubscribers(ctx, overloads);
    const endless = new EndlessScripts(ctx, pool, overloads);
    const nodeGate = new NodeGate(ctx, overloads);
    const stuck = new StuckNodes(ctx, async (nodes, seen) => {
      await endless.killed(nodes);
      await nodeGate.killed(nodes, seen);
    });
    const oldDoors = new OldDoors(ctx);
    const legacyAccess = new LegacyAccessCloser(ctx);
    const writes = new WritesWatch(ctx, () => place.stillOurs());
    const looked = (snapshot: Snapshot) => {
      figures?.looked(snapshot);
      void strangers.looked(snapshot);
      void emptyScriptCaches(ctx, snapshot);
      void gate.looked(snapshot);
      void writes.looked(snapshot);
      void nodeGate.looked(snapshot);
      void subscribers.looked();
      if (!watchOnly) void oldDoors.looked(snapshot);
      if (!watchOnly) void legacyAccess.looked(snapshot);
      if (!watchOnly) void stuck.looked(snapshot);
      void endless.looked(snapshot);
      for (const work of works) work.looked(snapshot);
      if (runtime instanceof PodsRuntime) void runtime.pods.labelRoles(snapshot);
    };
    const working = new Steward(ctx, { ...place, looked });
    steward = working;
    if (runtime instanceof DockerRuntime || runtime instanceof PodsRuntime)
      void keepWatching(runtime, end, () => working.processChanged(), log);
    await working.run(end);
  } finally {
    figures?.close();
    pool.close();
    gate.close();
    if (place.stillOurs()) held.release();
  }
  return 0;
}

/** Gives up the Lease of a steward on Kubernetes, which it keeps while it begins anew: commands beside it go on. */
let releasePod: (() => Promise<void>) | null = null;

/** Without its Lease the steward ends, and its container with all commands in it. */
async function takeOver(runtime: PodsRuntime): Promise<void> {
  if (releasePod === null) {
    const say = (line: string) => void process.stdout.write(`${stamped(line)}\n`);
    keepPod(say);
    const end = new AbortController();
    const kept = (await patiently(() => runtime.store.takeOver(say), say)).keep(end.signal).catch(fail);
    releasePod = () => {
      end.abort();
      return kept;
    };
  }
  await runtime.claimState(); // elsewhere `vedette up` does it
}

/** Kubernetes would hold a container back for minutes that ended each time that it does not answer. */
async function patiently<T>(work: () => Promise<T>, say: (line: string) => void): Promise<T> {
  for (let told = ""; ; await systemClock.sleep(WATCH_AGAIN_MS)) {
    try {
      return await work();
    } catch (error) {
      if (explain(error) !== told) say(`waits: ${(told = explain(error))}`);
    }
  }
}

function openManaged(file: string | null, wanted: string | undefined, log: (line: string) => void) {
  const { topology } = chooseRuntime(file, wanted, () => {});
  const secrets = followSecrets(topology);
  return { topology, secrets, runtime: openRuntime(topology, secrets, log) };
}

/** Compose mounts the secrets; the files that the topology names are elsewhere. */
function openWatching(file: string | null) {
  // The bind-mounted file keeps its owner on the host. This mode executes nothing that the file names.
  const topology = networkView(loadUntrustedTopology(file, process.cwd(), "docker").topology);
  const secrets = { ...mountedSecrets(process.env), owners: serverOwners(topology) };
  return { topology, secrets, runtime: new WatchingRuntime(topology, secrets) };
}

/** The engine tells of a death within milliseconds; without it the next pass sees it. It may be restarted. */
async function keepWatching(
  runtime: DockerRuntime | PodsRuntime,
  signal: AbortSignal,
  onChange: () => void,
  log: (line: string) => void,
): Promise<void> {
  let told = ""; // once an outage, however long it is
  while (!signal.aborted) {
    try {
      await runtime.watch(signal, onChange);
      told = "";
    } catch (error) {
      const why = explain(error);
      if (!signal.aborted && why !== told) log(`is not told what happens, and looks itself: ${why}`);
      told = why;
    }
    await systemClock.sleep(WATCH_AGAIN_MS, signal);
  }
}

/** On a full disk nobody is told, and the cluster is looked after all the same. */
function appendIfPossible(file: string, line: string): void {
  try {
    appendFileSync(file, line);
  } catch (error) {
    if (errorCode(error) === null) throw error;
  }
}

/** One event is one line, whatever others have put into it. */
function stamped(line: string): string {
  return `${new Date().toISOString()} ${harmless(oneLine(line))}`;
}

/** With BEGIN_ANEW it reads the topology and all secrets again, as another process would. */
async function untilEnded(args: string[]): Promise<number> {
  let end = new AbortController();
  let isOver = false;
  for (const name of ["SIGTERM", "SIGINT"] as const)
    process.on(name, () => {
      isOver = true;
      end.abort();
    });
  process.on(BEGIN_ANEW, () => end.abort());
  process.on("SIGHUP", () => {}); // the terminal that started us may go
  for (;;) {
    const code = await main(args, end.signal);
    if (isOver || !end.signal.aborted) {
      await releasePod?.();
      return code;
    }
    end = new AbortController();
  }
}

function fail(error: unknown): never {
  process.stdout.write(`${stamped(`steward: ${explain(error)}`)}\n`);
  process.exit(1);
}

untilEnded(process.argv.slice(2)).then((code) => process.exit(code), fail);
