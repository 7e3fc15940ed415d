import prettyBytes from "pretty-bytes";
import { adoptVerb, type Adopted, type AdoptRequest } from "../../operations/adopt/adopt.ts";
import { formatEndReport } from "../../operations/adopt/end-report.ts";
import { parseAddressList } from "../../operations/adopt/peers.ts";
import { keysOf } from "../../operations/adopt/why-not.ts";
import type { AdoptPlan } from "../../operations/plans/plan-adopt.ts";
import { UsageError } from "../../errors.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { formatPreflight, parseAccepted, reportPreflightRefusal } from "../preflight.ts";
import { printSteps } from "../print/steps.ts";
import type { Colours } from "../print/colours.ts";

type Way = AdoptRequest["do"];

export async function run(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [server = null] = args;
  const ways: Way[] = [
    ...(server === null ? [] : ["copy" as const]),
    ...(options.back === true ? ["back" as const] : []),
    ...(options.finish === true ? ["finish" as const] : []),
  ];
  const [way, another] = ways;
  if (way === undefined || another !== undefined)
    throw new UsageError("adopt takes a server (HOST:PORT), or --back, or --finish");
  // As redis-cli takes it: an argument could be read by everybody on the machine.
  const password = process.env["REDISCLI_AUTH"] || null;
  const username = password === null || typeof options.user !== "string" ? null : options.user;
  const peers = {
    sentinels: parseAddressList("--sentinels", options.sentinels),
    replicas: parseAddressList(
      "--replicas",
      typeof options.replicas === "string" ? options.replicas : undefined,
    ),
  };
  if (way !== "copy" && peers.sentinels.length + peers.replicas.length > 0)
    throw new UsageError("--sentinels and --replicas apply only to vedette adopt HOST:PORT");
  const reopen = () => open(io, options);
  const request = {
    do: way,
    server,
    login: { username, password },
    peers,
    reopen,
    accept: parseAccepted(options),
  };
  const ctx = reopen();
  const command = carryOut(invocation, ctx, adoptVerb, request, {
    plan: (plan, colours) =>
      [
        ...(plan.preflight === undefined ? [] : [formatPreflight(plan.preflight)]),
        ...(options.dryRun === true ? [printPlan(plan, way, colours)] : []),
      ].join("\n"),
    result: (done) => [tell(done, way), ...formatEndReport(done)].join("\n"),
    failed: ({ problems }) => problems.length > 0,
  });
  return reportPreflightRefusal(invocation, ctx.topology.name, command);
}

function printPlan({ server, keys, bytes, steps }: AdoptPlan, way: Way, colours: Colours): string {
  const holds =
    keys === null
      ? ""
      : `${server} holds ${keysOf(keys)}${bytes === null ? "" : ` in ${prettyBytes(bytes)}`}\n`;
  return holds + printSteps(way === "copy" ? `adopt ${server}` : `adopt --${way}`, steps, colours);
}

function tell({ server, master, keys, seconds, problems }: Adopted, way: Way): string {
  if (way === "finish") return `${server} is forgotten`;
  if (master !== server && problems.length > 0) return `${server} is detached from the cluster`;
  if (master !== server) return `${server} is as it was, and ${master ?? "nobody"} is master here`;
  return [
    `${server} is the master, and all nodes copy it, after ${seconds.toFixed(1)} s${keys === null ? "" : `: ${keysOf(keys.there)} there, ${keys.here} here`}`,
    "",
    "  vedette connect-info    what clients are to be told: the Sentinels lead them there, and follow the master when it moves",
    "  vedette switchover      makes a node of the cluster master; writes wait for less than a second",
    "  vedette adopt --back    leaves that server as it was",
  ].join("\n");
}
