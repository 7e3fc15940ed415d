import type { MissingBundleFile, BundleFile } from "./bundle-file.ts";
import { REDACTED, REDACTION_RULES, type RedactionCounts } from "./redact.ts";

/**
 * The `MANIFEST.json` of a support bundle. Within one `schema` version, fields may be added but are never
 * renamed or removed.
 */
export interface SupportBundleManifest {
  schema: 1;
  cluster: string;
  /** The creation time of the bundle (ISO 8601, UTC). */
  createdAt: string;
  /** The start time of the included logs and history (ISO 8601, UTC), or null without `--since`. */
  since: string | null;
  vedette: string;
  files: ManifestEntry[];
  missing: MissingBundleFile[];
  redaction: {
    /** The text that replaces a secret. */
    marker: string;
    /** The kinds of cluster secrets that were redacted by value, and the number of each. */
    searched: { kind: string; count: number }[];
    /**
     * The number of secrets shorter than 8 characters. These were replaced only where they appear as a
     * separate word.
     */
    shortSecrets: number;
    /** The secret sources that could not be read. Their secrets were redacted only by pattern. */
    unreadable: MissingBundleFile[];
    /** The kinds of secrets that were redacted by pattern. */
    patterns: string[];
    replaced: RedactionCounts;
    /** The kinds of data that a bundle excludes by design. */
    excluded: readonly string[];
  };
}

export interface ManifestEntry {
  name: string;
  description: string;
  bytes: number;
  /** The number of redactions in the file. */
  replaced: RedactionCounts;
  /** Describes the content that was truncated or omitted, or null if the file is complete. */
  omitted: string | null;
}

const EXCLUDED_DATA = [
  "keys, values and channels: of slow commands there are names and sizes, of refused ones their names",
  "commands that clients send: MONITOR is not asked, and lines of logs that may quote them are left out",
  "backups, dumps and append-only files",
  "comments of the topology file, security.passwordCommand and the webhook's link",
  "environment variables, and the names of machines that are in no configuration",
];

/** Builds the manifest of a support bundle and totals the redactions in its files. */
export function createBundleManifest(
  metadata: Pick<SupportBundleManifest, "cluster" | "createdAt" | "since" | "vedette">,
  parts: readonly ManifestEntry[],
  missing: readonly MissingBundleFile[],
  secretSummary: Pick<SupportBundleManifest["redaction"], "searched" | "shortSecrets" | "unreadable">,
): SupportBundleManifest {
  const sumRedactions = (kind: keyof RedactionCounts) =>
    parts.reduce((sum, { replaced }) => sum + replaced[kind], 0);
  return {
    schema: 1,
    ...metadata,
    files: [...parts],
    missing: [...missing],
    redaction: {
      marker: REDACTED,
      ...secretSummary,
      patterns: REDACTION_RULES.map(({ description }) => description),
      replaced: { byValue: sumRedactions("byValue"), byPattern: sumRedactions("byPattern") },
      excluded: EXCLUDED_DATA,
    },
  };
}

/** Returns the manifest entry for a bundle file, given its size after redaction and its redaction counts. */
export function createManifestEntry(
  { name, description, omitted }: BundleFile,
  bytes: number,
  replaced: RedactionCounts,
): ManifestEntry {
  return { name, description, bytes, replaced, omitted: omitted ?? null };
}

/** Warnings about potentially sensitive information that remains in a support bundle after redaction. */
export const BUNDLE_PRIVACY_WARNINGS: readonly string[] = [
  "addresses, ports, paths, and the names of the cluster, its users and its clients are in it",
  "logs have what scripts write with redis.log(), and what others than Vedette's own programs print",
  "nothing replaces a look: grep for names and words that nobody else may read",
];

/** Creates the `README.txt` that explains a support bundle to its recipient. */
export function createBundleReadme(
  metadata: Pick<SupportBundleManifest, "cluster" | "createdAt" | "vedette">,
): BundleFile {
  const content = `Support bundle of the Redis cluster ${metadata.cluster}, made ${metadata.createdAt} by Vedette ${metadata.vedette}.

Where to look first
  doctor.json         what is not as it should be and why, how bad it is and what to do
  findings.json       the same at a first look, and the checks of vedette health
  status.json         nodes, roles, links, lag, Sentinels (snapshot.json has everything that was seen)
  history.json        failovers with their times and causes, restarts, operations
  MANIFEST.json       what is in here, what could not be collected and why, what was replaced

What else there is
  topology/           the file that describes the cluster, and every value that is in force
  config/rendered/    configurations as Vedette renders them; config/live/ as Redis and Sentinel have rewritten them
  nodes/NAME/         answers of each node: INFO, CONFIG, clients, slow commands, ACL, Sentinels' tables
  logs/NAME.log       the end of each log: Redis, Sentinel, supervisor and what watches the cluster
  state/              what Vedette has written down, and a listing of its directory
  host.json           memory, load, disks, kernel settings, limits of each process
  versions.json       of everything that runs here
  production.json     what is missing for production
  certificates.json   until when they are valid, where there are any

A node's name is an address, never a role: redis-master may be a replica by now. status.json says who is what.
A file or folder that is not here could not be collected: MANIFEST.json says why, and that may be the fault itself.

What is not in here
  Passwords, keys and tokens are replaced by [redacted]. Keys and values of the data, and backups, are not in here.
  What is in here was looked through by a program. Treat it as confidential all the same.

Before you send it
${BUNDLE_PRIVACY_WARNINGS.map((each) => `  - ${each}\n`).join("")}`;
  return { name: "README.txt", description: "for whoever is handed this", content };
}
