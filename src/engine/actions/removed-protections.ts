import { describeRemovedProtections } from "../../cluster/changes/protections.ts";
import type { Context } from "../context.ts";

/** Warns if `vedette.yaml` removes a protection that a production cluster has had since the file was last applied. */
export function warnOfRemovedProtections({ topology, runtime, report }: Context): void {
  const removal = describeRemovedProtections(runtime.stateDirectory.getAppliedProtections(), topology);
  if (removal !== null) report(`warning: ${removal}`, { level: "warn" });
}
