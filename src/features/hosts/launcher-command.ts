import { listProgramWords, PROGRAM_VARIABLE } from "../../base/program-name.ts";
import { getLauncherPath } from "../../render/systemd/host-layout.ts";

/** Returns the words that start Vedette on a host for this workstation, so that its advice names the workstation's program. */
export function buildLauncherCommand(cluster: string): string[] {
  return ["env", `${PROGRAM_VARIABLE}=${listProgramWords().join("\t")}`, getLauncherPath(cluster)];
}
