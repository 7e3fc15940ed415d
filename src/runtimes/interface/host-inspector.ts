import type { ExitingProcess, FreeMemory } from "../../base/free-memory.ts";
import type { HostFacts } from "../../cluster/status/diagnostic-data.ts";

/** Reads what only a process on one of the cluster's hosts can see. Every PID refers to that host. */
export interface HostInspector {
  getFacts(): Promise<HostFacts>;
  /** Returns the memory that will be free once these processes have exited. */
  getFreeMemory(exiting: readonly ExitingProcess[]): Promise<FreeMemory>;
  collectSupportFiles(): Promise<HostSupportFiles>;
}

/** One host's part of a support bundle. It is not redacted yet. */
export interface HostSupportFiles {
  files: { name: string; description: string; content: string; omitted?: string }[];
  missing: { path: string; reason: string }[];
  /** The secrets on this host, which the caller must redact from the files and from the host's logs. */
  secrets: string[];
  /** The secret files that could not be read. */
  unreadableSecrets: { path: string; reason: string }[];
}
