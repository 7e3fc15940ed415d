import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { StoreAccessError, type BackupStore } from "./backup-store.ts";
import { openBackupStore } from "./open-store.ts";

/** How long a start or a promotion waits for the store, in ms. */
const TIMEOUT_MS = 5_000;

/**
 * Runs a few requests to the store for a command that must not wait long for it. They may continue after the timeout.
 *
 * @throws {StoreAccessError} after the timeout
 */
export async function withOptionalStore<T>(
  ctx: Context,
  location: string,
  work: (store: BackupStore) => Promise<T>,
): Promise<T> {
  const { topology } = ctx;
  const other = location === getBackupStoreLocation(topology) ? null : location;
  const store = await openBackupStore(ctx, other, topology.baseDir);
  const { promise: timeout, reject } = Promise.withResolvers<never>();
  const fail = (): void => reject(new StoreAccessError(`reading ${location}: the store did not respond`));
  const timer = setTimeout(fail, stretchTimeout(TIMEOUT_MS));
  return Promise.race([work(store), timeout]).finally(() => clearTimeout(timer));
}
