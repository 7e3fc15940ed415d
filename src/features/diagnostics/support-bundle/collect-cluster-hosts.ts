import { execFile } from "node:child_process";
import { describeError } from "../../../base/errors.ts";
import { isPlainRelativePath } from "../../../base/paths.ts";
import type { NodeProcess, Snapshot } from "../../../cluster/snapshot.ts";
import type { Topology } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import type { Secrets } from "../../../runtimes/interface/credentials.ts";
import type { HostInspector, HostSupportFiles } from "../../../runtimes/interface/host-inspector.ts";
import {
  collectOrReportMissing,
  createJsonBundleFile,
  mergeCollectedBundleFiles,
  toCollectedBundleFiles,
  toMissingBundleFileResult,
  type CollectedBundleFiles,
} from "./bundle-file.ts";
import { collectOwnHostFile, collectStateFiles } from "./collect-host.ts";
import { collectSecretsToRedact, type SecretsToRedact } from "./known-secrets.ts";

const COMMAND_TIMEOUT_MS = 5_000;
const JOURNAL_LINES = 500;
/** The unit properties in the bundle. The others include the environment. */
const UNIT_PROPERTIES =
  "Id,ActiveState,SubState,UnitFileState,Result,NRestarts,MainPID,ExecMainStatus,ActiveEnterTimestamp";

/**
 * Collects the files of every entry in `hosts` through its agent, as `hosts/NAME/`, and adds the hosts' secrets to
 * `secrets`. An unreachable host is listed as missing.
 */
export async function collectClusterHostFiles(
  { topology, runtime }: Context,
  { unreachableHosts }: Snapshot,
  secrets: SecretsToRedact,
): Promise<CollectedBundleFiles> {
  const inspectHost = runtime.diagnostics?.inspectHost;
  if (inspectHost === undefined) return toCollectedBundleFiles();
  const results = topology.hosts.map(async ({ name }) => {
    const reason = unreachableHosts?.get(name);
    if (reason !== undefined) return toMissingBundleFileResult(`hosts/${name}`, reason);
    return collectOrReportMissing(`hosts/${name}`, () => fetchHostFiles(name, inspectHost(name), secrets));
  });
  return mergeCollectedBundleFiles(await Promise.all(results));
}

async function fetchHostFiles(
  hostName: string,
  host: HostInspector,
  secrets: SecretsToRedact,
): Promise<CollectedBundleFiles> {
  const collected = await host.collectSupportFiles();
  secrets.add(`secrets on host ${hostName}`, collected.secrets);
  for (const { path, reason } of collected.unreadableSecrets)
    secrets.unreadable.push({ path: `${path} on host ${hostName}`, reason });
  const facts = createJsonBundleFile("facts.json", "the facts that doctor checks", await host.getFacts());
  // `tar` would extract a name such as `../x` outside the host's directory.
  const files = collected.files.filter(({ name }) => isPlainRelativePath(name));
  const refused = collected.files
    .filter((file) => !files.includes(file))
    .map(({ name }) => ({ path: "", reason: `the host sent the invalid name ${JSON.stringify(name)}` }));
  return {
    files: [facts, ...files].map((file) => ({ ...file, name: `hosts/${hostName}/${file.name}` })),
    missing: [...collected.missing, ...refused].map(({ path, reason }) => ({
      path: `hosts/${hostName}/${path}`,
      reason,
    })),
  };
}

/**
 * Collects this host's part of a support bundle. It runs in the agent.
 * @param processes the nodes and auxiliary services on this host
 */
export async function collectOwnSupportFiles(
  topology: Topology,
  secrets: Secrets,
  processes: readonly NodeProcess[],
): Promise<HostSupportFiles> {
  const units = `vedette*@${topology.name}.*`;
  const showUnits = ["show", "--all", `--property=${UNIT_PROPERTIES}`, units];
  // Only systemd's own messages: the units' output is a copy of the logs, from which user data was not removed.
  const readJournal = [
    "--identifier=systemd",
    `--unit=${units}`,
    `--lines=${JOURNAL_LINES}`,
    "--output=short-iso",
  ];
  const { files, missing } = mergeCollectedBundleFiles([
    await collectOwnHostFile(topology, processes),
    await collectCommandOutput("units.txt", "the states of the systemd units", "systemctl", showUnits),
    await collectCommandOutput(
      "journal.txt",
      "systemd's messages about the units",
      "journalctl",
      readJournal,
    ),
    collectStateFiles(topology.stateDir),
  ]);
  const known = collectSecretsToRedact(topology, secrets, process.env);
  return {
    files: files.map((file) => ({ ...file, content: file.content.toString() })),
    missing,
    secrets: known.values,
    unreadableSecrets: known.unreadable,
  };
}

function collectCommandOutput(
  name: string,
  description: string,
  command: string,
  args: readonly string[],
): Promise<CollectedBundleFiles> {
  return new Promise((resolve) => {
    execFile(command, args, { timeout: COMMAND_TIMEOUT_MS }, (error, content, stderr) => {
      if (error === null) return resolve(toCollectedBundleFiles({ name, description, content }));
      const reason = stderr.trim().split("\n").at(-1) || describeError(error);
      resolve(toMissingBundleFileResult(name, `running ${command} as the agent's user: ${reason}`));
    });
  });
}
