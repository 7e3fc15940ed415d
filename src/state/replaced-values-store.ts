import * as z from "zod";
import { createRefusalError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import { REPLACED_VALUES_ID_PATTERN } from "../cluster/recovery/safety-copy-id.ts";
import { DamagedRecordError, type ClusterStore, type StateRecord, type StoredBlob } from "./cluster-store.ts";
import { LOST_WRITES_FOLDER } from "./lost-writes-store.ts";

/** The values that one key restore or undo has replaced. Times are in Unix ms. */
const replacedValuesSchema = z.object({
  schema: z.literal(1),
  id: z.string().regex(REPLACED_VALUES_ID_PATTERN),
  /** The command that replaced them. */
  cause: z.string(),
  createdAt: z.number(),
  expiresAt: z.number(),
  /** A key that was saved again counts again. */
  keys: z.number(),
  bytes: z.number(),
  /** The number of blobs. Each has `SELECT` and `RESTORE` commands in the format of an AOF. */
  parts: z.number().int().nonnegative(),
});
export type ReplacedValues = z.infer<typeof replacedValuesSchema>;

const getRecord = (id: string): StateRecord<ReplacedValues> => ({
  name: `${LOST_WRITES_FOLDER}/${id}`,
  scope: "host",
  schema: replacedValuesSchema,
  ifDamaged: {
    description: "the values that a key restore or an undo has replaced",
    next: "delete that file, and the files next to it that start with its name",
  },
});

/** Returns the blob with one part of the values. Parts are numbered from 0. */
export function getReplacedValuesPart(store: ClusterStore, id: string, part: number): StoredBlob {
  return store.getBlob(`${LOST_WRITES_FOLDER}/${id}.${part}.aof`);
}

/** Returns an entry, or throws if it does not exist. */
export async function requireReplacedValues(
  store: ClusterStore,
  id: string,
  action: string,
): Promise<ReplacedValues> {
  const entry = await store.read(getRecord(id));
  if (entry !== null) return entry;
  throw createRefusalError(
    `${action}: ${id} does not exist or has expired`,
    advise`run ${vedette`backup list`}`,
  );
}

export function writeReplacedValues(store: ClusterStore, entry: ReplacedValues): Promise<void> {
  return store.write(getRecord(entry.id), entry);
}

/** Returns the entries, newest first. Omits one whose record is damaged, because reading it by its ID reports that. */
export async function listReplacedValues(store: ClusterStore): Promise<ReplacedValues[]> {
  const ids = (await store.listRecords(LOST_WRITES_FOLDER)).filter((id) =>
    REPLACED_VALUES_ID_PATTERN.test(id),
  );
  const entries = await Promise.all(ids.map((id) => store.read(getRecord(id)).catch(ignoreDamage)));
  return entries.filter((entry) => entry !== null).toSorted((a, b) => b.createdAt - a.createdAt);
}

function ignoreDamage(error: unknown): null {
  if (error instanceof DamagedRecordError) return null;
  throw error;
}

/**
 * Deletes an entry, and its record last, because nothing else refers to the parts.
 *
 * @throws {BlobUnreachableError} if an unreachable host may have a part; the entry then remains
 */
export async function deleteReplacedValues(
  store: ClusterStore,
  { id, parts }: ReplacedValues,
): Promise<void> {
  // A killed command can have written one more part.
  for (let part = 0; part <= parts; part++) await getReplacedValuesPart(store, id, part).delete();
  await store.write(getRecord(id), null);
}
