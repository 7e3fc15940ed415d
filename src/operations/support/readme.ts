import type { BundleManifest } from "./manifest.ts";
import type { Part } from "./part.ts";

/** What is still in a bundle that its sender may not want others to know. */
export const CHECK_BEFORE_SENDING: readonly string[] = [
  "addresses, ports, paths, and the names of the cluster, its users and its clients are in it",
  "logs have what scripts write with redis.log(), and what others than Vedette's own programs print",
  "nothing replaces a look: grep for names and words that nobody else may read",
];

/** README.txt: for whoever is handed the bundle. */
export function readmePart(about: Pick<BundleManifest, "cluster" | "madeAt" | "vedette">): Part {
  const content = `Support bundle of the Redis cluster ${about.cluster}, made ${about.madeAt} by Vedette ${about.vedette}.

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
${CHECK_BEFORE_SENDING.map((each) => `  - ${each}\n`).join("")}`;
  return { name: "README.txt", what: "for whoever is handed this", content };
}
