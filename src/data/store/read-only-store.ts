import type { BackupStore } from "./backup-store.ts";

/** Returns a view of a store that rejects every change. */
export function toReadOnlyStore(store: BackupStore): BackupStore {
  const refuse = (): Promise<never> =>
    Promise.reject(new Error(`${store.location} was opened only for reading`));
  const isListingComplete = store.isListingComplete?.bind(store);
  const isHidden = store.isHidden?.bind(store);
  const includeHidden = store.includeHidden?.bind(store);
  return {
    location: store.location,
    getFreeBytes: () => store.getFreeBytes(),
    list: (...args) => store.list(...args),
    listStems: (...args) => store.listStems(...args),
    read: (...args) => store.read(...args),
    open: (...args) => store.open(...args),
    prepare: refuse,
    create: refuse,
    replace: refuse,
    delete: refuse,
    ...(isListingComplete && { isListingComplete }),
    ...(isHidden && { isHidden }),
    ...(includeHidden && {
      includeHidden: async (...prefixes) => toReadOnlyStore(await includeHidden(...prefixes)),
    }),
  };
}
