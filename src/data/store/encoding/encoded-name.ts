import { BACKUP_COMPRESSIONS, type BackupCompression } from "../../../config/settings/backup-settings.ts";

export const COMPRESSION_SUFFIXES: Record<BackupCompression, string> = { none: "", gzip: ".gz" };

/** Splits the name of a stored file, such as `dump.rdb.gz.age`, into that of its content and its encoding. */
export function parseEncodedName(file: string): {
  name: string;
  compression: BackupCompression;
  encryption: "age" | null;
} {
  const unencrypted = file.replace(/\.age$/, "");
  const compression =
    BACKUP_COMPRESSIONS.find((each) => each !== "none" && unencrypted.endsWith(COMPRESSION_SUFFIXES[each])) ??
    "none";
  const name = unencrypted.slice(0, unencrypted.length - COMPRESSION_SUFFIXES[compression].length);
  return { name, compression, encryption: unencrypted === file ? null : "age" };
}
