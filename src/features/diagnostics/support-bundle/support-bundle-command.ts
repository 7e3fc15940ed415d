import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { UsageError } from "../../../base/errors.ts";
import { toSupportBundleJson, createSupportBundle } from "./support-bundle.ts";
import { parseDuration } from "../../../base/units.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../../terminal/io.ts";
import { loadTopologyWithRuntime } from "../../../terminal/open-runtime.ts";
import { openPasswordOptionalContext } from "../../../terminal/open-context.ts";
import { renderSupportBundleResult } from "./render-support-bundle.ts";
import { VERSION } from "../../../base/version.ts";

/**
 * Implements `vedette support-bundle`. Returns 0 whenever a bundle was written, even an incomplete one,
 * because missing data is itself diagnostic information.
 */
export async function runSupportBundleCommand({ io, options }: Invocation): Promise<number> {
  const since = parseSinceDuration(options.since, Date.now());
  let secretsWarning: string | null = null;
  const ctx = openPasswordOptionalContext(io, options, undefined, (line) => (secretsWarning = line));
  const signal = createInterruptAbortSignal(io, `collecting a support bundle for ${ctx.topology.name}`);
  const request = {
    resolved: loadTopologyWithRuntime(options.file ?? null, options.runtime, () => {}),
    ...resolveOutputPath(options.output),
    since,
    version: VERSION,
    secretsError: secretsWarning,
    env: process.env,
  };
  const bundle = await createSupportBundle(ctx, request, signal);
  if (options.json) printJson(io, toSupportBundleJson(bundle));
  else io.out(renderSupportBundleResult(bundle, io.colors));
  return 0;
}

/**
 * Resolves `--output` to a directory and file path. If it names a directory, the path is null and the bundle
 * gets its default file name.
 */
function resolveOutputPath(output: string | undefined): { output: string | null; dir: string } {
  if (output === undefined) return { output: null, dir: process.cwd() };
  const path = resolve(output);
  const isDir = output.endsWith("/") || (statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false);
  const dir = isDir ? path : dirname(path);
  if (!existsSync(dir))
    throw new UsageError(`writing to ${output}: directory ${dir} does not exist`, {
      next: `run \`mkdir -p ${dir}\``,
    });
  return { output: isDir ? null : path, dir };
}

function parseSinceDuration(text: string | undefined, now: number): number | null {
  if (text === undefined) return null;
  const duration = parseDuration(text);
  if (duration !== null) return now - duration;
  throw new UsageError(`reading --since ${text}: the value must be a duration such as 90m, 12h or 2d`);
}
