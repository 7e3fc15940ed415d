import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, expect, it } from "vitest";
import { createManifestFixture } from "../../../../test/support/recovery/backup-manifest.ts";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../../test/support/fakes/memory-store.ts";
import { VedetteError } from "../../../base/errors.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { createContext } from "../../../engine/context.ts";
import { DirectoryBackupStore } from "../../../data/store/directory-store.ts";
import { assertBackupsDeleted, deleteBackups } from "./delete-backups.ts";

let dir = "";
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-delete-"))));
afterEach(() => rmSync(dir, { recursive: true }));

it.each(["dump-1.json", "dump-1.rdb"])(
  "deletes the other backups when the store refuses to delete %s",
  async (locked) => {
    const store = new DirectoryBackupStore(join(dir, "backups"));
    const signal = new AbortController().signal;
    const backups = ["dump-1", "dump-2"].map((id) => createManifestFixture(id));
    await store.prepare("x");
    for (const { id, file } of backups) {
      await store.replace(`${id}.json`, "{}");
      await store.create(file, Readable.from([Buffer.from("x")]), { cluster: "x", signal });
    }
    const refusingStore = Object.assign(Object.create(store) as DirectoryBackupStore, {
      delete: (name: string) =>
        name === locked
          ? Promise.reject(
              new VedetteError("deleting the file: S3 returned AccessDenied", {
                next: "retry after the object lock expires",
              }),
            )
          : store.delete(name),
    });
    const topology = { ...buildDefaultCluster().topology, stateDir: join(dir, "state") };
    const result = await deleteBackups(
      createContext(topology, { store: createMemoryStore() } as Runtime, NO_SECRETS),
      refusingStore,
      backups,
    );
    expect(result.deleted.map(({ id }) => id)).toEqual(["dump-2"]);
    expect(readdirSync(store.location).toSorted()).toEqual(["dump-1.json", "dump-1.rdb"]);
    expect(() => assertBackupsDeleted(result)).toThrow(
      expect.objectContaining({
        message: expect.stringContaining(
          "1 of 2 could not be deleted: dump-1: deleting the file: S3 returned AccessDenied",
        ),
        next: "retry after the object lock expires",
      }),
    );
  },
);
