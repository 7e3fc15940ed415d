import { ENVIRONMENT_FILE } from "../../render/systemd/host-layout.ts";
import { parseDeployedConfig } from "./deployed-config.ts";
import { findDeployedRevision } from "./deployment-revision.ts";
import { inspectHost } from "./host-inspection.ts";
import { runOnAllHosts } from "./host-script.ts";
import { planHostDeployment, type Deployment } from "./plan-deployment.ts";
import { hasMembershipChange } from "./plan-membership.ts";
import type { Preflight } from "./preflight.ts";
import { deployFiles, removeLeftovers } from "./provision.ts";

/**
 * Returns the deployment that an edit of `vedette.yaml` replaces. Returns null if the file is unchanged, or if the
 * previous state cannot be restored: the hosts with the deployed revision differ from each other, the deployment
 * changes the members or stops the cluster, or it replaces a copied file, whose content the workstation never reads.
 */
export function findPreviousDeployment({
  deployment,
  hosts,
  membership,
  restartOnlyChanges,
}: Preflight): Deployment | null {
  const current = findDeployedRevision(hosts).hosts;
  const [configText, ...others] = current.map(({ facts }) => facts.contents["vedette.yaml"]);
  if (configText === undefined || configText === deployment.configText) return null;
  if (others.some((text) => text !== configText)) return null;
  if (hasMembershipChange(membership) || restartOnlyChanges.length > 0) return null;
  const replacesCopy = current.some(
    ({ plan }) =>
      plan.deletedFiles.length > 0 || plan.writtenFiles.some(({ path }) => deployment.copies.has(path)),
  );
  if (replacesCopy) return null;
  const topology = parseDeployedConfig(deployment.topology.name, configText, deployment.copies);
  return {
    ...deployment,
    topology,
    configText,
    environment: current[0]?.facts.contents[ENVIRONMENT_FILE] ?? null,
  };
}

/** Deploys the result of `findPreviousDeployment` again. Installed packages and the version of Vedette stay. */
export async function revertDeployment(preflight: Preflight, previous: Deployment): Promise<void> {
  const hosts = await runOnAllHosts(preflight.hosts, async ({ session, build }) => {
    const host = await inspectHost(session, previous.topology);
    return { ...host, build, plan: planHostDeployment(previous, host.name, build.name, host.facts) };
  });
  const reverted = { ...preflight, deployment: previous, hosts };
  await deployFiles(reverted, () => {});
  await removeLeftovers(reverted);
}
