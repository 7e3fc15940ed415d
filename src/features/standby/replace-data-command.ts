import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { isKubernetesRuntime } from "../../runtimes/kubernetes/kubernetes-runtime.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { followInPodOperation } from "./pod-standby.ts";

/** Implements `vedette up --replace-data`, which runs in the supervisor's pod. */
export function runReplaceDataCommand(invocation: Invocation): Promise<number> {
  const ctx = openContext(invocation.io, invocation.options);
  if (!isKubernetesRuntime(ctx.runtime))
    throw new UsageError(`starting cluster ${ctx.topology.name}: --replace-data applies only to Kubernetes`, {
      next: advise`run ${vedette`up`}`,
    });
  return runOperationInCli(invocation, ctx, followInPodOperation, null, {
    plan: ({ record }) => (record === null ? "" : `follow ${record.source}`),
    result: ({ standby }) =>
      standby === null
        ? `${ctx.topology.name} was promoted, and keeps its data`
        : `${ctx.topology.name} is a standby of ${standby}`,
  });
}
