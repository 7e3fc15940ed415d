import type { RuntimeKind, Topology } from "../../config/topology.ts";

/**
 * Whether the servers run as the same user as Vedette's commands. On Kubernetes, the commands run in the supervisor's pod,
 * which has the nodes' security context. The other runtimes have a fixed, unprivileged user.
 */
const SHARES_USER_WITH_SERVERS: Record<RuntimeKind, boolean> = {
  local: true,
  kubernetes: true,
  docker: false,
  hosts: false,
};

/** Returns true if the cluster's servers run as root. `uid` is the effective user ID of this command. */
export function areServersRunAsRoot(
  { runtime }: Pick<Topology, "runtime">,
  uid = process.geteuid?.(),
): boolean {
  return SHARES_USER_WITH_SERVERS[runtime] && uid === 0;
}
