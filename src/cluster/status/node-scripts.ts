import * as z from "zod";

/** The scripts that run in the background next to a data node; see `write_heartbeat` in assets/lib/common.sh. */
export const NODE_SCRIPTS = ["observer", "fence", "readiness"] as const;
export type NodeScript = (typeof NODE_SCRIPTS)[number];

/** The file that a script touches for as long as it works. */
export interface ScriptHeartbeat {
  script: NodeScript;
  /** False if the script comes from another version of Vedette. */
  isCurrent: boolean;
  /** In Unix ms, by the node's clock. Null if there is no file, because an earlier version wrote none. */
  modifiedAt: number | null;
}

/** What is wrong with the scripts of one server process. */
export const ScriptProblems = z.object({
  node: z.string(),
  runId: z.string(),
  stopped: z.array(z.enum(NODE_SCRIPTS)),
  isOutdated: z.boolean(),
});

export type ScriptProblems = z.infer<typeof ScriptProblems>;

/** Lists the scripts whose heartbeat is the same in two listings. It uses no clock, because the node's may differ. */
export function listStoppedScripts(
  before: readonly ScriptHeartbeat[],
  after: readonly ScriptHeartbeat[],
): NodeScript[] {
  return after
    .filter(({ modifiedAt }) => modifiedAt !== null)
    .filter(
      ({ script, modifiedAt }) => before.find((each) => each.script === script)?.modifiedAt === modifiedAt,
    )
    .map(({ script }) => script);
}
