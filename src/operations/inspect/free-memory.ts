import { freemem } from "node:os";
import { freeMemoryIn, type FreeMemory, type Leaving } from "../../runtimes/free-memory.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { textOrNull } from "../../runtimes/kernel-file.ts";

/** For processes that we start; containers have groups of their own. */
export function freeMemory({ runsHere }: Runtime, leaving: readonly Leaving[] = []): FreeMemory {
  return freeMemoryIn((path) => (runsHere ? textOrNull(`/${path}`) : null), freemem(), leaving);
}
