import type { CliResult } from "../../support/cli.ts";
import type { ClusterAccess } from "../../workload/cluster-access.ts";

/** The checker's access to a cluster. Each runtime that the harness tests has an implementation. */
export interface ClusterUnderTest extends ClusterAccess {
  /** The names of the disks that can be searched separately. */
  readonly disks: readonly string[];
  /** True if `backup.pointInTime` is set. */
  readonly hasArchive: boolean;
  /** Runs a Vedette command where the operator would, and returns its result even if it fails. */
  run(args: readonly string[]): Promise<CliResult>;
  /** Runs another program's command from a remedy. `host` is the host that the remedy names, if any. */
  runShell(line: string, host: string | null): Promise<CliResult>;
  /** Returns the receipts of the writes on a disk; see `disk-search.ts`. Throws if its host is not running. */
  searchDisk(disk: string): Promise<string[]>;
  /** Describes each lock and marker file that only a running operation may have. */
  listLeftovers(): Promise<string[]>;
}
