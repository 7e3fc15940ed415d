import { rmSync } from "node:fs";
import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { TlsFiles } from "../../config/settings/security-settings.ts";
import type { ClusterNode, NodeId, Topology } from "../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import {
  buildNodeRunnerEnv,
  buildNodeStartEnv,
  buildTlsEnv,
  renderShellVariables,
} from "../../render/node-start-env.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { replaceFile, replaceFileIfChanged, readText } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { EXTERNAL_MASTER_RECORD } from "../../state/state-records.ts";
import type { Secrets } from "../interface/credentials.ts";
import {
  requireRedisBinaries,
  getEnvWithBinariesPath,
  type RedisBinaries,
} from "../control-plane/processes/binaries.ts";
import { getServerEnv } from "../control-plane/processes/child-environment.ts";
import { spawnLogged, describeProcessExit } from "../control-plane/processes/detached-process.ts";
import { readStandaloneScript } from "../control-plane/package-files.ts";
import type { WorkingConfigContext } from "./local-working-copy.ts";
import { removeCopiedPidFile, findLiveProcess } from "./pid-files.ts";

/** The cluster's settings, secrets and store, from which the start files are written. */
interface StartSetup extends WorkingConfigContext {
  secrets: Secrets;
  store: Pick<ClusterStore, "read">;
}

/**
 * Writes the files that a node's next start needs in addition to its configuration: the addresses to query,
 * the password, and the start script.
 */
export async function writeStartFiles(setup: StartSetup, node: ClusterNode): Promise<void> {
  const { topology, paths, secrets, store } = setup;
  const { tls } = secrets;
  const dir = paths.nodeDir(node);
  const externalMaster = await store.read(EXTERNAL_MASTER_RECORD);
  const binaries = requireRedisBinaries(getEnvWithBinariesPath(topology));
  const env = renderStartEnv(topology, node, paths, binaries, tls?.files ?? null, externalMaster);
  replaceFile(`${dir}/start.env`, env);
  writeStartScriptPassword(setup, node);
  installStartScript(paths);
}

/** Writes the password with which a node's start script queries the cluster. */
export function writeStartScriptPassword({ paths, secrets }: StartSetup, node: ClusterNode): void {
  const file = `${paths.nodeDir(node)}/secret`;
  if (secrets.passwords === null) rmSync(file, { force: true });
  else replaceFile(file, secrets.passwords.operator);
}

/**
 * Renders `start.env`, the shell variables that assets/node-start.sh sources.
 *
 * @param externalMaster the server that is being adopted, which may be the master
 */
export function renderStartEnv(
  topology: Topology,
  node: ClusterNode,
  paths: StatePaths,
  binaries: RedisBinaries,
  tls: TlsFiles | null = null,
  externalMaster: { host: string; port: number } | null = null,
): string {
  const facts = buildNodeStartEnv(topology, node, {
    conf: paths.conf(node),
    pid: paths.pid(node.id),
    server: binaries.server,
    cli: binaries.cli,
    wait: paths.wait(node.id),
    hold: paths.hold(node.id),
    force: paths.force(node.id),
  });
  const externalMasterVars = externalMaster !== null && {
    EXTERNAL_MASTER: `${externalMaster.host} ${externalMaster.port}`,
  };
  return renderShellVariables({
    ...facts,
    ...(RUNTIME_TRAITS[topology.runtime].spansHosts
      ? { ...buildNodeRunnerEnv(topology), SEPARATE_HOSTS: "yes" }
      : { SINGLE_HOST: "yes" }),
    ...(tls !== null && buildTlsEnv(tls)),
    ...externalMasterVars,
  });
}

/** How long a process may take to write its PID file. A busy host needs tens of milliseconds. */
const PID_FILE_TIMEOUT_MS = 10_000;

const TAIL_LINES = 6;

/** Starts the processes of a host, either directly or through a service manager. */
export interface ProcessLauncher {
  /**
   * Runs a start script, and returns its PID once it has written the PID file. Returns null if it has already
   * exited by then.
   */
  launch(spec: StartScriptSpec): Promise<number | null>;
  /** Keeps the service manager from restarting a process, until the next `launch`. Call it before stopping one. */
  cancelRestarts(id: NodeId): Promise<void>;
}

/** Describes the start script to run for the process `id`. */
export interface StartScriptSpec {
  id: NodeId;
  /** The script's path and arguments. */
  script: readonly string[];
  /** The working directory. */
  dir: string;
  /** Variables to add to the environment that every server inherits. */
  env?: Record<string, string>;
}

/**
 * Runs a start script as a detached process, and returns its PID once it has written the PID file for `id`.
 * Returns null if it has already exited by then. Does not check that the server works; observe the cluster
 * for that.
 */
export async function spawnStartScript(
  { id, script, dir, env = {} }: StartScriptSpec,
  paths: StatePaths,
  onExit: (exitReason: string) => void,
): Promise<number | null> {
  removeCopiedPidFile(id, paths);
  const child = spawnLogged("sh", script, {
    cwd: dir,
    log: paths.log(id),
    paths,
    env: { ...getServerEnv(), ...env },
  });
  let spawnError: Error | null = null;
  let exited = false;
  child.once("error", (error) => (spawnError = error));
  child.once("exit", (code, signal) => {
    exited = true;
    onExit(describeProcessExit(code, signal));
  });
  const pollPid = async () => findLiveProcess(id, paths)?.pid ?? (exited || spawnError !== null ? -1 : null);
  const pid = await pollUntil(pollPid, { timeoutMs: PID_FILE_TIMEOUT_MS, intervalMs: 5 });
  if (pid !== null && pid !== -1) return pid;
  const recordedPid = Number(readText(paths.pid(id))?.split(" ")[0]);
  if (exited && recordedPid === child.pid) return null;
  throw new VedetteError(
    `starting ${id}: the process did not write its PID file${formatLogTail(id, paths)}`,
    {
      next: advise`run ${vedette`logs ${id}`} to see its log`,
      cause: spawnError ?? undefined,
    },
  );
}

/**
 * Copies the start script to the state directory, so that a waiting script stays readable if the package is
 * upgraded.
 */
function installStartScript(paths: StatePaths): void {
  replaceFileIfChanged(paths.startScript, readStandaloneScript("node-start.sh"));
}

/** Returns the last lines of a node's log, formatted for appending to an error message. */
export function formatLogTail(id: NodeId, paths: StatePaths): string {
  const tail = (readText(paths.log(id)) ?? "").trimEnd().split("\n").slice(-TAIL_LINES);
  return tail.join("").trim() === ""
    ? ""
    : `\n  last log lines:\n${tail.map((line) => `    ${line}`).join("\n")}`;
}
