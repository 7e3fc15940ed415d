import type { MissingBundleFile, BundleFile } from "./part.ts";
import { REDACTED, REDACTION_RULES, type RedactionCounts } from "./redact.ts";

/** MANIFEST.json of a support bundle. Fields are added, never renamed or removed, within one `schema`. */
export interface SupportBundleManifest {
  schema: 1;
  cluster: string;
  /** ISO 8601, UTC. */
  madeAt: string;
  /** From when on logs and history are in it; null without --since. ISO 8601, UTC. */
  since: string | null;
  vedette: string;
  parts: ManifestEntry[];
  missing: MissingBundleFile[];
  redaction: {
    /** The text that stands in the place of a secret. */
    marker: string;
    /** Secrets of this cluster that were looked for by their values. */
    searched: { what: string; count: number }[];
    /** So many of them are shorter than 8 characters, and were replaced only where they stand by themselves. */
    short: number;
    /** Places whose secrets are not known, since they could not be read: they were looked for by their looks alone. */
    unread: MissingBundleFile[];
    /** The kinds of secrets that were looked for by their looks. */
    looks: string[];
    replaced: RedactionCounts;
    /** The data that was never meant to be in the bundle. */
    leftOut: readonly string[];
  };
}

export interface ManifestEntry {
  name: string;
  what: string;
  bytes: number;
  /** How often something was replaced in it. */
  replaced: RedactionCounts;
  /** The content that was cut off or left out of the part; null when nothing was. */
  cut: string | null;
}

const EXCLUDED_DATA = [
  "keys, values and channels: of slow commands there are names and sizes, of refused ones their names",
  "commands that clients send: MONITOR is not asked, and lines of logs that may quote them are left out",
  "backups, dumps and append-only files",
  "comments of the topology file, security.passwordCommand and the webhook's link",
  "environment variables, and the names of machines that are in no configuration",
];

export function createBundleManifest(
  metadata: Pick<SupportBundleManifest, "cluster" | "madeAt" | "since" | "vedette">,
  parts: readonly ManifestEntry[],
  missing: readonly MissingBundleFile[],
  secretSummary: Pick<SupportBundleManifest["redaction"], "searched" | "short" | "unread">,
): SupportBundleManifest {
  const sumRedactions = (kind: keyof RedactionCounts) =>
    parts.reduce((sum, { replaced }) => sum + replaced[kind], 0);
  return {
    schema: 1,
    ...metadata,
    parts: [...parts],
    missing: [...missing],
    redaction: {
      marker: REDACTED,
      ...secretSummary,
      looks: REDACTION_RULES.map(({ description }) => description),
      replaced: { known: sumRedactions("known"), looks: sumRedactions("looks") },
      leftOut: EXCLUDED_DATA,
    },
  };
}

export function createManifestEntry(
  { name, what, cut }: BundleFile,
  bytes: number,
  replaced: RedactionCounts,
): ManifestEntry {
  return { name, what, bytes, replaced, cut: cut ?? null };
}

/** The information still in a bundle that its sender may not want others to know. */
export const BUNDLE_PRIVACY_WARNINGS: readonly string[] = [
  "addresses, ports, paths, and the names of the cluster, its users and its clients are in it",
  "logs have what scripts write with redis.log(), and what others than Vedette's own programs print",
  "nothing replaces a look: grep for names and words that nobody else may read",
];

/** README.txt: for whoever is handed the bundle. */
export function createBundleReadme(
  metadata: Pick<SupportBundleManifest, "cluster" | "madeAt" | "vedette">,
): BundleFile {
  const content = `Support bundle of the Redis cluster ${metadata.cluster}, made ${metadata.madeAt} by Vedette ${metadata.vedette}.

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
  logs/NAME.log       the end of each log: Redis, Sentinel, steward and what watches the cluster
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
  return { name: "README.txt", what: "for whoever is handed this", content };
}
