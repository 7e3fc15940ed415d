import prettyBytes from "pretty-bytes";
import { adoptOperation, type AdoptResult, type AdoptRequest } from "./adopt.ts";
import { formatAdoptionWarnings } from "./adoption-report.ts";
import { parseAddressList } from "./adoption-peers.ts";
import type { AdoptPlan } from "./plan-adopt.ts";
import { readCaOption } from "./tls-preflight.ts";
import { UsageError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import {
  formatPreflight,
  parseAcceptedRisks,
  reportPreflightRefusal,
} from "../upgrade/preflight/render-preflight.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";
import type { Colors } from "../../terminal/colors.ts";
import { pluralize } from "../../base/units.ts";

type AdoptAction = AdoptRequest["do"];

/**
 * Implements `vedette adopt`: replicates from an external master, rolls the adoption back (`--rollback`), or
 * completes it (`--commit`).
 */
export async function runAdoptCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [server = null] = args;
  const actions: AdoptAction[] = [
    ...(server === null ? [] : ["copy" as const]),
    ...(options.rollback === true ? ["rollback" as const] : []),
    ...(options.commit === true ? ["commit" as const] : []),
  ];
  const [action, extraAction] = actions;
  if (action === undefined || extraAction !== undefined)
    throw new UsageError("adopt requires exactly one of HOST:PORT, --rollback or --commit");
  // Read the password from the environment, as redis-cli does, because every user on the host can read a
  // process's arguments.
  const password = process.env["REDISCLI_AUTH"] || null;
  const username = password === null ? null : (options.user ?? null);
  const peers = {
    sentinels: parseAddressList("--sentinels", options.sentinels),
    replicas: parseAddressList("--replicas", options.replicas),
  };
  if (action !== "copy" && (peers.sentinels.length + peers.replicas.length > 0 || options.ca !== undefined))
    throw new UsageError(
      `--sentinels, --replicas and --ca apply only to ${formatAdvice(vedette`adopt HOST:PORT`)}`,
    );
  const reopen = () => openContext(io, options);
  const request = {
    do: action,
    server,
    login: { username, password },
    peers,
    ca: options.ca === undefined ? null : readCaOption(options.ca),
    reopen,
    accept: parseAcceptedRisks(options),
  };
  const ctx = reopen();
  const command = runOperationInCli(invocation, ctx, adoptOperation, request, {
    plan: (plan, colors) =>
      [
        ...(plan.preflight === undefined ? [] : [formatPreflight(plan.preflight)]),
        ...(options.dryRun === true ? [renderAdoptPlan(plan, action, colors)] : []),
      ].join("\n"),
    result: (result) => [renderAdoptResult(result, action), ...formatAdoptionWarnings(result)].join("\n"),
    hasFailed: ({ problems }) => problems.length > 0,
  });
  return reportPreflightRefusal(invocation, ctx.topology.name, command);
}

function renderAdoptPlan(
  { server, keys, bytes, steps }: AdoptPlan,
  action: AdoptAction,
  colors: Colors,
): string {
  const sizeLine =
    keys === null
      ? ""
      : `${server} has ${pluralize(keys, "key")}${bytes === null ? "" : ` (${prettyBytes(bytes)})`}\n`;
  return (
    sizeLine + renderPlanSteps(action === "copy" ? `adopt ${server}` : `adopt --${action}`, steps, colors)
  );
}

function renderAdoptResult(
  { server, master, keys, seconds, problems }: AdoptResult,
  action: AdoptAction,
): string {
  if (action === "commit") return `the adoption is committed; ${server} was removed from the cluster`;
  if (master !== server && problems.length > 0) return `${server} is detached from the cluster`;
  if (master !== server)
    return `${server} was restored to its original state; the master of this cluster is ${master ?? "unknown"}`;
  return [
    `${server} is the master and all nodes replicate from it (took ${seconds.toFixed(1)} s)${keys === null ? "" : `: ${pluralize(keys.external, "key")} on that server, ${keys.cluster} in the cluster`}`,
    "",
    `  ${formatAdvice(vedette`connect-info`)}        show the client settings; clients then find the current master through the Sentinels`,
    `  ${formatAdvice(vedette`switchover`)}          promote a cluster node to master; writes pause for less than a second`,
    `  ${formatAdvice(vedette`adopt --rollback`)}    detach that server and restore its original state`,
  ].join("\n");
}
