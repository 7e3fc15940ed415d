import { chmodSync, chownSync, lchownSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { LOCAL_SERVER_UID } from "../../../config/server-user.ts";

/** Lets the servers' user create files in a temporary directory, and gives it the entries with these names. */
export function shareWithServerUser(dir: string, names: readonly string[]): void {
  const share = (path: string): void => {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory() === true) for (const name of readdirSync(path)) share(join(path, name));
    if (stats !== undefined) lchownSync(path, LOCAL_SERVER_UID, LOCAL_SERVER_UID);
  };
  for (const name of names) share(join(dir, name));
  chownSync(dir, 0, LOCAL_SERVER_UID);
  chmodSync(dir, 0o1770);
}
