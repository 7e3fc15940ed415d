import { basename, dirname } from "node:path/posix";
import { buffer } from "node:stream/consumers";
import type { HistoryEvent } from "../../../src/state/history-file.ts";
import {
  BlobUnreachableError,
  type ClusterStore,
  type StateRecord,
} from "../../../src/state/cluster-store.ts";
import { createFakeLease } from "./fake-lease.ts";

/**
 * Creates an in-memory `ClusterStore` for tests.
 * @param overrides methods that replace the default implementations
 * @param records the state record values, keyed by record name
 */
export function createMemoryStore(
  overrides: Partial<ClusterStore> = {},
  records = new Map<string, unknown>(),
): ClusterStore {
  const events: HistoryEvent[] = [];
  const blobs = new Map<string, Buffer>();
  const store: ClusterStore = {
    acquireLease: async () => createFakeLease(),
    acquireLock: async () => createFakeLease(),
    isLocked: async () => false,
    getOperation: async () => null,
    read: async <T>({ name, schema }: StateRecord<T>) =>
      records.has(name) ? schema.parse(records.get(name)) : null,
    write: async ({ name }, value) => void (value === null ? records.delete(name) : records.set(name, value)),
    update: async (record, change) => store.write(record, change(await store.read(record))),
    listRecords: async (folder) =>
      [...records.keys()].flatMap((name) => (dirname(name) === folder ? [basename(name)] : [])),
    getBlob: (name) => ({
      exists: async () => blobs.has(name),
      async *read() {
        const bytes = blobs.get(name);
        if (bytes === undefined) throw new Error(`${name} does not exist`);
        yield bytes;
      },
      write: async (chunks) => void blobs.set(name, await buffer(chunks)),
      delete: async () => void blobs.delete(name),
    }),
    appendEvent: async (event) => void events.push(event),
    readHistory: async () => events,
    followHistory: () => {
      let cursor = 0;
      const readFrom = async (first: number) => events.slice(first, (cursor = events.length));
      return {
        tail: (count) => readFrom(Math.max(0, events.length - count)),
        readNew: () => readFrom(cursor),
      };
    },
    ...overrides,
  };
  return store;
}

const throwBlobUnreachable = (): never => {
  throw new BlobUnreachableError("the blob may be on an unreachable host");
};

/** Creates an in-memory store in which every blob may be on an unreachable host. */
export function createStoreWithUnreachableBlobs(records?: Map<string, unknown>): ClusterStore {
  const reject = async () => throwBlobUnreachable();
  const blob = { exists: reject, read: throwBlobUnreachable, write: async () => {}, delete: reject };
  return createMemoryStore({ getBlob: () => blob }, records);
}
