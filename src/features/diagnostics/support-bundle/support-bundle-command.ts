import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import prettyBytes from "pretty-bytes";
import { UsageError } from "../../../base/errors.ts";
import { shellQuote } from "../../../base/shell-quote.ts";
import { BUILD } from "../../../base/version.ts";
import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../../terminal/open-context.ts";
import { loadTopologyWithRuntime } from "../../../terminal/open-runtime.ts";
import { escapeControlChars } from "../../../base/control-characters.ts";
import type { MissingSupportBundleFile } from "./bundle-file.ts";
import { parseTimeArgument } from "../../../terminal/time-options.ts";
import { BUNDLE_PRIVACY_WARNINGS } from "./bundle-manifest.ts";
import { toSupportBundleJson, createSupportBundle, type SupportBundle } from "./support-bundle.ts";

/**
 * Implements `vedette support-bundle`. Returns 0 whenever a bundle was written, even an incomplete one,
 * because missing data is itself diagnostic information.
 */
export async function runSupportBundleCommand({ io, options }: Invocation): Promise<number> {
  const since = parseSinceOption(options.since, Date.now());
  let secretsWarning: string | null = null;
  const ctx = openPasswordOptionalContext(io, options, undefined, (line) => (secretsWarning = line));
  const signal = createInterruptAbortSignal(io, `collecting a support bundle for ${ctx.topology.name}`);
  const request = {
    resolved: loadTopologyWithRuntime(options.file ?? null, options.runtime, () => {}),
    ...resolveOutputPath(options.out),
    since,
    version: BUILD,
    secretsError: secretsWarning,
    env: process.env,
  };
  const bundle = await createSupportBundle(ctx, request, signal);
  if (options.json) printJson(io, toSupportBundleJson(bundle));
  else io.out(renderSupportBundleResult(bundle, io.colors));
  return 0;
}

/**
 * Resolves `--out` to a directory and file path. If it names a directory, the path is null and the bundle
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

function parseSinceOption(text: string | undefined, now: number): number | null {
  if (text === undefined) return null;
  const time = parseTimeArgument(text, now);
  if (time !== null) return time;
  throw new UsageError(
    `reading --since ${text}: the value must be a duration such as 12h, or a time such as 2026-11-23T09:30`,
  );
}

/**
 * Renders `vedette support-bundle`: the bundle's path, the parts that are missing, and what to review before
 * sending it.
 */
export function renderSupportBundleResult({ path, bytes, manifest }: SupportBundle, colors: Colors): string {
  const { cluster, files: parts, missing, redaction } = manifest;
  const { byValue, byPattern } = redaction.replaced;
  const files = parts.length + 1; // including MANIFEST.json
  const unpack = colors.cyan(`tar -xzf ${shellQuote(path)}`);
  return [
    `${colors.bold(`support bundle for ${cluster}`)}  ${path}`,
    `${prettyBytes(bytes)}, ${files} files, readable only by you; ${byValue + byPattern} redactions`,
    ...renderSection(colors.yellow("could not be collected"), groupByReason(missing)),
    ...renderSection(
      colors.red("secrets that could not be read, so they were redacted only by pattern"),
      groupByReason(redaction.unreadable),
    ),
    ...renderSection("before you send the bundle", [
      ...BUNDLE_PRIVACY_WARNINGS,
      `review the contents: ${unpack}`,
    ]),
    "",
  ].join("\n");
}

function renderSection(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ["", title, ...lines.map((line) => `  ${line}`)];
}

/**
 * Renders missing parts with one line per reason. For example, if Docker is unavailable, every log is missing
 * for the same reason.
 */
function groupByReason(missing: readonly MissingSupportBundleFile[]): string[] {
  return [...Map.groupBy(missing, ({ reason }) => reason)].map(([reason, parts]) => {
    const [first = "", ...others] = parts.map(({ path }) => path);
    return escapeControlChars(`${first}${others.length > 0 ? ` and ${others.length} more` : ""}: ${reason}`);
  });
}
