import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { UsageError } from "../../errors.ts";
import { bundleJson, supportBundle } from "../../operations/support/bundle.ts";
import { parseDuration } from "../../topology/units.ts";
import type { Invocation } from "../command.ts";
import { interruptible, json } from "../io.ts";
import { chooseRuntime } from "../open-runtime.ts";
import { openAnyway } from "../open.ts";
import { printBundle } from "../print/support.ts";
import { VERSION } from "../version.ts";

/** Succeeds whenever there is a bundle: what is missing in it is an observation. */
export async function run({ io, options }: Invocation): Promise<number> {
  const since = readSince(options.since, Date.now());
  let unread: string | null = null;
  const ctx = openAnyway(io, options, undefined, (line) => (unread = line));
  const signal = interruptible(io, `collecting a support bundle of ${ctx.topology.name}`);
  const request = {
    resolved: chooseRuntime(options.file ?? null, options.runtime, () => {}),
    ...placeOf(options.output),
    since,
    version: VERSION,
    unread,
    env: process.env,
  };
  const bundle = await supportBundle(ctx, request, signal);
  if (options.json) json(io, bundleJson(bundle));
  else io.out(printBundle(bundle, io.colours));
  return 0;
}

/** A directory is where the bundle goes under its own name. */
function placeOf(output: string | undefined): { output: string | null; dir: string } {
  if (output === undefined) return { output: null, dir: process.cwd() };
  const path = resolve(output);
  const isDir = output.endsWith("/") || (statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false);
  const dir = isDir ? path : dirname(path);
  if (!existsSync(dir))
    throw new UsageError(`writing to ${output}: there is no directory ${dir}`, { next: `mkdir -p ${dir}` });
  return { output: isDir ? null : path, dir };
}

function readSince(text: string | undefined, now: number): number | null {
  if (text === undefined) return null;
  const duration = parseDuration(text);
  if (duration !== null) return now - duration;
  throw new UsageError(`reading --since ${text}: it is a duration such as 90m, 12h or 2d`);
}
