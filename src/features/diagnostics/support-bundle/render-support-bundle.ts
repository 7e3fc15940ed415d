import prettyBytes from "pretty-bytes";
import type { SupportBundle } from "./support-bundle.ts";
import type { MissingSupportBundleFile } from "./bundle-file.ts";
import { BUNDLE_PRIVACY_WARNINGS } from "./bundle-manifest.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { escapeControlChars } from "../../../terminal/text-format.ts";
import { shellQuote } from "../../../base/shell-quote.ts";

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
  const partsByReason = new Map<string, string[]>();
  for (const { path, reason } of missing)
    partsByReason.set(reason, [...(partsByReason.get(reason) ?? []), path]);
  return [...partsByReason].map(([reason, parts]) => {
    const [first = "", ...others] = parts;
    return escapeControlChars(`${first}${others.length > 0 ? ` and ${others.length} more` : ""}: ${reason}`);
  });
}
