import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { followInPodOperation } from "./pod-standby.ts";

/** Implements `vedette up --replace-data` in the supervisor's pod, where the standby is already deployed. */
export function runReplaceDataCommand(invocation: Invocation): Promise<number> {
  const ctx = openContext(invocation.io, invocation.options);
  return runOperationInCli(invocation, ctx, followInPodOperation, null, {
    plan: ({ record }) =>
      record === null ? "" : `follow ${record.source}, whose data replaces any data of this cluster`,
    result: ({ standby }) =>
      standby === null
        ? `${ctx.topology.name} was promoted, and keeps its data`
        : `${ctx.topology.name} is a standby of ${standby}`,
  });
}
