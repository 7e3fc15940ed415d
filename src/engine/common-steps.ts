import { isProxyServiceId, PROXY_ID } from "../config/settings/proxy-settings.ts";
import type { NodeId } from "../config/topology.ts";
import type { PendingAuxServiceChange } from "../runtimes/interface/aux-service-host.ts";
import type { StopMode } from "../runtimes/interface/node-host.ts";
import type { Step } from "./steps.ts";

/** How long an operation waits for the cluster to settle before it reports what is missing. */
export const SETTLE_TIMEOUT_MS = 60_000;

/** How long a node may take to save and exit before it is killed. */
export const NODE_STOP_TIMEOUT_MS = 60_000;

/** Creates the step that stops a process, with the default timeout. */
export function createStopStep(node: NodeId, mode: StopMode = "graceful"): Step {
  return { do: "stop", node, mode, timeoutMs: NODE_STOP_TIMEOUT_MS };
}

/** Plans the reload or restart that applies a configuration change to a running auxiliary service. */
export function planAuxServiceUpdate({ id, action }: PendingAuxServiceChange): Step[] {
  return action === "reload" ? [{ do: "reload-aux-service", node: id }] : planAuxServiceRestart(id);
}

/**
 * Plans the restart of an auxiliary service. The proxy is drained first, so that its clients stay connected
 * until the new proxy is ready. On plain hosts, a proxy must work again before the next one stops.
 */
export function planAuxServiceRestart(node: NodeId): Step[] {
  return [
    ...(node === PROXY_ID ? [{ do: "drain-proxy" } as const] : []),
    createStopStep(node),
    { do: "start-aux-service", node },
    ...(node !== PROXY_ID && isProxyServiceId(node) ? [{ do: "await-proxy", node } as const] : []),
  ];
}
