import * as z from "zod";

/** Matches the path of a state record, password or certificate in the state directory, but no script or launch file. */
const FILE_PATH_PATTERN =
  /^(?:(?:secrets|tls)\/\w[\w.@-]*|(?!cluster-state\/)(?:\w[\w.@-]*\/)?\w[\w.@-]*\.json)$/;

export const clusterFilePathSchema = z.string().regex(FILE_PATH_PATTERN, "invalid path");

/** Orders the writes of the cluster state: by the token of the writer's lease, and then by its count of writes. */
const revisionSchema = z.object({ token: z.int(), write: z.int() });
export type Revision = z.infer<typeof revisionSchema>;

export const clusterStateSummarySchema = z.object({
  /** Created with the first revision. It tells the states of two clusters apart. */
  id: z.string(),
  revision: revisionSchema,
  /** The hosts that did not receive this revision, because the operator excluded them. */
  excluded: z.array(z.string()),
});
export type ClusterStateSummary = z.infer<typeof clusterStateSummarySchema>;

/** What all hosts share: the passwords, the certificates and the cluster's state records. Every write replaces all of it. */
export const clusterStateSchema = clusterStateSummarySchema.extend({
  /** The content of each file, by its path in the state directory. */
  files: z.record(clusterFilePathSchema, z.string()),
});
export type ClusterState = z.infer<typeof clusterStateSchema>;

/** What one host has reported. `summary` is null if it has no cluster state. */
export interface HostStateSummary {
  hostName: string;
  summary: ClusterStateSummary | null;
}

/** Returns a negative number if `a` is older than `b`, 0 if they are equal, and otherwise a positive number. */
export function compareRevisions(a: Revision, b: Revision): number {
  return a.token - b.token || a.write - b.write;
}

/** The directories in the state directory whose files all hosts need. */
export const SECRET_DIRS = ["secrets", "tls"];
