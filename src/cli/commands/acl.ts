import { VedetteError } from "../../errors.ts";
import { allowScriptsVerb, userReports, type UserReport } from "../../operations/security/acl.ts";
import { wayOut } from "../../topology/apply-way.ts";
import type { User } from "../../topology/users.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { open } from "../open.ts";
import type { Colours } from "../print/colours.ts";
import { table, WIDTH, wrap } from "../print/table.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = open(io, options);
  const { application } = ctx.topology.security;
  if (options.allowScripts === true)
    return carryOut(invocation, ctx, allowScriptsVerb, null, {
      result: ({ changed }) =>
        `${application.name} may run ${changed ? "scripts again" : "what vedette.yaml says already"}`,
    });
  const elsewhere = await ctx.runtime.addressDrift();
  if (elsewhere !== null)
    throw new VedetteError(`asking who may do what at ${ctx.topology.name}: ${elsewhere}`, {
      next: wayOut(elsewhere),
    });
  const users = await userReports(ctx);
  if (options.json) json(io, { schema: 1, cluster: ctx.topology.name, users });
  else io.out(printUsers(users, io.colours));
  return 0;
}

const WHO: Record<User, string> = {
  operator: "Vedette itself: commands and its supervisor (steward)",
  application: "your application",
  replication: "replicas, at their master",
  sentinel: "Sentinels, at nodes and at each other",
  exporter: "the exporters",
  backup: "vedette backup, and redis-cli --rdb",
};

/** The users, what the nodes let each of them do, and the rules behind it. */
function printUsers(users: readonly UserReport[], colours: Colours): string {
  const who = table(
    ["USER", "WHO"],
    users.map(({ user, name }) => [colours.bold(name), WHO[user]]),
  );
  const rules = users.flatMap(({ name, rules, sentinelRules }) => [
    `user ${name} ${rules.join(" ")}`,
    ...(sentinelRules === null ? [] : [`  at Sentinels: ${sentinelRules.join(" ")}`]),
  ]);
  return [
    ...who,
    "Nobody comes in without a name: the user default is off.",
    "",
    ...matrix(users),
    "",
    ...rules.flatMap(wrapped).map((line) => colours.dim(line)),
    "",
  ].join("\n");
}

/** As a list: what does not fit goes on below, further in. */
function wrapped(line: string): string[] {
  const inset = /^ */.exec(line)?.[0] ?? "";
  const [first = "", ...others] = wrap(line.trim(), WIDTH - inset.length - 4);
  return [`${inset}${first}`, ...others.map((each) => `${inset}    ${each}`)];
}

function matrix(users: readonly UserReport[]): string[] {
  const [first] = users;
  if (first?.permissions == null) return ["Permissions are shown only when a node of Redis 7 is up."];
  const columns = ["MAY", ...users.map(({ name }) => name)];
  const rows = first.permissions.map(({ command }, at) => [
    command,
    ...users.map(({ permissions }) => (permissions?.[at]?.allowed === true ? "yes" : "-")),
  ]);
  return table(columns, rows);
}
