import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const TIME = Math.floor(Date.now() / 1000);

/** Creates a recent safety copy with no sign of a loss in a data directory. Returns its path. */
export function writeSafetyCopy(dataDir: string, index = 0): string {
  const dir = join(dataDir, "held/copies", String(TIME - index));
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, "dump.rdb"), "data");
  writeFileSync(`${dir}.label`, "- 0 0 replica exited\nno 0 0\n");
  return dir;
}
