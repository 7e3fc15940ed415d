import { dirname } from "node:path";
import { advise, vedette } from "../../base/remedy.ts";
import type { BackupManifest } from "./backup-manifest.ts";
import { assertLocalFreeSpace } from "../store/free-space.ts";
import { type FetchStoredFileRequest, fetchStoredFile } from "../store/checked-download.ts";

export interface FetchRdbRequest extends FetchStoredFileRequest {
  manifest: BackupManifest;
}

const DAMAGED_BACKUP_ADVICE = advise`choose another backup (${vedette`backup list`}) because this one is corrupted, and check the disk that stores it`;

/** Checks the free space, and then downloads and decodes a backup's RDB file. Throws like `fetchStoredFile`. */
export async function fetchRdb(request: FetchRdbRequest, to: string): Promise<void> {
  const { manifest, action } = request;
  await assertLocalFreeSpace(dirname(to), manifest.rdb.bytes, action);
  const expected = { ...manifest, plainBytes: manifest.rdb.bytes, plainSha256: manifest.rdb.sha256 };
  await fetchStoredFile(request, expected, { path: to, next: DAMAGED_BACKUP_ADVICE });
}
