import { Command, CommanderError } from "commander";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { describeError, UsageError, VedetteError } from "../base/errors.ts";
import { formatAdvice, setProgramWords } from "../base/program-name.ts";
import { advise, CONFIG_FILE, renderAdvice, shell, vedette } from "../base/remedy.ts";
import { parseTopology } from "../config/load-topology.ts";
import {
  CLUSTER_NAME_LABEL,
  formatComponentSelector,
  SUPERVISOR_COMPONENT,
} from "../render/kubernetes/object-helpers.ts";
import { POD_STATE_DIR, TOPOLOGY_FILE } from "../render/kubernetes/pod-paths.ts";
import { readDeployedConfig } from "../runtimes/kubernetes/deployment-checks.ts";
import { Kubectl } from "../runtimes/kubernetes/kubectl.ts";
import type { Io } from "../terminal/io.ts";
import { handleRepeatedOptions } from "./argument-parser.ts";
import { runCli } from "./main.ts";

/** The plugin options that select a cluster, named like the kubectl flags. */
interface ClusterSelector {
  context?: string;
  namespace?: string;
  cluster?: string;
}

/**
 * Implements `kubectl vedette COMMAND`, for users who can access Kubernetes but do not have the cluster's
 * `vedette.yaml`. Reads the copy of that file that is stored in Kubernetes. Returns the exit code.
 */
export async function runKubectlPlugin(argv: readonly string[], io: Io): Promise<number> {
  let code = 2;
  const program = new Command("kubectl vedette")
    .description("Run Vedette commands on a cluster in Kubernetes, without a local vedette.yaml")
    .argument("[command...]", "the command to run: status, switchover, drill kill ...")
    .option("-n, --namespace <name>", "namespace of the cluster (default: the context's namespace)")
    .option("--context <name>", "kubectl context (default: the current context)")
    .option("--cluster <name>", "cluster name, if the namespace has more than one")
    .passThroughOptions()
    .exitOverride()
    .configureOutput({ writeOut: (text) => io.out(text), writeErr: (text) => io.log(text.trimEnd()) })
    .action(async (command: string[], selector: ClusterSelector) => {
      if (command.length === 0) return program.outputHelp();
      setProgramWords(listPluginWords(selector));
      code = await withClusterConfigFile(selector, io, (file) =>
        runCli(["-f", file, "--runtime", "kubernetes", ...command], io),
      );
    });
  handleRepeatedOptions(program);
  try {
    await program.parseAsync(argv, { from: "user" });
    return code;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    if (!(error instanceof VedetteError)) throw error;
    io.log(`kubectl vedette: ${describeError(error)}`);
    if (error.remedy !== null) io.log(`  ${formatAdvice(error.remedy)}`);
    return error.exitCode;
  }
}

/** Returns the words that start the plugin for the same cluster. */
export function listPluginWords({ context, namespace, cluster }: ClusterSelector): string[] {
  const options = Object.entries({ "--context": context, "-n": namespace, "--cluster": cluster });
  return [
    "kubectl",
    "vedette",
    ...options.flatMap(([flag, value]) => (value === undefined ? [] : [flag, value])),
  ];
}

/**
 * Downloads the cluster's configuration file to a temporary directory for the duration of one command. Warns
 * if the command changed the file.
 */
async function withClusterConfigFile(
  selector: ClusterSelector,
  io: Io,
  runCommand: (file: string) => Promise<number>,
): Promise<number> {
  const { context = null, namespace = null } = selector;
  const kubectl = new Kubectl({ context, namespace });
  const name = selectCluster(await listClusterNames(kubectl), selector);
  const text = await readDeployedConfig(kubectl, name);
  if (text === "")
    throw new VedetteError(`the copy of ${TOPOLOGY_FILE} for cluster ${name} is missing from Kubernetes`, {
      next: advise`run ${vedette`up`} in the directory that contains the original file`,
    });
  assertDeployedConfigValid(name, text);
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubectl-vedette-"));
  const file = join(dir.path, TOPOLOGY_FILE);
  const original = overrideKubeContext(text, selector);
  writeFileSync(file, original);
  const code = await runCommand(file);
  if (readFileSync(file, "utf8") !== original)
    io.log(
      `also update images.redis in the original vedette.yaml of ${name}; otherwise the next ${renderAdvice(vedette`up`)} reverts this change`,
    );
  return code;
}

/**
 * Throws if the cluster's stored configuration is invalid. Helm cannot check all settings, so this is a common reason
 * why pods do not start.
 */
export function assertDeployedConfigValid(name: string, text: string): void {
  const included: string[] = [];
  const recordInclude = (file: string) => {
    included.push(file);
    return "";
  };
  try {
    parseTopology(text, join(POD_STATE_DIR, TOPOLOGY_FILE), TOPOLOGY_FILE, "kubernetes", recordInclude);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(
      `the deployed configuration of ${name} is invalid, so its new pods cannot start: ${error.message}`,
      {
        next: advise`correct the chart value \`config\`, and run ${shell`helm upgrade`}. If the pods do start, install the cluster's version of this plugin`,
      },
    );
  }
  // The cluster must not choose which files of this workstation are read.
  if (included.length > 0)
    throw new UsageError(
      `the deployed configuration of ${name} includes ${included.join(", ")}, which is not read here`,
      {
        next: advise`copy the directives from the included files into the chart value \`config\`, and run ${shell`helm upgrade`}`,
      },
    );
}

async function listClusterNames(kubectl: Kubectl): Promise<string[]> {
  const args = ["get", "statefulset", "-l", formatComponentSelector(SUPERVISOR_COMPONENT), "-o", "json"];
  const { items } = JSON.parse(await kubectl.run("listing clusters", args)) as {
    items: { metadata: { labels: Record<string, string> } }[];
  };
  return items.map(({ metadata }) => metadata.labels[CLUSTER_NAME_LABEL] ?? "");
}

/**
 * Returns the cluster named by `--cluster`, or the only one in the namespace.
 * @throws UsageError if there is no match or more than one
 */
export function selectCluster(clusters: readonly string[], { cluster, namespace }: ClusterSelector): string {
  const location = namespace === undefined ? "in this namespace" : `in namespace ${namespace}`;
  const [only, another] = cluster === undefined ? clusters : clusters.filter((name) => name === cluster);
  if (only !== undefined && another === undefined) return only;
  if (clusters.length === 0)
    throw new UsageError(`no Vedette cluster was found ${location}`, {
      next: advise`select another namespace with -n, or create a cluster by running ${vedette`up`} in the directory of its ${CONFIG_FILE}`,
    });
  const names = clusters.join(", ");
  throw new UsageError(
    cluster === undefined
      ? `more than one cluster was found ${location}`
      : `cluster ${cluster} was not found ${location}`,
    { next: `select one with --cluster: ${names}` },
  );
}

/**
 * Replaces the kubectl context and namespace in a configuration file with the caller's, because the file's
 * author may use different context names.
 */
export function overrideKubeContext(text: string, { context, namespace }: ClusterSelector): string {
  const file = parse(text) as { kubernetes?: object | null };
  return stringify({ ...file, kubernetes: { ...file.kubernetes, context, namespace } });
}
