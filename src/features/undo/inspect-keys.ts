import { BATCH_KEYS } from "../../data/keys/key-batches.ts";
import { isCopied, listGenerations } from "./generations.ts";
import type { LoadedReplay } from "./replay.ts";
import type { SkipReason } from "./skip-reasons.ts";
import type { TrackedKey, Unit } from "./tracked-keys.ts";
import { decideUnit, settle } from "./unit-decision.ts";

type StateReply = [
  id: number,
  db: number,
  name: Buffer,
  state: Buffer,
  expiresAt: number,
  ...rest: unknown[],
];

function parseState([id, db, name, reply, expiresAt, ...rest]: StateReply): TrackedKey {
  const state = reply.toString("latin1");
  if (state === "same" || state === "replaced") return { id, db, name, state, isCoupled: expiresAt === 1 };
  if (state === "pending") {
    const [undoneExpiresAt, currentBytes, undoneBytes] = rest as [number, number, number];
    return { id, db, name, state, expiresAt, currentBytes, undoneExpiresAt, undoneBytes };
  }
  const [time, command, detail] = rest as [number, Buffer, Buffer?];
  const write = command.length === 0 ? {} : { write: { name: String(command), time } };
  return { id, db, name, state: "listed", reason: state as SkipReason, expiresAt, detail, ...write };
}

/** Returns the highest ID of a tracked key, and the number of affected keys. */
export async function countTrackedKeys({
  replay,
  scratch,
}: LoadedReplay): Promise<{ lastId: number; affected: number }> {
  const [lastId, affected] = await replay.call<[number, number]>(scratch, "count");
  return { lastId, affected };
}

let lastPass = 0;

/** Yields the present states of keys and of the others in their units, in batches. The server holds them, because there can be millions. */
export async function* inspectUnits(
  loaded: LoadedReplay,
  ids: IteratorObject<number>,
): AsyncGenerator<Unit[]> {
  const { replay, scratch, accepted, filter, intoDb } = loaded;
  const { flushes, history } = replay.planner;
  const hasCopies = (key: TrackedKey): boolean =>
    listGenerations(filter.periods, flushes, key.db).every((each) => isCopied(history.copies, each, key));
  // A second copy would run the same jobs again.
  const isRepeated = (key: TrackedKey): boolean =>
    intoDb !== null && !accepted.includes("undone") && hasCopies(key);
  const parse = (reply: StateReply): TrackedKey => {
    const key = parseState(reply);
    return isRepeated(key) ? settle(key, "same") : key;
  };
  const pass = ++lastPass;
  for (;;) {
    const batch = Array.from({ length: BATCH_KEYS }, () => ids.next().value).filter(
      (id) => typeof id === "number",
    );
    if (batch.length === 0) return;
    const units = await replay.call<StateReply[][]>(scratch, "inspect", [pass, ...batch]);
    yield units.flatMap((unit) => decideUnit(unit.map(parse), accepted, hasCopies));
  }
}

/** Yields the IDs from `first` through `last`. */
export function* listIds(first: number, last: number): Generator<number> {
  for (let id = first; id <= last; id++) yield id;
}
