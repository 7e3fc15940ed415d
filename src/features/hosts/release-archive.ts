import { createHash } from "node:crypto";
import { closeSync, constants, fstatSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../base/errors.ts";
import { VERSION } from "../../base/version.ts";
import { ARCHITECTURES } from "../../render/systemd/host-layout.ts";

/** A Linux archive from scripts/release.sh. It is kept in memory, so that the verified bytes are the uploaded ones. */
export interface ReleaseArchive {
  content: Buffer;
  /** The path of Node.js inside the archive. */
  nodePath: string;
}

/** Returns the file name of this version's archive for a supported `uname -m`. */
export function getArchiveName(machine: string): string {
  return `vedette-${VERSION}-linux-${ARCHITECTURES.get(machine)}.tar.gz`;
}

/**
 * Reads the archive for a supported `uname -m`, and verifies it with the `SHA256SUMS` in the same directory.
 * @throws {UsageError} if a file is missing, another user could have written it, or the checksum differs
 */
export function readReleaseArchive(dir: string, machine: string): ReleaseArchive {
  const name = getArchiveName(machine);
  const next = `put ${name} and SHA256SUMS from the same release into ${dir}, as regular files that only you or root can change`;
  const read = (file: string) => {
    try {
      return readTrustedFile(join(dir, file));
    } catch (cause) {
      throw new UsageError(`reading ${file} in VEDETTE_RELEASE_DIR`, { cause, next });
    }
  };
  const content = read(name);
  const checksum = createHash("sha256").update(content).digest("hex");
  if (!read("SHA256SUMS").toString().split("\n").includes(`${checksum}  ${name}`))
    throw new UsageError(
      `verifying ${join(dir, name)}: SHA256SUMS does not list it with its checksum ${checksum}`,
      { next },
    );
  return { content, nodePath: name.replace(/\.tar\.gz$/, "/lib/vedette/node") };
}

/** Reads a file that no other user can change, because the hosts execute the archive's Node.js. */
function readTrustedFile(path: string): Buffer {
  // Another user who can write to the directory could plant a link to another file, or a FIFO that blocks.
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const { uid, mode } = fstatSync(descriptor);
    if (uid !== 0 && uid !== process.getuid?.()) throw new Error(`it belongs to uid ${uid}`);
    if ((mode & 0o022) !== 0) throw new Error("its group or other users can write to it");
    return readFileSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
