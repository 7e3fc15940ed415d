import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { Topology } from "../../../config/topology.ts";
import { ignoreFileInGit } from "../../../state/git-ignore.ts";
import { createFileExclusively, createPrivateDir, replaceFile } from "../../../state/state-files.ts";
import { createStateDir } from "../../../state/state-marker.ts";

/** A password, key or certificate, and its file in the state directory. */
export interface SecretFile {
  path: string;
  text: string;
}

/** Writes the files that do not exist yet, in order, so that `ensureSecrets` does not generate them. */
export function writeMissingSecretFiles({ stateDir }: Topology, files: readonly SecretFile[]): void {
  createStateDir(stateDir);
  for (const { path, text } of files) if (!existsSync(path)) replaceFile(path, text);
}

/** Creates a password file that the configuration names, unless it exists. Keeps it out of Git. */
export function createUserPasswordFile(path: string, password: string): void {
  createPrivateDir(dirname(path));
  if (createFileExclusively(path, `${password}\n`)) ignoreFileInGit(path);
}
