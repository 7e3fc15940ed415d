import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Step } from "../../operations/steps.ts";
import type { Topology } from "../../topology/model.ts";
import { describeSource, tlsFilesOf } from "../../topology/security.ts";
import { monitoringAddresses, type PasswordFiles } from "./companions.ts";
import type { Colours } from "./colours.ts";

/**
 * The closing summary of `up`: who is who, under which addresses, and what to type next. Where most ran already, the lines about what
 * was started or changed are all that is new.
 */
export function printUpSummary(
  topology: Topology,
  snapshot: Snapshot,
  options: {
    steps: readonly Step[];
    ms: number;
    colours: Colours;
    via: "make" | "vedette";
    passwords?: PasswordFiles;
  },
): string {
  const { steps, ms, colours, via } = options;
  const headline = `${colours.bold(topology.name)} is up after ${(ms / 1000).toFixed(1)} s`;
  if (!isNew(topology, steps))
    return `${headline}${steps.some(isChange) ? "" : ": no node had to be started or changed"}\n`;
  const next = (command: string, what: string) => `  ${`${via} ${command}`.padEnd(24)}  ${what}`;
  const master = snapshot.nodes.find((each) => each.node === snapshot.master?.node);
  const replicas = snapshot.nodes.filter((each) => each.node !== master?.node);
  const at = (seen: { node: string; host: string; port: number }) =>
    `${seen.node.padEnd(17)} ${seen.host}:${seen.port}`;
  const watched = monitoringAddresses(snapshot, options.passwords ?? {});
  const branch = (i: number, count: number) => (i === count - 1 ? "└─" : "├─");
  return [
    "",
    headline,
    "",
    ...(master ? [`  ${colours.green("master")}      ${at(master)}`] : []),
    ...replicas.map((each, i) => `  ${branch(i, replicas.length)} replica  ${at(each)}`),
    "",
    ...snapshot.sentinels.map((each) => `  ${colours.cyan("sentinel")}    ${at(each)}`),
    "",
    ...(watched.length > 0 ? [...watched, ""] : []),
    `  state in ${topology.stateDir}`,
    ...wayIn(topology),
    "",
    next("status", "how it is doing, now"),
    next("console", "the same in the browser, live"),
    next("connect-master", "redis-cli on whoever is master"),
    next("test-failover", "kill the master and watch"),
    "",
  ].join("\n");
}

/** Whether somebody may not know yet where everything is. */
function isNew({ redis }: Topology, steps: readonly Step[]): boolean {
  const started = new Set(steps.flatMap((step) => (step.do === "start" ? [step.node] : [])));
  return (
    redis.nodes.every(({ id }) => started.has(id)) ||
    steps.some((step) => step.do === "start-companion" || step.do === "go-over")
  );
}

function isChange({ do: what }: Step): boolean {
  return ["start", "stop", "reconfigure", "reload-companion"].includes(what);
}

/** The credentials and TLS files that clients need to be let in. */
function wayIn({ security: { auth, password, application, tls } }: Topology): string[] {
  const who =
    auth === "acl" ? `clients are ${application.name}, with the password` : "clients need the password";
  const where = password?.from === "command" ? "that this prints:" : "in";
  return [
    ...(auth === "off" ? [] : [`  ${who} ${where} ${describeSource(password)}`]),
    ...(tls === null ? [] : [`  clients speak TLS, and trust ${tlsFilesOf(tls, "client").ca}`]),
    ...(tls?.clients === "required" ? [`  and show ${tlsFilesOf(tls, "client").cert} with its .key`] : []),
  ];
}
