import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Creates a set of kept files, as a start after an unclean stop does, that cannot be compared. Returns its path. */
export function writeKeptSet(dataDir: string, name: "1" | "2"): string {
  const dir = join(dataDir, "held/unclean-stop", name);
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, "description"), "damaged");
  writeFileSync(join(dir, `../set.${name}`), "");
  return dir;
}
