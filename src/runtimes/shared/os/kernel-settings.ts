import { join } from "node:path";
import { tryReadText } from "../../../base/file-reads.ts";
import type { HostDiagnostics } from "../../../cluster/status/diagnostic-data.ts";

/**
 * Reads memory sizes and kernel settings from `/proc` and `/sys`. A value is null if it cannot be read, for
 * example on a system other than Linux.
 */
export function collectHostDiagnostics(root: string): HostDiagnostics {
  const memory = readTrimmed(root, "proc/meminfo") ?? "";
  return {
    memoryBytes: parseMeminfoBytes(memory, "MemTotal"),
    availableBytes: parseMeminfoBytes(memory, "MemAvailable"),
    overcommit: parseCount(readTrimmed(root, "proc/sys/vm/overcommit_memory")),
    hugePages:
      /\[(\w+)\]/.exec(readTrimmed(root, "sys/kernel/mm/transparent_hugepage/enabled") ?? "")?.[1] ?? null,
  };
}

function readTrimmed(root: string, path: string): string | null {
  return tryReadText(join(root, path))?.trim() ?? null;
}

function parseMeminfoBytes(text: string, field: string): number | null {
  const kilobytes = new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(text)?.[1];
  return kilobytes === undefined ? null : Number(kilobytes) * 1024;
}

function parseCount(text: string | null): number | null {
  return text !== null && /^\d+$/.test(text) ? Number(text) : null;
}
