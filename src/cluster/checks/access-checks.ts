import { advise, CONFIG_FILE, vedette, type Advice } from "../../base/remedy.ts";
import { createFinding, type Finding } from "../finding.ts";
import { getAclUserName } from "../../config/acl-users.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";

/** Reports nodes and Sentinels that accept clients without a password although authentication is enabled. */
export function checkAnonymousAccess(view: SnapshotWithTopology): Finding[] {
  const { nodes, sentinels } = view.snapshot;
  return [...nodes, ...sentinels]
    .filter(({ allowsAnonymous }) => allowsAnonymous)
    .map(({ node }) =>
      createFinding("ANONYMOUS_ACCESS", "error", node, {
        message: `${node} accepts unauthenticated clients, although security.auth requires a password`,
        action: getPasswordMismatchHint(view, node),
      }),
    );
}

/** Reports that another tool has changed the Kubernetes password Secret. The nodes still use the old passwords. */
export function checkPasswordSecret({
  topology: { name, security },
  snapshot: { passwordSecret, rotation },
}: SnapshotWithTopology): Finding | null {
  if (!passwordSecret) return null;
  const { secret, users, problems } = passwordSecret;
  if (problems.length > 0)
    return createFinding("PASSWORD_SECRET_CHANGED", "warning", null, {
      message: `the Secret ${secret} is unusable: ${problems.join("; ")}`,
      action: `correct the Secret ${secret}; the Secret ${name}-active-passwords has the passwords that the nodes accept`,
    });
  const names = users.map((user) => getAclUserName(user, security.application));
  const owners = security.auth === "acl" ? ` for ${formatList(names)}` : "";
  return createFinding("PASSWORD_SECRET_CHANGED", "warning", null, {
    message: `the Secret ${secret} has ${users.length === 1 ? "a new password" : "new passwords"}${owners}, which the nodes do not accept yet`,
    action: advise`${rotation ? advise`complete the current rotation with ${vedette`rotate --commit`}, then run ` : ""}${vedette`rotate password --from-secret`}`,
  });
}

/** Reports each Kubernetes Secret of an additional user that was changed in place. A pod reads it only when it starts. */
export function checkUserSecrets({ snapshot: { changedUserSecrets } }: SnapshotWithTopology): Finding[] {
  return (changedUserSecrets ?? []).map(({ user, secret, isUsable, nodes }) =>
    createFinding(
      "PASSWORD_SECRET_CHANGED",
      "warning",
      null,
      isUsable
        ? {
            message: `the Secret ${secret} was changed, and user ${user} has another password on ${formatList(nodes)}`,
            action: advise`run ${vedette`restart`}, after which only the Secret's password works; or restore the Secret`,
          }
        : {
            message: `the Secret ${secret} has no usable password for user ${user}, so no new pod can start`,
            action: `restore the key password of the Secret ${secret}`,
          },
    ),
  );
}

/**
 * Returns one finding if all running nodes and Sentinels reject the password. It replaces all other checks,
 * because nothing else can be observed.
 */
export function checkClusterWideAuthFailure(view: SnapshotWithTopology): Finding | null {
  const running = listRunningServers(view);
  if (running.length < 2 || !running.every(({ authError }) => authError)) return null;
  return createFinding("NODE_AUTH", "error", null, {
    message: `all ${running.length} running nodes and Sentinels reject the configured password`,
    action: RESTART_ALL_HINT,
  });
}

/**
 * Returns one finding if no running server answers, which points to the observer's side. It replaces the other checks,
 * which would advise restarting each server. A refused connection does not count, because servers that start together
 * all refuse at first.
 */
export function checkAllUnreachable(view: SnapshotWithTopology): Finding | null {
  const running = listRunningServers(view);
  const [first] = running;
  const isSilent = running.every(
    ({ queryFailure }) => queryFailure !== undefined && queryFailure !== "rejected",
  );
  const { nodes, sentinels } = view.snapshot;
  // If half of the servers are down, that is the larger problem.
  if (first === undefined || running.length * 2 <= nodes.length + sentinels.length || !isSilent) return null;
  return createFinding("ALL_UNREACHABLE", "error", null, {
    message: `none of the ${running.length} running nodes and Sentinels answers Vedette, so the cause is probably not in them; ${first.node}: ${first.reason ?? "no reply"}`,
    action:
      "check whether applications still work, and then the host's load, the network and the certificates",
  });
}

/**
 * Returns the advice for a node that runs with a different password than the configured one.
 *
 * If all nodes do, they must restart together: a single node with the new password could not replicate with
 * the others.
 */
export function getPasswordMismatchHint(view: SnapshotWithTopology, node: string): Advice {
  const running = listRunningServers(view);
  const isClusterWide =
    running.length > 1 && running.every(({ authError, allowsAnonymous }) => authError || allowsAnonymous);
  return isClusterWide
    ? RESTART_ALL_HINT
    : advise`${vedette`restart ${node}`}, to apply the password configured in ${CONFIG_FILE}`;
}

const RESTART_ALL_HINT = advise`restore the password that the cluster was started with, or run ${vedette`restart --all-at-once`} to apply the configured password to all nodes`;

function listRunningServers({ snapshot: { nodes, sentinels } }: SnapshotWithTopology) {
  return [...nodes, ...sentinels].filter(({ pid, authError }) => pid !== null || authError);
}
