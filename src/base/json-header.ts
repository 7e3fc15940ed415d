/** The fields with which a command's `--json` output begins. test/docs/json-outputs.ts lists the outputs. */
export interface JsonHeader<Version extends number = 1> {
  /**
   * The version of the format: 2 for the history and for backup manifests, otherwise 1. Within a version, fields may be
   * added but are never renamed or removed.
   */
  schema: Version;
  /** The cluster name. Absent where a section says so. */
  cluster: string;
}
