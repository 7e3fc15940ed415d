import { basename } from "node:path";
import { UsageError, VedetteError, explain } from "../../errors.ts";
import { rehearse } from "../../operations/rehearsal/rehearse.ts";
import { dockerStage } from "../../runtimes/docker/docker-stage.ts";
import { Engine, engineSocket } from "../../runtimes/docker/engine.ts";
import { localStage } from "../../runtimes/local/local-stage.ts";
import type { Secrets } from "../../runtimes/secrets.ts";
import type { Stage } from "../../runtimes/stage.ts";
import { findBinaries, withPrograms } from "../../runtimes/state/binaries.ts";
import { ownFaults } from "../../runtimes/state/own-certificates.ts";
import { readSecrets } from "../../runtimes/state/secrets.ts";
import { UntrustedPrograms } from "../../runtimes/state/trusted-programs.ts";
import { checkTopology, displayName } from "../../topology/load.ts";
import type { ResolvedTopology, Topology } from "../../topology/model.ts";
import { formatProblem, inOrder, type Problem } from "../../topology/problems.ts";
import type { Invocation } from "../command.ts";
import { json, type Io } from "../io.ts";
import { runtimeNamed } from "../open-runtime.ts";
import type { Options } from "../options.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const result = await check(options);
  const ok = "topology" in result;
  const problems = ok ? result.advice : result.problems;
  if (options.json) json(io, { schema: 1, ok, problems });
  else if (ok) show(io, result);
  else for (const problem of problems) io.out(formatProblem(problem));
  return ok ? 0 : 2;
}

async function check(options: Options): Promise<ResolvedTopology | { problems: readonly Problem[] }> {
  const { file = null, runtime } = options;
  const wanted = runtime === undefined ? undefined : runtimeNamed(runtime);
  const { resolved, errors } = checkTopology(file, process.cwd(), wanted);
  const said = resolved === null ? [] : await rehearseFile(resolved);
  if (resolved !== null && errors.length === 0 && said.every(({ level }) => level === "info"))
    return { ...resolved, advice: [...resolved.advice, ...said] };
  return { problems: inOrder([...errors, ...said]) };
}

function show(io: Io, { topology, advice }: ResolvedTopology): void {
  const { redis, sentinel, file } = topology;
  const replicas = redis.nodes.length - 1;
  const what = file === null ? "no vedette.yaml here, so the built-in defaults" : basename(file);
  const counts = `1 master, ${replicas} ${replicas === 1 ? "replica" : "replicas"}, ${sentinel.nodes.length} Sentinels, quorum ${sentinel.quorum}`;
  io.out(`${io.colours.green("ok")}  ${what}: cluster ${topology.name}, ${counts}`);
  for (const problem of advice) io.out(`${io.colours.dim("info")}  ${formatProblem(problem)}`);
}

/**
 * The problems that real servers find in a topology file, and OpenSSL in the certificates that it names, for a look that leaves nothing behind
 * and fetches nothing. Without a server here that is one piece of advice.
 */
async function rehearseFile({ topology, origins }: ResolvedTopology): Promise<Problem[]> {
  const about = (key: string | null): Omit<Problem, "level" | "message" | "hint"> => {
    const origin = key === null ? undefined : origins.get(key);
    const { line, column } = origin?.from === "file" ? origin : { line: null, column: null };
    const file = topology.file === null ? "vedette.yaml" : displayName(topology.file, process.cwd());
    return { file, line, column, key, found: null };
  };
  let secrets: Secrets;
  try {
    secrets = readSecrets(topology);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return [{ ...about("security.passwordFile"), level: "error", message: explain(error), hint: error.next }];
  }
  // On Kubernetes they are in a Secret.
  const own = topology.runtime === "kubernetes" ? [] : await ownFaults(topology, Date.now());
  const faults = own.map(({ part, file, why, next, stops }): Problem => {
    const message = `${file}: ${why}`;
    return {
      ...about(`security.certificates.${part}`),
      level: stops ? "error" : "info",
      message,
      hint: next,
    };
  });
  let stage: Stage;
  try {
    stage = await openStage(topology);
  } catch (error) {
    if (!(error instanceof VedetteError)) throw error;
    if (error instanceof UntrustedPrograms)
      return [...faults, { ...about("programs"), level: "error", message: error.message, hint: error.next }];
    const message = `no server has tried this configuration: ${explain(error)}`;
    return [...faults, { ...about(null), level: "info", message, hint: error.next }];
  }
  return [...faults, ...(await rehearse({ topology, secrets }, stage))];
}

async function openStage(topology: Topology): Promise<Stage> {
  if (topology.runtime === "docker") return dockerStage(new Engine(engineSocket(process.env)), topology);
  return localStage(topology, findBinaries(withPrograms(topology)));
}
