import * as z from "zod";
import { tryOrNull } from "../../base/errors.ts";
import type { InspectedHost } from "./host-facts.ts";

/** The file in a host's configuration directory that records the deployed revision. Only root can read it. */
export const REVISION_FILE = "revision.json";

/** The number of replaced values that a revision remembers. */
export const MAX_LOGGED_CHANGES = 1_000;

const authorShape = { by: z.string(), time: z.iso.datetime() };

const loggedChangeSchema = z.object({
  revision: z.int(),
  key: z.string(),
  /** The hash of the value that this revision replaced, or null if it added the key. */
  previous: z.nullable(z.string()),
  ...authorShape,
});

const revisionSchema = z.object({
  revision: z.int().min(1),
  ...authorShape,
  /** The hash of each setting, by key. */
  settings: z.record(z.string(), z.string()),
  /** Oldest first. */
  changes: z.array(loggedChangeSchema),
});

/**
 * A completed deployment, and the values that it and earlier ones have replaced. It is recorded after all hosts have
 * the files and the command was accepted, so a declined, reverted or interrupted deployment has no revision.
 */
export type DeploymentRevision = z.infer<typeof revisionSchema>;

/** The change of one setting by a revision. */
export type LoggedChange = z.infer<typeof loggedChangeSchema>;

/** The hash of each setting's value, by dotted key. */
export type SettingHashes = ReadonlyMap<string, string>;

/** Returns a host's revision, or null if its file is missing or damaged. */
export function parseHostRevision({ facts }: Pick<InspectedHost, "facts">): DeploymentRevision | null {
  return tryOrNull(() => revisionSchema.parse(JSON.parse(facts.contents[REVISION_FILE] ?? "")));
}

/** Returns the text of the revision file. It starts with the number, which the selection of a command's host reads. */
export function formatRevision({ revision, by, time, settings, changes }: DeploymentRevision): string {
  return `${JSON.stringify({ revision, by, time, settings, changes })}\n`;
}

/**
 * Returns the highest revision, and the hosts that have it. The others were excluded or wiped, or are new. If no host
 * has a revision, returns all hosts that have a configuration.
 */
export function findDeployedRevision<Host extends InspectedHost>(
  hosts: readonly Host[],
): { revision: DeploymentRevision | null; hosts: Host[] } {
  const listHolders = ({ facts }: Host) =>
    hosts.filter((host) => host.facts.contents[REVISION_FILE] === facts.contents[REVISION_FILE]);
  const candidates = hosts.flatMap((host) => {
    const revision = parseHostRevision(host);
    return revision === null ? [] : [{ revision, hosts: listHolders(host) }];
  });
  // Two revisions have the same number if the first reached only hosts that the second excluded, which are a minority.
  const [latest] = candidates.toSorted(
    (a, b) => b.revision.revision - a.revision.revision || b.hosts.length - a.hosts.length,
  );
  return latest ?? { revision: null, hosts: hosts.filter(({ deployed }) => deployed !== null) };
}

/**
 * Returns the changes that a deployment would undo: it sets their keys back to the values that they replaced, or omits
 * the keys that they added. A value that the key never had is a new edit.
 */
export function listUndoneChanges(
  deployed: DeploymentRevision | null,
  settings: SettingHashes,
): LoggedChange[] {
  if (deployed === null) return [];
  // `proxy: { writePort: 6500 }` replaces `proxy: on`, and does not omit it.
  const isExpanded = (key: string) =>
    !settings.has(key) && [...settings.keys()].some((each) => each.startsWith(`${key}.`));
  return listChangedKeys(deployed, settings)
    .filter((key) => !isExpanded(key))
    .flatMap(
      (key) =>
        deployed.changes.findLast(
          (change) => change.key === key && change.previous === (settings.get(key) ?? null),
        ) ?? [],
    );
}

/** Returns the revision that a deployment creates, or the deployed one if it changes no setting. */
export function createNextRevision(
  deployed: DeploymentRevision | null,
  settings: SettingHashes,
  author: Pick<DeploymentRevision, "by" | "time">,
): DeploymentRevision {
  const next = { revision: (deployed?.revision ?? 0) + 1, ...author };
  if (deployed === null) return { ...next, settings: Object.fromEntries(settings), changes: [] };
  const before = new Map(Object.entries(deployed.settings));
  const added = listChangedKeys(deployed, settings).map((key) => ({
    ...next,
    key,
    previous: before.get(key) ?? null,
  }));
  if (added.length === 0) return deployed;
  const changes = [...deployed.changes, ...added].slice(-MAX_LOGGED_CHANGES);
  return { ...next, settings: Object.fromEntries(settings), changes };
}

function listChangedKeys(deployed: DeploymentRevision, settings: SettingHashes): string[] {
  const before = new Map(Object.entries(deployed.settings));
  return [...new Set([...before.keys(), ...settings.keys()])].filter(
    (key) => before.get(key) !== settings.get(key),
  );
}
