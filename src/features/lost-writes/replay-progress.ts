// On Linux hosts, the key states belong to the host that runs a replay, and can be lost with it. Each change therefore gets a
// revision that all hosts know, so that no later replay trusts older states and repeats a write.
import * as z from "zod";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { Context } from "../../engine/context.ts";
import type { StateRecord } from "../../state/cluster-store.ts";
import {
  readKeyDigestsWithRevision,
  saveKeyDigests,
  type KeyDigests,
  type LostWrites,
} from "../../state/lost-writes-store.ts";

/** Replaces the recorded state of a key while a replay may be writing it. It equals no state. */
export const BEING_REPLAYED = "being replayed";

/** The number of entries whose revisions are kept. */
const MAX_ENTRIES = 100;

/** The last revision of the key states of each entry that was replayed, by ID. */
const REPLAY_REVISIONS_RECORD: StateRecord<Record<string, number>> = {
  name: "replay-revisions",
  scope: "cluster",
  ifDamaged: "rebuild",
  schema: z.record(z.string(), z.number()),
};

/** Reads the key states of an entry. If a later revision is out of reach, every key counts as being replayed. */
export async function readReplayStates(
  { runtime: { store } }: Context,
  entry: LostWrites,
): Promise<KeyDigests> {
  const { digests, revision } = await readKeyDigestsWithRevision(store, entry);
  if (revision >= ((await store.read(REPLAY_REVISIONS_RECORD))?.[entry.id] ?? 0)) return digests;
  return Object.fromEntries(Object.keys(digests).map((key) => [key, BEING_REPLAYED]));
}

/** Replaces the key states of an entry. The caller must hold the lease. */
export async function saveReplayStates(
  { topology, runtime: { store } }: Context,
  entry: LostWrites,
  states: KeyDigests,
): Promise<void> {
  if (!RUNTIME_TRAITS[topology.runtime].replicatesState) return saveKeyDigests(store, entry, states);
  const { [entry.id]: last = 0, ...others } = (await store.read(REPLAY_REVISIONS_RECORD)) ?? {};
  await saveKeyDigests(store, entry, states, last + 1);
  const kept = Object.entries(others).slice(1 - MAX_ENTRIES);
  await store.write(REPLAY_REVISIONS_RECORD, { ...Object.fromEntries(kept), [entry.id]: last + 1 });
}
