import { VedetteError } from "../../base/errors.ts";
import { allowScriptsOperation, buildAclUserReports, type AclUserReport } from "./acl-report.ts";
import { getDriftAdvice } from "../../config/drift-advice.ts";
import type { AclUser } from "../../config/acl-users.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderTable, TERMINAL_WIDTH, wrapText } from "../../terminal/table.ts";

/**
 * Implements `vedette acl`: shows the ACL users and their permissions. With `--allow-scripts`, restores the
 * application user's permission to run scripts.
 */
export async function runAclCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openContext(io, options);
  const { application } = ctx.topology.security;
  if (options.allowScripts === true)
    return runOperationInCli(invocation, ctx, allowScriptsOperation, null, {
      result: ({ changed }) =>
        `${application.name} may run ${changed ? "scripts again" : "what vedette.yaml says already"}`,
    });
  const addressDrift = await ctx.runtime.describeAddressDrift();
  if (addressDrift !== null)
    throw new VedetteError(`asking who may do what at ${ctx.topology.name}: ${addressDrift}`, {
      next: getDriftAdvice(addressDrift),
    });
  const users = await buildAclUserReports(ctx);
  if (options.json) printJson(io, { schema: 1, cluster: ctx.topology.name, users });
  else io.out(renderUsers(users, io.colors));
  return 0;
}

const USER_DESCRIPTIONS: Record<AclUser, string> = {
  operator: "Vedette itself: commands and its supervisor",
  application: "your application",
  replication: "replicas, at their master",
  sentinel: "Sentinels, at nodes and at each other",
  exporter: "the exporters",
  backup: "vedette backup, and redis-cli --rdb",
};

/** Renders the ACL users, their permission matrix and their rules. */
function renderUsers(users: readonly AclUserReport[], colors: Colors): string {
  const userTable = renderTable(
    ["USER", "WHO"],
    users.map(({ user, name }) => [colors.bold(name), USER_DESCRIPTIONS[user]]),
  );
  const rules = users.flatMap(({ name, rules, sentinelRules }) => [
    `user ${name} ${rules.join(" ")}`,
    ...(sentinelRules === null ? [] : [`  at Sentinels: ${sentinelRules.join(" ")}`]),
  ]);
  return [
    ...userTable,
    "Nobody comes in without a name: the user default is off.",
    "",
    ...renderPermissionMatrix(users),
    "",
    ...rules.flatMap(wrapWithIndent).map((line) => colors.dim(line)),
    "",
  ].join("\n");
}

/** Wraps a line to the terminal width with a hanging indent. */
function wrapWithIndent(line: string): string[] {
  const indent = /^ */.exec(line)?.[0] ?? "";
  const [first = "", ...others] = wrapText(line.trim(), TERMINAL_WIDTH - indent.length - 4);
  return [`${indent}${first}`, ...others.map((each) => `${indent}    ${each}`)];
}

function renderPermissionMatrix(users: readonly AclUserReport[]): string[] {
  const [first] = users;
  if (first?.permissions == null) return ["Permissions are shown only when a node of Redis 7 is up."];
  const columns = ["MAY", ...users.map(({ name }) => name)];
  const rows = first.permissions.map(({ command }, index) => [
    command,
    ...users.map(({ permissions }) => (permissions?.[index]?.allowed === true ? "yes" : "-")),
  ]);
  return renderTable(columns, rows);
}
