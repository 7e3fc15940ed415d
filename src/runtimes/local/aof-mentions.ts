import { existsSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path";
import { withFile } from "../file-reads.ts";

const CHUNK_BYTES = 4 * 1024 * 1024;

/** Whether an append-only file in a directory has this command: a server that does not know it cannot start from them. */
export function aofMentions(dir: string, command: string): boolean {
  if (!existsSync(dir)) return false;
  const files = readdirSync(dir).filter((name) => name.endsWith(".aof"));
  const wanted = `\r\n${command.toLowerCase()}\r\n`;
  return files.some((name) => withFile(join(dir, name), (fd) => mentions(fd, wanted)));
}

function mentions(fd: number, wanted: string): boolean {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  let before = "";
  for (;;) {
    const bytes = readSync(fd, chunk);
    if (bytes === 0) return false;
    const text = before + chunk.toString("latin1", 0, bytes).toLowerCase();
    if (text.includes(wanted)) return true;
    before = text.slice(-wanted.length); // it may lie across two chunks
  }
}
