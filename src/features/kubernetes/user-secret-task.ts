import { isDeepStrictEqual } from "node:util";
import type { ChangedUserSecret } from "../../cluster/status/maintenance-status.ts";
import { listAllNodes, type NodeId } from "../../config/topology.ts";
import { listUserLogins } from "../../engine/actions/user-connections.ts";
import { queryNode, type ObservingContext } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { POD_SECRETS_DIR } from "../../render/kubernetes/pod-paths.ts";
import { refreshAdditionalPasswords } from "../../runtimes/kubernetes/additional-user-secrets.ts";
import { formatPasswordHashRule } from "../../runtimes/shared/node-config/auth-config.ts";
import { CHANGED_USER_SECRETS_RECORD } from "../../state/state-records.ts";

/** The interval between checks, in ms. Each check sends one query for each user to each node and Sentinel. */
const CHECK_INTERVAL_MS = 10_000;

/**
 * Creates the task that detects a changed Secret of an additional user. A pod reads that Secret only when it starts, so the task
 * compares it with each server, and not with an earlier value.
 */
export function createUserSecretTask(ctx: ObservingContext, mountDir = POD_SECRETS_DIR): SupervisorTask {
  const { topology, runtime, clock } = ctx;
  let checkedAt = -Infinity;

  /** A server that does not reply keeps its last result. One that lacks the user is waiting for a rollout. */
  async function listDifferingNodes(user: string, password: string, last: NodeId[]): Promise<NodeId[]> {
    const results = listAllNodes(topology).map(async ({ id }) => {
      const isDifferent = await queryNode(ctx, id, "ACL", "GETUSER", user).then(
        (reply) => {
          const logins = listUserLogins(reply);
          return logins.length > 0 && !logins.some((each) => `#${each}` === formatPasswordHashRule(password));
        },
        () => last.includes(id),
      );
      return isDifferent ? [id] : [];
    });
    return (await Promise.all(results)).flat();
  }

  return {
    name: "user-secrets",
    timeoutMs: 60_000,
    async run() {
      if (clock.monotonic() - checkedAt < CHECK_INTERVAL_MS) return;
      checkedAt = clock.monotonic();
      const recorded = (await runtime.store.read(CHANGED_USER_SECRETS_RECORD)) ?? [];
      const changed: ChangedUserSecret[] = [];
      for (const { user, secret, password } of refreshAdditionalPasswords(topology, mountDir)) {
        const last = recorded.find((each) => each.user === user)?.nodes ?? [];
        const nodes = password === null ? [] : await listDifferingNodes(user, password, last);
        if (password === null || nodes.length > 0)
          changed.push({ user, secret, isUsable: password !== null, nodes });
      }
      if (!isDeepStrictEqual(changed, recorded))
        await runtime.store.write(CHANGED_USER_SECRETS_RECORD, changed.length === 0 ? null : changed);
    },
  };
}
