import { basename } from "node:path";
import { checkTopology } from "../../topology/load.ts";
import type { ResolvedTopology } from "../../topology/model.ts";
import { formatProblem, inOrder, type Problem } from "../../topology/problems.ts";
import type { Invocation } from "../command.ts";
import { json, type Io } from "../io.ts";
import { runtimeNamed } from "../open-runtime.ts";
import type { Options } from "../options.ts";
import { rehearseFile } from "../rehearse-file.ts";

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
