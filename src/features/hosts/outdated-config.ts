import { hostname } from "node:os";
import { VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, shell, type Advice } from "../../base/remedy.ts";
import { formatDateAndMinute } from "../../base/time-format.ts";
import { getHostConfigPath } from "../../render/systemd/host-layout.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { getCurrentUser } from "../../terminal/current-user.ts";
import { confirmAction } from "../../terminal/io.ts";
import { escapeControlChars } from "../../base/control-characters.ts";
import {
  createNextRevision,
  findDeployedRevision,
  formatRevision,
  listUndoneChanges,
  REVISION_FILE,
  type LoggedChange,
} from "./deployment-revision.ts";
import { changeHost, formatFileWrite, runOnAllHosts } from "./host-script.ts";
import type { Preflight } from "./preflight.ts";
import { hashSettings, listSettingChanges } from "./setting-changes.ts";

/** How a deployment differs from the deployed revision. */
export interface RevisionComparison {
  /** Null until a deployment has completed. */
  deployedRevision: { revision: number; by: string; time: string } | null;
  /** The differences from the deployed settings, as text. */
  settingChanges: string[];
  /** The [changes that the file undoes](docs/guides/hosts.md#several-operators). */
  undoneChanges: Omit<LoggedChange, "previous">[];
}

/**
 * Compares a deployment with the deployed revision.
 * @param selectsBinaries true if the command line sets `binaries`, which then cannot be outdated
 */
export function compareWithRevision(
  { deployment, hosts }: Pick<Preflight, "deployment" | "hosts">,
  selectsBinaries: boolean,
): RevisionComparison {
  const deployed = findDeployedRevision(hosts).revision;
  return {
    deployedRevision: deployed && { revision: deployed.revision, by: deployed.by, time: deployed.time },
    settingChanges: listSettingChanges(deployment, hosts),
    undoneChanges: listUndoneChanges(deployed, hashSettings(deployment))
      .filter(({ key }) => !(selectsBinaries && key === "binaries"))
      .map(({ key, revision, by, time }) => ({ key, revision, by, time })),
  };
}

/** Describes a comparison with one line per change. Empty if nothing differs. */
export function describeComparison({ deployedRevision, settingChanges }: RevisionComparison): string[] {
  if (settingChanges.length === 0 || deployedRevision === null) return settingChanges.map(escapeControlChars);
  const heading = `vedette.yaml differs from the deployed ${describeRevision(deployedRevision)}:`;
  return [heading, ...settingChanges.map((change) => `  ${change}`)].map(escapeControlChars);
}

/** Describes the changes that a deployment would undo, and how to proceed. Returns null if there are none. */
export function describeUndoneChanges(
  { deployment: { topology }, hosts }: Pick<Preflight, "deployment" | "hosts">,
  { deployedRevision, undoneChanges }: RevisionComparison,
): { text: string; next: Advice } | null {
  const [source] = findDeployedRevision(hosts).hosts;
  if (undoneChanges.length === 0 || deployedRevision === null || source === undefined) return null;
  const lines = undoneChanges.map((change) => `  ${change.key}, changed in ${describeRevision(change)}`);
  const file = getHostConfigPath(topology.name, "vedette.yaml");
  return {
    text: ["vedette.yaml may be outdated, because it undoes earlier changes:", ...lines]
      .map(escapeControlChars)
      .join("\n"),
    next: advise`get the current ${CONFIG_FILE} and the files that it names, for example from version control; ${shell`ssh ${source.session.listLoginArgs()} sudo cat ${file}`} prints the deployed settings for comparison. To undo these changes, use --overwrite-revision ${deployedRevision.revision}`,
  };
}

function describeRevision({ revision, by, time }: Pick<LoggedChange, "revision" | "by" | "time">): string {
  return `revision ${revision} (${by}, ${formatDateAndMinute(Date.parse(time))})`;
}

/**
 * Asks before a deployment undoes earlier changes, unless `--overwrite-revision` names the deployed revision. `--yes`
 * does not count, because a script would pass it with any file. Returns true without asking if nothing is undone.
 *
 * @throws {VedetteError} if it cannot ask
 */
export async function confirmUndoneChanges(
  { io, options, topology }: WorkstationInvocation,
  preflight: Pick<Preflight, "deployment" | "hosts">,
  comparison: RevisionComparison,
): Promise<boolean> {
  const undone = describeUndoneChanges(preflight, comparison);
  if (undone === null) return true;
  const [reviewed, deployed] = [options.overwriteRevision, String(comparison.deployedRevision?.revision)];
  if (reviewed === deployed) {
    if (options.json !== true) io.log(`warning: ${undone.text}`);
    return true;
  }
  if (reviewed === undefined && io.interactive) {
    io.log(`${undone.text}\n${formatAdvice(undone.next)}`);
    return confirmAction(io, false, { text: "Undo these changes?", answer: "yes" }, topology.name);
  }
  const reason = reviewed === undefined ? "" : `: the deployed revision is ${deployed}, not ${reviewed}`;
  throw new VedetteError(
    `deploying to ${topology.name} was refused${reason}; nothing was changed\n${undone.text}`,
    {
      code: "OUTDATED_CONFIG",
      next: undone.next,
    },
  );
}

/** Records a deployment as the deployed revision on every host that lacks it. Call it once all hosts have the files. */
export async function recordRevision({ deployment, hosts }: Preflight): Promise<void> {
  const author = { by: `${getCurrentUser()}@${hostname()}`, time: new Date().toISOString() };
  const content = formatRevision(
    createNextRevision(findDeployedRevision(hosts).revision, hashSettings(deployment), author),
  );
  const path = getHostConfigPath(deployment.topology.name, REVISION_FILE);
  await runOnAllHosts(
    hosts.filter(({ facts }) => facts.contents[REVISION_FILE] !== content),
    ({ session }) =>
      changeHost(session, "recording the revision", [
        formatFileWrite({ path, content, mode: "600", owner: "root:root" }),
      ]),
  );
}
