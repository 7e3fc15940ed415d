import { readFileSync } from "node:fs";
import { freemem } from "node:os";
import { freeMemoryIn, type FreeMemory, type Leaving } from "../../runtimes/free-memory.ts";
import type { Runtime } from "../../runtimes/runtime.ts";

/** For processes that we start; containers have groups of their own. */
export function freeMemory({ runsHere }: Runtime, leaving: readonly Leaving[] = []): FreeMemory {
  return freeMemoryIn(runsHere ? readBelowRoot : () => null, freemem(), leaving);
}

function readBelowRoot(path: string): string | null {
  try {
    return readFileSync(`/${path}`, "utf8");
  } catch {
    return null; // another kernel, or a control group that is not limited
  }
}
