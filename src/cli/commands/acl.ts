import { VedetteError } from "../../errors.ts";
import { userReports } from "../../operations/security/acl.ts";
import { allowScriptsVerb } from "../../operations/security/scripts.ts";
import { wayOut } from "../../topology/apply-way.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { open } from "../open.ts";
import { printUsers } from "../print/users.ts";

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
