import { basename } from "node:path";
import type { JsonHeader } from "../../base/json-header.ts";
import { UsageError, VedetteError, describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { checkKeyFiles } from "./dry-run/check-key-files.ts";
import { checkReceivers } from "./dry-run/check-receivers.ts";
import { runConfigDryRun } from "./dry-run/config-dry-run.ts";
import { hasRemoteModules, omitBundledModules } from "./dry-run/remote-modules.ts";
import { MODULES_KEY } from "../../config/bundled-modules.ts";
import { createDockerValidationSandbox } from "../../runtimes/docker/container-binaries.ts";
import { DockerEngine, resolveDockerSocket } from "../../runtimes/docker/docker-engine.ts";
import { findWorkspaceOpener } from "../../runtimes/hosts/server-workspace.ts";
import { createLocalValidationSandbox } from "../../runtimes/local/local-binaries.ts";
import type { Secrets } from "../../runtimes/interface/credentials.ts";
import type { ConfigValidationSandbox } from "../../runtimes/interface/validation-sandbox.ts";
import {
  requireRedisBinaries,
  UntrustedBinariesError,
} from "../../runtimes/control-plane/processes/binaries.ts";
import { readAdditionalPasswords } from "../../runtimes/control-plane/secrets/additional-passwords.ts";
import { checkUserCertificates } from "../../runtimes/control-plane/secrets/certificate-files.ts";
import { readSecrets } from "../../runtimes/control-plane/secrets/cluster-secrets.ts";
import {
  isInSupervisorPod,
  isRemoteCluster,
  loadTopologyWithProblems,
  formatDisplayPath,
} from "../../config/load-topology.ts";
import { isOnWorkstation, type ResolvedTopology, type Topology } from "../../config/topology.ts";
import {
  describeConfigProblem,
  sortProblemsByPosition,
  toProblemHint,
  TopologyError,
  type ConfigProblem,
} from "../../config/config-problems.ts";
import { selectAdviceCluster } from "../../terminal/advice-cluster.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson, type Io } from "../../terminal/io.ts";
import { parseRuntimeKind } from "../../terminal/open-runtime.ts";
import type { CliOptions } from "../../terminal/options.ts";

/** The output of `vedette validate --json`. */
export interface ValidationJson extends Pick<JsonHeader, "schema"> {
  /** The configuration is valid. Otherwise, the exit code is 2. */
  ok: boolean;
  problems: readonly ConfigProblem[];
}

/**
 * Implements `vedette validate`: checks the configuration file and tests it on a real server. Returns 2 if it
 * is invalid.
 */
export async function runValidateCommand({ io, options }: Invocation): Promise<number> {
  const result = await validateConfig(options);
  const ok = "topology" in result;
  const problems = ok ? result.advice : result.problems;
  if (options.json) printJson(io, { schema: 1, ok, problems } satisfies ValidationJson);
  else if (ok) printValidConfig(io, result);
  else for (const problem of problems) io.out(formatAdvice(describeConfigProblem(problem)));
  return ok ? 0 : 2;
}

async function validateConfig(
  options: CliOptions,
): Promise<ResolvedTopology | { problems: readonly ConfigProblem[] }> {
  const { file = null, runtime } = options;
  const runtimeKind = runtime === undefined ? undefined : parseRuntimeKind(runtime);
  const { resolved, errors } = loadTopologyWithProblems(file, process.cwd(), runtimeKind);
  if (resolved !== null) selectAdviceCluster(resolved.topology);
  const dryRunProblems = resolved === null ? [] : await dryRunConfig(resolved);
  if (resolved !== null && errors.length === 0 && dryRunProblems.every(({ level }) => level === "info"))
    return { ...resolved, advice: [...resolved.advice, ...dryRunProblems] };
  // A refused path also names a missing file, and may be a misplaced secret.
  const refusedKeys = new Set(errors.flatMap(({ key }) => key ?? []));
  const others = dryRunProblems.filter(({ key }) => key === null || !refusedKeys.has(key));
  return { problems: sortProblemsByPosition([...errors, ...others]) };
}

function printValidConfig(io: Io, { topology, advice }: ResolvedTopology): void {
  const { redis, sentinel, file } = topology;
  const replicas = redis.nodes.length - 1;
  const source = file === null ? "built-in defaults (no vedette.yaml found)" : basename(file);
  const counts = `1 master, ${replicas} ${replicas === 1 ? "replica" : "replicas"}, ${sentinel.nodes.length} Sentinels, quorum ${sentinel.quorum}`;
  io.out(`${io.colors.green("ok")}  ${source}: cluster ${topology.name}, ${counts}`);
  for (const problem of advice)
    io.out(`${io.colors.dim("info")}  ${formatAdvice(describeConfigProblem(problem))}`);
}

/**
 * Returns the problems that real servers find in the configuration, and that OpenSSL finds in its
 * certificates. Leaves no files behind and downloads nothing. If no server is available, reports that as an
 * informational problem.
 */
async function dryRunConfig({ topology, origins }: ResolvedTopology): Promise<ConfigProblem[]> {
  const locateKey = (key: string | null): Omit<ConfigProblem, "level" | "message" | "hint" | "remedy"> => {
    const origin = key === null ? undefined : origins.get(key);
    const { line, column } = origin?.from === "file" ? origin : { line: null, column: null };
    const file = topology.file === null ? "vedette.yaml" : formatDisplayPath(topology.file, process.cwd());
    return { file, line, column, key, found: null };
  };
  const additional = checkAdditionalPasswords(topology);
  let secrets: Secrets;
  try {
    // The test servers never get the additional users' passwords.
    secrets = readSecrets(topology, []);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return [
      ...additional,
      {
        ...locateKey("security.passwordFile"),
        level: "error",
        message: describeError(error),
        ...toProblemHint(error.remedy),
      },
    ];
  }
  // Certificates that are stored in the cluster cannot be read from this host.
  const certProblems =
    isRemoteCluster(topology) || isInSupervisorPod() ? [] : await checkUserCertificates(topology, Date.now());
  const problems = certProblems.map(({ part, file, reason, next, blocksStart }): ConfigProblem => {
    const message = `${file}: ${reason}`;
    return {
      ...locateKey(`security.certificates.${part}`),
      level: blocksStart ? "error" : "info",
      message,
      ...toProblemHint(next),
    };
  });
  problems.push(...additional);
  for (const { key, message, next } of checkKeyFiles(topology))
    problems.push({ ...locateKey(key), level: "error", message, ...toProblemHint(next) });
  for (const { key, ...problem } of await checkReceivers(topology))
    problems.push({ ...locateKey(key), ...problem, ...toProblemHint(null) });
  if (isOnWorkstation(topology) && topology.binaries !== null) {
    const message =
      "the configuration was not tested on a real server, because these binaries are on the hosts";
    return [
      ...problems,
      {
        ...locateKey("binaries"),
        level: "info",
        message,
        ...toProblemHint(advise`${vedette`up`} tests it there`),
      },
    ];
  }
  const tested = hasRemoteModules(topology) ? omitBundledModules(topology) : topology;
  if (tested !== topology) {
    const message = "was not tested on a real server, because the modules are not on this host";
    problems.push({ ...locateKey(MODULES_KEY), level: "info", message, ...toProblemHint(null) });
  }
  let sandbox: ConfigValidationSandbox;
  try {
    sandbox = await openValidationSandbox(tested);
  } catch (error) {
    if (!(error instanceof VedetteError)) throw error;
    if (error instanceof UntrustedBinariesError)
      return [
        ...problems,
        { ...locateKey("binaries"), level: "error", message: error.message, ...toProblemHint(error.remedy) },
      ];
    const message = `the configuration was not tested on a real server: ${describeError(error)}`;
    return [...problems, { ...locateKey(null), level: "info", message, ...toProblemHint(error.remedy) }];
  }
  return [...problems, ...(await runConfigDryRun({ topology: tested, secrets }, sandbox))];
}

function checkAdditionalPasswords(topology: Topology): readonly ConfigProblem[] {
  try {
    readAdditionalPasswords(topology);
    return [];
  } catch (error) {
    if (!(error instanceof TopologyError)) throw error;
    return error.problems;
  }
}

async function openValidationSandbox(topology: Topology): Promise<ConfigValidationSandbox> {
  switch (topology.runtime) {
    case "docker":
      return createDockerValidationSandbox(new DockerEngine(resolveDockerSocket(process.env)), topology);
    case "hosts": {
      const binaries = requireRedisBinaries(topology);
      const openWorkspace = findWorkspaceOpener(topology);
      // If the server agent is down, skip the test: a deployment validates first, and only then starts the units.
      await (await openWorkspace?.({ holdsData: false }))?.close();
      return createLocalValidationSandbox(topology, binaries, openWorkspace);
    }
    case "local":
    case "kubernetes":
      return createLocalValidationSandbox(topology, requireRedisBinaries(topology));
  }
}
