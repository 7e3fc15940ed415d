import type { JsonHeader } from "../../base/json-header.ts";
import { VedetteError } from "../../base/errors.ts";
import { buildAclUserReports, type AclUserReport, type CommandPermission } from "./acl-report.ts";
import { APPLY_BY_RESTART_ADVICE } from "../../config/drift-advice.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderTable, TERMINAL_WIDTH, wrapText } from "../../terminal/table.ts";

/** The output of `vedette acl --json`. */
export interface AclJson extends JsonHeader {
  users: AclUserReport[];
}

/** Implements `vedette acl`: shows the ACL users and their permissions. */
export async function runAclCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options);
  const addressDrift = await ctx.runtime.stateDirectory.describeAddressDrift();
  if (addressDrift !== null)
    throw new VedetteError(`reading the ACL permissions of ${ctx.topology.name}: ${addressDrift}`, {
      next: ctx.runtime.stateDirectory.adviseOnChangedDefaults() ?? APPLY_BY_RESTART_ADVICE,
    });
  const users = await buildAclUserReports(ctx);
  if (options.json) printJson(io, { schema: 1, cluster: ctx.topology.name, users } satisfies AclJson);
  else io.out(renderUsers(users, io.colors));
  return 0;
}

const USER_DESCRIPTIONS: Record<AclUserReport["user"], string> = {
  operator: "the Vedette CLI and the supervisor",
  application: "your application",
  replication: "replicas, to connect to the master",
  sentinel: "Sentinels, to connect to data nodes and other Sentinels",
  exporter: "the exporters",
  backup: "backups, also with redis-cli --rdb",
  additional: "another application",
};

/** Renders the ACL users, their permission matrix and their rules. */
function renderUsers(users: readonly AclUserReport[], colors: Colors): string {
  const userTable = renderTable(
    ["USER", "USED BY"],
    users.map(({ user, name }) => [colors.bold(name), USER_DESCRIPTIONS[user]]),
  );
  const rules = users.flatMap(({ name, rules, sentinelRules }) => [
    `user ${name} ${rules.join(" ")}`,
    ...(sentinelRules === null ? [] : [`  on Sentinels: ${sentinelRules.join(" ")}`]),
  ]);
  return [
    ...userTable,
    "The default user is disabled: clients must authenticate with a user name.",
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
  if (first?.permissions == null) return ["Permissions can be shown only if a data node is running."];
  const columns = ["COMMAND", ...users.map(({ name }) => name)];
  const rows = first.permissions.map(({ command }, index) => [
    command,
    ...users.map(({ permissions }) => formatPermission(permissions?.[index])),
  ]);
  return [
    ...renderTable(columns, rows),
    "A running node checked these exact commands. A user may have access to other keys and channels,",
    "and cannot authenticate while it is off. The users and rules are those of the configuration.",
  ];
}

function formatPermission(permission: CommandPermission | undefined): string {
  if (permission === undefined) return "unknown";
  return permission.allowed ? "yes" : "-";
}
