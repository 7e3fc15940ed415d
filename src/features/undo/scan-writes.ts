import type { RedisCommandTable } from "../../redis/command-table.ts";
import { DamagedBackupError } from "../../data/store/checked-download.ts";
import { createWriteScanner, getWriteKeys, type ArchivedWrite } from "./archived-writes.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";
import type { ChainPeriod } from "../../data/archive/read/plan-reading.ts";
import { matchesDatabase, matchesKey, matchesTimeAndCommand, type WriteFilter } from "./write-filter.ts";
import { ArchiveReader, type ReadRequest } from "../../data/archive/read/archive-reader.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";

export type OnWrite = (write: ArchivedWrite, keys: readonly KeyRef[]) => void;

/** Passes each selected write, with its matching keys, to `onWrite`. Yields after each chunk of the archive. */
export async function* scanWrites(
  request: ReadRequest & { store: BackupStore },
  parts: readonly ChainPeriod[],
  table: RedisCommandTable,
  filter: WriteFilter,
  onWrite: OnWrite,
): AsyncGenerator<void> {
  for (const { chain, ...period } of parts) {
    const partFilter = { ...filter, periods: [period] };
    const reader = new ArchiveReader(request.store);
    const { db, ...from } = await reader.seek(chain, period);
    const scanner = createWriteScanner(table, (writes) => {
      for (const write of writes) {
        if (!matchesTimeAndCommand(partFilter, write)) continue;
        const { written } = getWriteKeys(write);
        const keys = written.filter((key) => matchesKey(filter, key));
        // A command without keys, such as a flush, may change any key.
        const isKeyless =
          written.length === 0 &&
          (/^(?:flushall|swapdb)$/.test(write.name) || matchesDatabase(filter, write.db));
        if (keys.length > 0 || isKeyless) onWrite(write, keys);
      }
    });
    scanner.db = db;
    for await (const batch of reader.read(request, { from, until: period.until }))
      for await (const chunk of batch.read()) {
        scanner.push(chunk);
        if (scanner.parseError !== null)
          throw new DamagedBackupError(`${request.action}: ${chain.id} is damaged: ${scanner.parseError}`);
        yield;
      }
  }
}
