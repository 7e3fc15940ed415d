import { dirname } from "node:path";

/** Lists the ancestors of an absolute path, nearest first. */
export function listParentDirs(path: string): string[] {
  return path === dirname(path) ? [] : [dirname(path), ...listParentDirs(dirname(path))];
}

/** Returns true if text that becomes part of a path could make it leave its directory, or end it early. */
export function canLeaveDirectory(text: string): boolean {
  return text.includes("\0") || text.split("/").includes("..");
}

/** Returns true for a path of ordinary names below a directory, which is also safe to show and to put in an archive. */
export function isPlainRelativePath(path: string): boolean {
  return !/[\p{Cc}\\]/u.test(path) && path.split("/").every((name) => !["", ".", ".."].includes(name));
}

/** Returns true for the ordinary name of one entry in a directory. */
export function isPlainFileName(name: string): boolean {
  return !name.includes("/") && isPlainRelativePath(name);
}
