import { BUILD, isLaterBuild } from "../../base/version.ts";
import type { Context } from "../../engine/context.ts";
import { STATE_FORMAT_VERSION } from "../../state/state-format.ts";

/** Names a downgrade of Vedette. For a plan that is shown, also announces the migration that `up` would run. */
export function reportVersionChange(
  { runtime: { stateDirectory }, report }: Context,
  isShown: boolean,
): void {
  const [build, format] = [stateDirectory.getAppliedBuild(), stateDirectory.getUnmigratedFormat()];
  if (build !== null && isLaterBuild(build, BUILD))
    report(`warning: this downgrades Vedette from ${build} to ${BUILD}`);
  if (isShown && format !== null)
    report(
      `warning: this migrates the state from format ${format} to ${STATE_FORMAT_VERSION}, which the previous Vedette cannot open`,
    );
}
