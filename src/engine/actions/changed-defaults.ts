import { assertChangedDefaultsChosen } from "../../config/changed-defaults.ts";
import type { Context } from "../context.ts";

/** Throws if applying `vedette.yaml` would change the cluster only because a default has changed. */
export function assertDefaultsUnchanged({ topology, runtime }: Context): void {
  assertChangedDefaultsChosen(topology, runtime.stateDirectory.getAppliedDefaultsVersion());
}
