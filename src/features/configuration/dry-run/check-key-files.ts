import type { Advice } from "../../../base/remedy.ts";
import { readIdentityFile } from "../../../base/identity-file.ts";
import { readSharedUserText } from "../../../base/user-files.ts";
import { UserTextError } from "../../../base/user-text.ts";
import type { Topology } from "../../../config/topology.ts";

export interface KeyFileProblem {
  key: string;
  message: string;
  next: Advice | null;
}

/**
 * Checks the content of the identity file and of Grafana's password file. Ignores a file that cannot be opened, because
 * it may exist only where the command that needs it runs.
 */
export function checkKeyFiles({ backup, monitoring }: Topology): KeyFileProblem[] {
  return [
    ...checkFile("backup.identityFile", backup.identityFile, assertHasIdentity),
    ...checkFile(
      "monitoring.grafana.passwordFile",
      monitoring?.grafana?.passwordFile ?? null,
      readSharedUserText,
    ),
  ];
}

function checkFile(key: string, file: string | null, read: (file: string) => unknown): KeyFileProblem[] {
  try {
    if (file !== null) read(file);
    return [];
  } catch (error) {
    return error instanceof UserTextError
      ? [{ key, message: `${file}: ${error.message}`, next: error.remedy }]
      : [];
  }
}

function assertHasIdentity(file: string): void {
  if (readIdentityFile(file).length === 0)
    throw new UserTextError("the file contains no age identity", {
      next: "use the file that age-keygen wrote, without a passphrase",
    });
}
