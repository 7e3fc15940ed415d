import { VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import { ENVIRONMENT_FILE } from "../../render/systemd/host-layout.ts";
import { parseDeployedConfig } from "./deployed-config.ts";
import { inspectHost } from "./host-inspection.ts";
import { runOnAllHosts } from "./host-script.ts";
import { planHostDeployment, type Deployment } from "./plan-deployment.ts";
import { hasMembershipChange } from "./plan-membership.ts";
import { checkHosts, type PlannedHost, type Preflight } from "./preflight.ts";
import { deployFiles, removeLeftovers } from "./provision.ts";

/**
 * Returns the deployment that an edit of `vedette.yaml` replaces. Returns null if the file is unchanged, or if the
 * previous state cannot be restored: the hosts' files differ from each other, the deployment changes the members or
 * stops the cluster, or it replaces a copied file, whose content the workstation never reads.
 *
 * The file determines what root does on a host, such as which directories it gives away. So a host may get back only
 * the file that it has reported itself, whichever revision another host claims.
 */
export function findPreviousDeployment({
  deployment,
  hosts,
  membership,
  restartOnlyChanges,
}: Preflight): Deployment | null {
  const readFiles = ({ facts }: PlannedHost) => ({
    configText: facts.contents["vedette.yaml"],
    environment: facts.contents[ENVIRONMENT_FILE] ?? null,
  });
  const [first, ...others] = hosts.map(readFiles);
  if (first?.configText === undefined || first.configText === deployment.configText) return null;
  const { configText, environment } = first;
  if (others.some((each) => each.configText !== configText || each.environment !== environment)) return null;
  if (hasMembershipChange(membership) || restartOnlyChanges.length > 0) return null;
  const replacesCopy = hosts.some(
    ({ plan }) =>
      plan.deletedFiles.length > 0 || plan.writtenFiles.some(({ path }) => deployment.copies.has(path)),
  );
  if (replacesCopy) return null;
  const topology = parseDeployedConfig(deployment.topology.name, configText, deployment.copies);
  return { ...deployment, topology, configText, environment };
}

/**
 * Deploys the result of `findPreviousDeployment` again. Installed packages and the version of Vedette stay.
 * @throws {VedetteError} before any change, if it fails the checks of a deployment
 */
export async function revertDeployment(preflight: Preflight, previous: Deployment): Promise<void> {
  const hosts = await runOnAllHosts(preflight.hosts, async ({ session, build }) => {
    const host = await inspectHost(session, previous.topology);
    return { ...host, build, plan: planHostDeployment(previous, host.name, build.name, host.facts) };
  });
  // The command has not run, so the hosts' addresses and data directories are still those of the previous file.
  const unchanged = hosts.map((host) => ({ ...host, deployed: previous.topology }));
  const problems = (await checkHosts(previous.topology, unchanged)).map(({ message }) => `\n  ${message}`);
  if (problems.length > 0)
    throw new VedetteError(
      `the hosts keep the new vedette.yaml, because the previous one fails the checks${problems.join("")}`,
      { next: advise`correct ${CONFIG_FILE}, then run ${vedette`up`}` },
    );
  const reverted = { ...preflight, deployment: previous, hosts };
  await deployFiles(reverted, () => {});
  await removeLeftovers(reverted);
}
