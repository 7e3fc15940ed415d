import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import type { Page } from "playwright-core";
import { onTestFinished } from "vitest";
import { runCli } from "../../../src/cli/main.ts";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import type { TimeSpan } from "../../../src/features/history/time-periods.ts";
import type { toAvailabilityJson } from "../../../src/features/history/write-gaps.ts";
import { createSilentIo } from "../cli.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { toInstantClaims, type WriteAttempt, type WriteClaim } from "./write-claims.ts";
import { parseErrorDocument } from "../../../src/base/reported-error.ts";

/** The pause between two samples of one source, in ms. Shorter pauses would load the host noticeably. */
const SAMPLE_PAUSE_MS = 400;

/** A source's current answer to whether the master accepts writes. */
export type WriteAnswer = Omit<WriteClaim, keyof TimeSpan>;
/** The availability in the JSON output of `vedette history` and `vedette report`. */
export type RecordedAvailability = ReturnType<typeof toAvailabilityJson>;

/** Runs independent-client.mjs until the test ends. The returned array grows with each finished write. */
export function startIndependentClient({ topology }: LiveCluster): WriteAttempt[] {
  const sentinels = topology.sentinel.nodes.map(({ host, port }) => ({ host, port }));
  const args = [
    "test/support/load/independent-client.mjs",
    JSON.stringify({ name: topology.name, sentinels }),
  ];
  // ioredis prints every failed attempt to reconnect to a Sentinel.
  const child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "ignore"] });
  onTestFinished(() => void child.kill());
  const attempts: WriteAttempt[] = [];
  createInterface(child.stdout).on("line", (line) => attempts.push(JSON.parse(line) as WriteAttempt));
  return attempts;
}

/**
 * Calls `read` repeatedly until `signal` aborts. Returns each result with the time at which its request was due
 * and the time of its response, so a stall of this process lengthens a sample instead of leaving a gap.
 */
export async function sampleUntil<T>(signal: AbortSignal, read: () => Promise<T>): Promise<(T & TimeSpan)[]> {
  const samples: (T & TimeSpan)[] = [];
  let fromMs = Date.now();
  while (!signal.aborted) {
    samples.push({ ...(await read()), fromMs, toMs: Date.now() });
    fromMs = Date.now() + SAMPLE_PAUSE_MS;
    await delay(SAMPLE_PAUSE_MS); // allow-sleep: sampling interval
  }
  return samples;
}

/** Runs a command with `--json` in this process. Unlike `runVedetteInProcess`, calls may overlap. */
export async function readCliJson<T>({ dir }: LiveCluster, ...args: string[]): Promise<T> {
  const output = { out: "", err: "" };
  await runCli([...args, "--json", "--file", `${dir}/vedette.yaml`], {
    ...createSilentIo(),
    out: (text) => void (output.out += text),
    log: (text) => void (output.err += text),
  });
  if (output.out === "" || parseErrorDocument(output.out) !== null)
    throw new Error(`vedette ${args.join(" ")} failed: ${output.err}`);
  return JSON.parse(output.out) as T;
}

/** Returns the answer of `vedette status`. */
export async function readStatus(cluster: LiveCluster): Promise<WriteAnswer> {
  const { ok, since } = (await readCliJson<StatusJson>(cluster, "status")).writes;
  if (ok !== false) return { state: ok === true ? "ok" : "unknown" };
  return { state: "failing", ...(since !== null && { sinceMs: Date.parse(since) }) };
}

/** Returns the answer of the console's HTTP probes at these paths. Writes work if one of them passes. */
export async function readHttpProbes(urls: readonly string[]): Promise<WriteAnswer> {
  const responses = await Promise.all(urls.map((url) => fetch(url)));
  const bodies = await Promise.all(responses.map((response) => response.text()));
  if (responses.some(({ ok }) => ok)) return { state: "ok" };
  return { state: bodies.some((body) => body.startsWith("writes unknown")) ? "unknown" : "failing" };
}

/** Returns the answer in the banner of an open console page. */
export async function readBanner(page: Page): Promise<WriteAnswer> {
  const state = await page.evaluate<string | undefined>(`document.querySelector("#banner")?.dataset.writes`);
  if (state === "ok" || state === "failing" || state === "unknown") return { state };
  throw new Error(`the banner has data-writes="${state}"`);
}

/** Converts the part of a record within `span` to claims. No scenario stops the cluster on request. */
export function toRecordedClaims({ periods }: RecordedAvailability, span: TimeSpan): WriteClaim[] {
  return periods.writes
    .flatMap(({ from, until, state }) =>
      toInstantClaims(
        { fromMs: Date.parse(from), toMs: Date.parse(until) },
        state === "stopped" ? "unknown" : state,
      ),
    )
    .filter(({ fromMs }) => fromMs >= span.fromMs && fromMs <= span.toMs);
}
