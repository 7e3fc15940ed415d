import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { tryParseJson } from "../../base/file-reads.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { describeSecretSource, getCaFiles } from "../../config/settings/security-settings.ts";
import type { Topology } from "../../config/topology.ts";
import {
  getRotationFile,
  requirePasswordFile,
} from "../../runtimes/control-plane/secrets/password-rotation-files.ts";
import {
  readPassword,
  readPasswordFromSource,
} from "../../runtimes/control-plane/secrets/password-source.ts";
import {
  createUserPasswordFile,
  writeMissingSecretFiles,
  type SecretFile,
} from "../../runtimes/control-plane/secrets/given-secrets.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { PASSWORD_ROTATION_RECORD } from "../../state/rotation-record.ts";
import { readText } from "../../state/state-files.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { createCliContext } from "../../terminal/open-context.ts";
import { preloadTopology } from "../../terminal/select-topology.ts";
import { readExistingCluster } from "../lifecycle/existing-cluster.ts";
import { runUpCommand } from "../lifecycle/up-command.ts";
import { validateCredentials, type ClusterCredentials } from "../../data/catalog/credentials-format.ts";
import { loadRequestedCredentials } from "./load-credentials.ts";
import { createOtherCredentialsError, describeChangedPassword, planCredentials } from "./plan-credentials.ts";

type CommandInput = Pick<Invocation, "io" | "options">;

/** Runs `vedette up` for a cluster with a state directory on this machine, with or without saved credentials. */
export async function runUpWithCredentialsCommand(
  invocation: Invocation,
  runUp = runUpCommand,
): Promise<number> {
  const { credentialsFile } = invocation.options;
  const topology = preloadTopology(invocation.options);
  const credentials =
    credentialsFile === undefined
      ? await loadRequestedCredentials(invocation, topology, () =>
          readExistingCluster(createCliContext(invocation.io, invocation.options, topology, NO_SECRETS)),
        )
      : validateCredentials(
          tryParseJson(readText(credentialsFile)),
          `reading ${credentialsFile}`,
          Date.now(),
        );
  if (credentials === null) return runUp(invocation);
  await assertNoOtherCredentials(topology, credentials, readText);
  // The workstation that sent the file has done this.
  if (credentialsFile === undefined && !prepareSuppliedPasswords(invocation, topology, credentials)) return 0;
  return runUp(invocation, () => installCredentials(invocation, topology, credentials));
}

/** Lists the files of the state directory that the saved credentials fill, in the order of writing. */
function listManagedFiles(topology: Topology, credentials: ClusterCredentials): SecretFile[] {
  const { password: source, tls } = topology.security;
  const { passwords, ca } = planCredentials(topology, credentials);
  // The key comes first, because a certificate without its key would look ready to use.
  const caParts = ["key", "cert"] as const;
  return [
    ...passwords
      .filter(({ user }) => user !== "application" || source?.from === "generated")
      .map(({ user, password }) => ({ path: requirePasswordFile(topology, user), text: `${password}\n` })),
    ...(tls && ca ? caParts.map((part) => ({ path: getCaFiles(tls)[part], text: ca[part] })) : []),
  ];
}

/**
 * @param read returns the text of a file in the cluster's state directory, or null if it does not exist
 * @throws {VedetteError} if the cluster has a generated password or a CA that differs from the saved one
 */
export async function assertNoOtherCredentials(
  topology: Topology,
  credentials: ClusterCredentials,
  read: (path: string) => string | null | Promise<string | null>,
): Promise<void> {
  const places: string[] = [];
  for (const { path, text } of listManagedFiles(topology, credentials))
    if (((await read(path)) ?? text).trim() !== text.trim()) places.push(dirname(path));
  if (places.length > 0) throw createOtherCredentialsError(topology, places);
}

/**
 * Creates the operator's password files that were lost with the cluster, and warns of each supplied password that is not the
 * saved one. Never changes an existing source.
 *
 * @returns false if a dry run cannot continue, because it lacks such a file
 */
export function prepareSuppliedPasswords(
  { io, options }: CommandInput,
  topology: Topology,
  credentials: ClusterCredentials,
): boolean {
  const { passwords, additionalPasswords, warnings } = planCredentials(topology, credentials);
  const { password: ownSource } = topology.security;
  const supplied = [
    ...passwords.flatMap(({ user, name, password }) =>
      user === "application" && ownSource !== null && ownSource.from !== "generated"
        ? [{ name, password, source: ownSource, key: "security.passwordCommand" }]
        : [],
    ),
    ...additionalPasswords.map(({ user, password }) => ({
      name: user.name,
      password,
      source: user.password,
      key: user.passwordOrigin.key,
    })),
  ];
  const missing = new Map<string, string>();
  for (const { name, password, source, key } of supplied)
    if (source.from === "file" && !existsSync(source.path)) missing.set(source.path, password);
    else if (readPasswordFromSource(source, topology.baseDir, key) !== password)
      warnings.push(describeChangedPassword(name, describeSecretSource(source)));
  for (const warning of warnings) io.log(`warning: ${warning}`);
  const isDryRun = options.dryRun === true;
  for (const [path, password] of missing) {
    io.log(`  ${isDryRun ? "would create" : "creating"} ${path} with the saved password`);
    if (!isDryRun) createUserPasswordFile(path, password);
  }
  if (!isDryRun || missing.size === 0) return true;
  const output = "The steps for the nodes are planned once those files exist.";
  if (options.json === true) printJson(io, { schema: 1, cluster: topology.name, output });
  else io.out(output);
  return false;
}

/** Writes the files that `up` would otherwise generate. On plain hosts, the caller holds the lease. Safe to repeat. */
async function installCredentials(
  { io, options }: CommandInput,
  topology: Topology,
  credentials: ClusterCredentials,
): Promise<void> {
  await assertNoOtherCredentials(topology, credentials, readText); // a plain host now has the files of the others
  writeMissingSecretFiles(topology, listManagedFiles(topology, credentials));
  const { previous } = credentials.passwords;
  if (previous === null || topology.security.auth === "off" || readPassword(topology) === previous) return;
  const { runtime, clock } = createCliContext(io, options, topology, NO_SECRETS);
  // A cluster that has run may have revoked that password since.
  if ((await runtime.stateDirectory.getOrigin()) !== null) return;
  const path = getRotationFile(topology, "application", "previous");
  writeMissingSecretFiles(topology, [{ path, text: `${previous}\n` }]);
  await runtime.store.write(PASSWORD_ROTATION_RECORD, {
    schema: 1,
    users: ["application"],
    phase: "retire",
    since: clock.now(),
  });
  io.log(
    formatAdvice(
      advise`  a password rotation was in progress, so the application's previous password is valid until you run ${vedette`rotate --commit`}`,
    ),
  );
}
