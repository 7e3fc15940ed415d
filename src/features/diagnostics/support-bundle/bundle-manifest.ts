import type { MissingSupportBundleFile, SupportBundleFile } from "./bundle-file.ts";
import { REDACTED, REDACTION_RULES, type RedactionCounts } from "./redact.ts";

/**
 * The `MANIFEST.json` of a support bundle. Within one `schema` version, fields may be added but are never
 * renamed or removed.
 */
export interface SupportBundleManifest {
  schema: 1;
  cluster: string;
  createdAt: string;
  /** The start of the included logs and history, with `--since`. */
  since: string | null;
  /** The Vedette version. */
  vedette: string;
  files: BundleManifestEntry[];
  /** The files and directories that could not be collected. */
  missing: MissingSupportBundleFile[];
  redaction: {
    /** The text that replaces a secret. */
    marker: string;
    /** The kinds of cluster secrets that were redacted by value. */
    searched: { kind: string; count: number }[];
    /** The number of secrets under 8 characters, which are redacted only as whole words. */
    shortSecrets: number;
    /** The secret sources that could not be read. Their secrets were redacted only by pattern. */
    unreadable: MissingSupportBundleFile[];
    /** The kinds of secrets that were redacted by pattern. */
    patterns: string[];
    /** The totals across all files. */
    replaced: RedactionCounts;
    /** The kinds of data that a bundle excludes by design. */
    excluded: readonly string[];
  };
}

export interface BundleManifestEntry {
  /** The path within the archive. */
  name: string;
  description: string;
  bytes: number;
  /** The number of redactions in the file. */
  replaced: RedactionCounts;
  /** The content that was truncated or omitted. Null if the file is complete. */
  omitted: string | null;
}

const EXCLUDED_DATA = [
  "keys, values and channels: slow commands appear only with their names and argument sizes, denied commands only with their names",
  "commands sent by clients: MONITOR is not used, and log lines that may quote commands are omitted",
  "backups, RDB files and append-only files",
  "comments in vedette.yaml, security.passwordCommand and the webhook URL",
  "environment variables, and host names that do not appear in any configuration",
];

/** Builds the manifest of a support bundle and totals the redactions in its files. */
export function createBundleManifest(
  metadata: Pick<SupportBundleManifest, "cluster" | "createdAt" | "since" | "vedette">,
  parts: readonly BundleManifestEntry[],
  missing: readonly MissingSupportBundleFile[],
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
export function createBundleManifestEntry(
  { name, description, omitted }: SupportBundleFile,
  bytes: number,
  replaced: RedactionCounts,
): BundleManifestEntry {
  return { name, description, bytes, replaced, omitted: omitted ?? null };
}

/** Warnings about potentially sensitive information that remains in a support bundle after redaction. */
export const BUNDLE_PRIVACY_WARNINGS: readonly string[] = [
  "the bundle contains addresses, ports, paths, and the names of the cluster, its users and its clients",
  "logs may contain text that scripts wrote with redis.log(), and output from third-party software",
  "automatic redaction can miss things: search the bundle for confidential names and terms",
];

/** Creates the `README.txt` that explains a support bundle to its recipient. */
export function createBundleReadme(
  metadata: Pick<SupportBundleManifest, "cluster" | "createdAt" | "vedette">,
): SupportBundleFile {
  const content = `Support bundle for Redis cluster ${metadata.cluster}, created at ${metadata.createdAt} by Vedette ${metadata.vedette}.

Start here
  doctor.json         problems found, with their cause, severity and suggested action
  findings.json       the findings of vedette status, and the checks of vedette health
  status.json         nodes, roles, replication links, lag and Sentinels (snapshot.json has the full state)
  history.json        failovers with their times and causes, restarts and operations
  MANIFEST.json       the list of files, what could not be collected and why, and what was redacted

Other files
  topology/           vedette.yaml and every effective setting
  config/rendered/    configuration files as rendered by Vedette
  config/live/        configuration files as rewritten by Redis and Sentinel
  nodes/NAME/         replies from each node: INFO, CONFIG, clients, slow log, ACL and Sentinel state
  logs/NAME.log       the tail of each log: Redis, Sentinel, the supervisor and auxiliary services
  state/              Vedette's state records, and a listing of the state directory
  host.json           memory, load, disks, kernel settings and process limits
  versions.json       software versions
  production.json     the production checklist
  certificates.json   certificate validity periods (only with TLS)

Node names do not change on failover, so redis-master may be a replica. See status.json for the current roles.
A missing file or directory could not be collected. MANIFEST.json gives the reason, which may point to the problem.

Not included
  Passwords, private keys and tokens are replaced with [redacted]. Redis keys, values and backups are not included.
  Redaction is automatic and can miss things, so treat this bundle as confidential.

Before you send this bundle
${BUNDLE_PRIVACY_WARNINGS.map((each) => `  - ${each}\n`).join("")}`;
  return { name: "README.txt", description: "a guide to this bundle for its recipient", content };
}
