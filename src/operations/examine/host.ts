import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { HostExamined } from "../../cluster/doctor/examination.ts";
import { textOrNull } from "../../runtimes/file-reads.ts";

/** The facts that Linux reports of itself; elsewhere, and where it may not be read, nothing. */
export function examineHost(root: string): HostExamined {
  const memory = read(root, "proc/meminfo") ?? "";
  return {
    memoryBytes: kilobytes(memory, "MemTotal"),
    availableBytes: kilobytes(memory, "MemAvailable"),
    overcommit: count(read(root, "proc/sys/vm/overcommit_memory")),
    hugePages: /\[(\w+)\]/.exec(read(root, "sys/kernel/mm/transparent_hugepage/enabled") ?? "")?.[1] ?? null,
    somaxconn: count(read(root, "proc/sys/net/core/somaxconn")),
  };
}

/** The soft limit of open files of a process of this machine; null when it cannot be read. */
export async function fileLimit(pid: number, root: string): Promise<number | null> {
  const limits = await readFile(join(root, `proc/${pid}/limits`), "utf8").catch(() => "");
  return count(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? null);
}

function read(root: string, path: string): string | null {
  return textOrNull(join(root, path))?.trim() ?? null;
}

function kilobytes(text: string, field: string): number | null {
  const found = new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(text)?.[1];
  return found === undefined ? null : Number(found) * 1024;
}

function count(text: string | null): number | null {
  return text !== null && /^\d+$/.test(text) ? Number(text) : null;
}
