import { buildArgumentParser } from "../../src/cli/argument-parser.ts";
import { COMMANDS } from "../../src/cli/commands.ts";
import { type CommandRoute, type CommandRouting, type CliCommandSpec } from "../../src/terminal/command.ts";
import { readRepoFile } from "../repo-files.ts";
import { createSilentIo } from "../support/cli.ts";
import { formatCode, formatSentence, joinBlocks, renderTable } from "./markdown-builders.ts";
import { formatOptionFlag } from "../../src/cli/route-command.ts";

const INTRODUCTION = `# CLI reference

This page lists every command of \`vedette\`. In a terminal, \`vedette --help --all\` lists the commands, and
\`vedette status --help\` shows the options of one. Arguments in angle brackets are required, and those in square
brackets are optional. Commands that open redis-cli pass it the arguments after \`--\`. \`vedette connect-slave-1\` and
\`vedette connect-sentinel-1\` are aliases that connect to the node with that number. An option with a value is allowed once,
unless it is repeatable or takes a list with commas.`;

const ROUTES = `## Where commands run

With the local and Docker runtimes, a command runs where you start it. For a cluster on [hosts](../guides/hosts.md) or
[Kubernetes](../guides/kubernetes.md), each command below shows what happens when you start it on a workstation:

| Route | Meaning |
| --- | --- |
| on the workstation | The command needs nothing from the cluster. |
| on a host, in a pod | Vedette runs the command in the cluster, and copies its input and output files. |
| without the cluster | If the cluster is not deployed or not reachable, the workstation reads the bucket, or the directory in \`--store\`. A relative \`--store\` is always read there. |
| through SSH, through kubectl | The command runs on the workstation, and changes the hosts or the Kubernetes objects. |
| refused | The command fails with exit code 2, and names an alternative. |`;

const EXIT_CODES = `## Exit codes

| Code | Meaning |
| --- | --- |
| 0 | The command succeeded, or the cluster is healthy. |
| 1 | The command failed, or the cluster is unhealthy: a [finding](findings.md) is a warning or an error. |
| 2 | The command line or the configuration is invalid. |`;

const ENVIRONMENT_VARIABLES = `## Environment variables

| Variable | Effect |
| --- | --- |
| \`REDISCLI_AUTH\` | The password of the existing server, for \`vedette adopt\`. |
| The variable in \`security.passwordEnv\` | The cluster's password, or the application's password with ACL users. |
| \`AWS_ACCESS_KEY_ID\`, \`AWS_SECRET_ACCESS_KEY\`, \`AWS_SESSION_TOKEN\`, \`AWS_PROFILE\` | The credentials for backups in S3. |
| \`AWS_REGION\`, \`AWS_DEFAULT_REGION\` | The bucket's region, unless \`backup.s3.region\` is set. |
| \`HTTPS_PROXY\`, \`NO_PROXY\` | The proxy for HTTPS requests to S3 and to alert receivers. |
| \`VEDETTE_RELEASE_DIR\` | The release archives for [hosts of another architecture](../guides/hosts.md#requirements). |
| \`DOCKER_HOST\`, \`DOCKER_CONTEXT\`, \`DOCKER_CONFIG\` | The Docker engine to use, as for the Docker CLI. |
| \`KUBECONFIG\` | The configuration of kubectl, which Vedette runs to reach Kubernetes. |
| \`PATH\` | Where Vedette finds redis-server, redis-cli and other programs. The \`binaries\` key overrides it for Redis. |
| \`NO_COLOR\` | Disables colors. |
| \`XDG_CONFIG_HOME\` | The base directory for systemd user units. Default: \`~/.config\`. |
| \`XDG_CACHE_HOME\` | The base directory for cached results of configuration tests. Default: \`~/.cache\`. |`;

const MAKE_VARIABLES = `## Make targets

In a clone of the repository, \`./vedette COMMAND\` installs missing dependencies, builds Vedette and runs the command. The
most common commands also have a make target, which is shown below. If a command fails, make always exits with 2.

| Variable | Effect | Example |
| --- | --- | --- |
| \`ARGS\` | Adds arguments and options. | \`make status ARGS=--watch\` |
| \`FILE\` | Sets \`--file\`. | \`make up FILE=staging.yaml\` |
| \`RUNTIME\` | Sets \`--runtime\`. | \`make up RUNTIME=docker\` |
| \`YES\` | Sets \`--yes\`. | \`make clean YES=1\` |`;

/** Renders the CLI reference from the command table and the Makefile. */
export function renderCliPage(): string {
  const { options } = buildArgumentParser(createSilentIo(), [], async () => {}, true);
  const targets = listMakeTargets();
  const groups = [...new Set(COMMANDS.map(({ group }) => group))].map((group) =>
    joinBlocks(
      `## ${group} commands`,
      ...COMMANDS.filter((spec) => spec.group === group).map((spec) => renderCommand(spec, targets)),
    ),
  );
  return joinBlocks(
    INTRODUCTION,
    "## Global options",
    renderOptions(
      "Option",
      options.map(({ flags, description }) => [flags, description]),
    ),
    ROUTES,
    EXIT_CODES,
    ENVIRONMENT_VARIABLES,
    MAKE_VARIABLES,
    ...groups,
  );
}

function renderCommand(spec: CliCommandSpec, targets: readonly MakeTarget[]): string {
  const name = getCommandName(spec.usage);
  const placeholder = spec.usage.slice(name.length).trim();
  if (placeholder !== "" && spec.argument === undefined) throw new Error(`describe the argument of ${name}`);
  const argument = spec.argument === undefined ? [] : [[placeholder, spec.argument] as const];
  const calls = targets.filter(({ command }) => command === name).map(({ call }) => formatCode(call));
  return joinBlocks(
    `### vedette ${name}`,
    formatSentence(spec.summary),
    `Usage: ${formatCode(`vedette ${spec.usage}`)}${calls.length === 0 ? "" : `. With make: ${calls.join(", ")}`}`,
    renderRouting(spec.runs),
    renderOptions(argument.length === 0 ? "Option" : "Argument or option", [
      ...argument,
      ...(spec.options ?? []),
    ]),
  );
}

const ROUTE_TERMS = {
  hosts: { title: "Hosts", cluster: "on a host", "remote-control": "through SSH" },
  kubernetes: { title: "Kubernetes", cluster: "in a pod", "remote-control": "through kubectl" },
};

function renderRouting(routing: CommandRouting): string {
  const sentences = (["hosts", "kubernetes"] as const).map((runtime) => {
    const terms = { ...ROUTE_TERMS[runtime], workstation: "on the workstation", refused: "refused" };
    const describe = ({ kind, refusalInCluster, loadClusterProbe }: CommandRoute) =>
      terms[kind] +
      (loadClusterProbe === undefined ? "" : ", or without the cluster") +
      (refusalInCluster === undefined || kind === "refused" ? "" : ` (refused ${terms.cluster})`);
    const variants = Object.entries(routing.withOption ?? {}).flatMap(([option, { [runtime]: route }]) =>
      route === undefined ? [] : [`with ${formatCode(formatOptionFlag(option))}, ${describe(route)}`],
    );
    return `${terms.title}: ${[describe(routing[runtime]), ...variants].join("; ")}.`;
  });
  return sentences.join(" ");
}

function renderOptions(title: string, options: readonly (readonly [string, string])[]): string {
  return renderTable(
    [title, "Description"],
    options.map(([flags, description]) => [formatCode(flags), formatSentence(description)]),
  );
}

/** Returns the leading command words, such as `backup show` of `backup show <id>` and `logs` of `logs --follow`. */
export function getCommandName(commandLine: string): string {
  return /^[a-z][a-z-]*(?: [a-z]+(?= |$))?/.exec(commandLine)?.[0] ?? "";
}

interface MakeTarget {
  /** An example that runs the target, such as `make connect-slave-1`. */
  call: string;
  /** The name of the Vedette command that the target runs. */
  command: string;
}

function listMakeTargets(): MakeTarget[] {
  const rule = /^([a-z%-]+):.*\n\t@\$\(call (?:vedette|screen),(.*)\)$/gm;
  return [...readRepoFile("Makefile").matchAll(rule)].map(([, target = "", commandLine = ""]) => ({
    call: `make ${target.replace("%", "1")}`,
    command: getCommandName(commandLine),
  }));
}
