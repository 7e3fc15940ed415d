import { basename, dirname } from "node:path/posix";
import { buffer } from "node:stream/consumers";
import type { HistoryEvent } from "../../src/runtimes/history.ts";
import type { ClusterStore, Note } from "../../src/runtimes/cluster-store.ts";
import { leaseOf } from "./lease.ts";

/** The cluster's shared store, in memory. `notes` has the values by the names of their notes, `own` takes the place of methods. */
export function memoryStore(
  own: Partial<ClusterStore> = {},
  notes = new Map<string, unknown>(),
): ClusterStore {
  const events: HistoryEvent[] = [];
  const stored = new Map<string, Buffer>();
  const store: ClusterStore = {
    lease: async () => leaseOf(),
    exclusive: async () => leaseOf(),
    operation: async () => null,
    read: async <T>({ name, shape }: Note<T>) => (notes.has(name) ? shape.parse(notes.get(name)) : null),
    write: async ({ name }, value) => void (value === null ? notes.delete(name) : notes.set(name, value)),
    change: async (note, change) => store.write(note, change(await store.read(note))),
    notesIn: async (folder) =>
      [...notes.keys()].flatMap((name) => (dirname(name) === folder ? [basename(name)] : [])),
    bytes: (name) => ({
      exists: async () => stored.has(name),
      async *read() {
        const bytes = stored.get(name);
        if (bytes === undefined) throw new Error(`there is no ${name}`);
        yield bytes;
      },
      write: async (chunks) => void stored.set(name, await buffer(chunks)),
      delete: async () => void stored.delete(name),
    }),
    tell: async (event) => void events.push(event),
    history: async () => events,
    followHistory: () => {
      let at = 0;
      const from = async (first: number) => events.slice(first, (at = events.length));
      return { tail: (count) => from(Math.max(0, events.length - count)), fresh: () => from(at) };
    },
    ...own,
  };
  return store;
}
