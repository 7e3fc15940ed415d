import { UsageError } from "../../base/errors.ts";
import { advise, shell } from "../../base/remedy.ts";
import { VERSION } from "../../base/version.ts";
import { isValidHost } from "../../config/names-and-addresses.ts";
import { getSecretFilePath } from "../../config/settings/security-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { ARCHITECTURES, ENVIRONMENT_FILE } from "../../render/systemd/host-layout.ts";
import {
  listHostsWithDetectedAddress,
  parseDeployedConfig,
  readCopiedFile,
  renderDeployedConfig,
} from "./deployed-config.ts";
import { findDeployedRevision } from "./deployment-revision.ts";
import { readNetworkFacts, type InspectedHost } from "./host-facts.ts";
import { inspectHost, type ConnectedHost } from "./host-inspection.ts";
import { runOnAllHosts } from "./host-script.ts";
import { hashText, planHostDeployment, type Deployment, type HostPlan } from "./plan-deployment.ts";
import {
  checkHost,
  checkHostGroup,
  isRunningNodes,
  listReachabilityTargets,
  listRestartOnlyChanges,
  type HostProblem,
} from "./preflight-checks.ts";
import { getArchiveName, readReleaseArchive } from "./release-archive.ts";
import type { SshSession } from "./ssh-session.ts";
import { readLocalPackage, selectHostBuild, type HostBuild, type LocalPackage } from "./vedette-build.ts";
import { checkDetectedAddresses } from "./public-addresses.ts";
import { selectAgentKey } from "./agent-key.ts";
import { planMembershipChange, type MembershipChange } from "./plan-membership.ts";
import { readUserText } from "../../base/user-files.ts";

/** A host with the changes that it needs. */
export interface PlannedHost extends ConnectedHost {
  build: HostBuild;
  plan: HostPlan;
}

/** The result of the checks. It may be applied only if `problems` is empty. */
export interface Preflight {
  deployment: Deployment;
  localPackage: LocalPackage;
  hosts: PlannedHost[];
  problems: HostProblem[];
  /** The edits that require stopping the running cluster. Empty if it is not running. */
  restartOnlyChanges: string[];
  membership: MembershipChange;
}

/** The variables of the workstation that S3 backups need. A profile or a file name would mean nothing on a host. */
const S3_VARIABLE = /^AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY|(?:DEFAULT_)?REGION|ENDPOINT_URL(?:_S3)?)$/;

/**
 * Inspects the hosts concurrently, checks them and plans their changes. Changes nothing.
 * @param text replaces the content of the workstation's `vedette.yaml`
 */
export async function runPreflight(
  topology: Topology,
  sessions: readonly SshSession[],
  text = readUserText(topology.file ?? ""),
): Promise<Preflight> {
  const inspected = await runOnAllHosts(sessions, (session) => inspectHost(session, topology));
  const deployment = createDeployment(topology, inspected, process.env, text);
  const target = deployment.topology;
  const localPackage = readLocalPackage();
  const problems = [
    ...checkDetectedAddresses(target, listHostsWithDetectedAddress(topology, text)),
    ...(await checkHosts(target, inspected)),
  ];
  const releaseDir = process.env["VEDETTE_RELEASE_DIR"];
  const hosts = inspected.flatMap((host) => {
    const { machine } = host.facts;
    if (!ARCHITECTURES.has(machine)) return []; // `checkHost` has reported it
    let build = selectHostBuild(localPackage, host.facts);
    if (releaseDir)
      build ??= selectHostBuild(localPackage, host.facts, readReleaseArchive(releaseDir, machine));
    if (build !== null)
      return { ...host, build, plan: planHostDeployment(deployment, host.name, build.name, host.facts) };
    problems.push({
      message: `host ${host.name}: the Node.js of this workstation (${process.platform} ${process.arch}) cannot run on it (${machine}), or needs shared libraries`,
      next: `set VEDETTE_RELEASE_DIR to a directory with ${getArchiveName(machine)} and SHA256SUMS, or install the .deb of Vedette ${VERSION} on the host; see docs/getting-started/installation.md`,
    });
    return [];
  });
  const running = inspected.filter(({ facts }) => isRunningNodes(topology.name, facts));
  const restartOnlyChanges = [
    ...new Set(running.flatMap((host) => listHostRestartOnlyChanges(deployment, host))),
  ];
  const membership = planMembershipChange(target.hosts, inspected);
  return { deployment, localPackage, hosts, problems, restartOnlyChanges, membership };
}

/** Runs the checks that every deployment must pass before root writes its files. */
export async function checkHosts(target: Topology, hosts: readonly ConnectedHost[]): Promise<HostProblem[]> {
  const problems = await runOnAllHosts(hosts, async (host) => {
    const bind = target.hosts.find(({ name }) => name === host.name)?.bind ?? [];
    const targets = listReachabilityTargets(target, host, hosts);
    return checkHost(target, host, await readNetworkFacts(host.session, bind, targets));
  });
  return [...problems.flat(), ...checkHostGroup(target, hosts)];
}

/**
 * Combines the workstation's files with the values that the hosts already have, so that every workstation arrives
 * at the same deployment.
 *
 * @throws {UsageError} if a copied file cannot be read, or the S3 credentials in `env` expire
 */
export function createDeployment(
  topology: Topology,
  hosts: readonly InspectedHost[],
  env: NodeJS.ProcessEnv,
  text = readUserText(topology.file ?? ""),
): Deployment {
  const config = renderDeployedConfig(topology, text, selectDefaultAddresses(hosts));
  const copies = new Map(config.copies.map((copy) => [copy.target, readCopiedFile(copy, readUserText)]));
  const target = parseDeployedConfig(topology.name, config.text, copies);
  return {
    topology: target,
    configText: config.text,
    copies,
    agentKey: selectAgentKey(hosts, planMembershipChange(target.hosts, hosts).removed),
    environment: topology.backup.s3 === null ? null : selectS3Environment(hosts, env),
  };
}

/** Returns the address that each host already has in the cluster, or else the one on which it accepted SSH. */
function selectDefaultAddresses(hosts: readonly InspectedHost[]): Map<string, string> {
  // The last entry of a name counts.
  const known = [...hosts, ...findDeployedRevision(hosts).hosts].flatMap(
    ({ deployed }) => deployed?.hosts ?? [],
  );
  const addresses = new Map(known.map(({ name, address }) => [name, address]));
  for (const { name, facts, deployed } of hosts) {
    const own = deployed?.hosts.find((host) => host.name === name)?.address;
    // A reinstalled host keeps its address only if it still has it.
    const previous = facts.addresses.find((address) => address === addresses.get(name));
    const address = own ?? previous ?? facts.sshAddress;
    // All hosts get this address in their file, so a malformed one must not invalidate that.
    if (isValidHost(address)) addresses.set(name, address);
    else addresses.delete(name);
  }
  return addresses;
}

/** Returns the credentials in the shell, or else those of the deployed revision. Null means an IAM role. */
function selectS3Environment(hosts: readonly InspectedHost[], env: NodeJS.ProcessEnv): string | null {
  if (!env["AWS_ACCESS_KEY_ID"])
    return (
      findDeployedRevision(hosts)
        .hosts.map(({ facts }) => facts.contents[ENVIRONMENT_FILE])
        .find(Boolean) ?? null
    );
  if (env["AWS_SESSION_TOKEN"])
    throw new UsageError(
      "copying the S3 credentials of this shell to the hosts: they are temporary (AWS_SESSION_TOKEN), and backups would fail once they expire; nothing was changed",
      {
        next: advise`run ${shell`unset AWS_ACCESS_KEY_ID AWS_SESSION_TOKEN`} to keep the hosts' credentials or use their IAM role, or set the long-lived credentials of a backup user`,
      },
    );
  return renderS3Environment(env);
}

/** Renders the variables in double quotes, which systemd and the shell read in the same way. */
function renderS3Environment(env: NodeJS.ProcessEnv): string {
  return Object.keys(env)
    .filter((name) => S3_VARIABLE.test(name))
    .toSorted()
    .map((name) => `${name}="${(env[name] ?? "").replaceAll(/["$\\`]/g, String.raw`\$&`)}"\n`)
    .join("");
}

function listHostRestartOnlyChanges(
  { topology, copies }: Deployment,
  { name, deployed, facts }: InspectedHost,
): string[] {
  const passwordFile = facts.files.find(({ path }) => path === getSecretFilePath(topology.security.password));
  const hasNewPassword =
    passwordFile !== undefined && passwordFile.sha256 !== hashText(copies.get(passwordFile.path) ?? "");
  return [
    ...(deployed === null ? [] : listRestartOnlyChanges(deployed, topology, name)),
    ...(hasNewPassword ? ["the password in security.passwordFile"] : []),
  ];
}
