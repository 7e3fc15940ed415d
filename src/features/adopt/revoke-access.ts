import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { listAllNodes, findNodeByAddress, type ClusterNode } from "../../config/topology.ts";
import { setNodeAclUsers, replaceAclUser } from "../../engine/actions/node-settings.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import { withRecordLease, queryNode, withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { createImpactConfirmationPrompt, type Operation } from "../../engine/operation.ts";
import { runSteps } from "../../engine/step-runner.ts";
import {
  listTopologyAclUsers,
  formatPasswordHashRule,
} from "../../runtimes/shared/node-config/auth-config.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { PASSWORD_ROTATION_RECORD, type PasswordRotationRecord } from "../../state/rotation-record.ts";
import { EXTERNAL_MASTER_RECORD, SAVED_USERS_RECORD } from "../../state/adoption-records.ts";
import {
  beginInternalPasswordRotation,
  completeInternalPasswordRotation,
  commitPasswordRotationOperation,
  type PasswordRotationOptions,
  type PasswordRotationResult,
} from "../security/password-rotation.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import type { AdoptionWarningsAndProblems } from "./adoption-report.ts";

// A replica runs every command in its master's stream without an ACL check, and the external master receives
// the cluster's internal passwords. This module revokes that access when the adoption ends.

/** Throws if a password rotation is in progress, because ending an adoption starts another rotation. */
export async function assertNoPasswordRotation({ runtime }: Context, action: string): Promise<void> {
  if ((await runtime.store.read(PASSWORD_ROTATION_RECORD)) !== null)
    throw createRefusalError(
      `${action}: a password rotation is in progress`,
      advise`run ${vedette`rotate --commit`}, then retry`,
    );
}

/**
 * Records the ACL users that the operator has created manually. Call it before any node replicates from the
 * external master.
 */
export async function saveUnmanagedUsers(ctx: Context): Promise<void> {
  const saved: Record<string, string[][]> = {};
  for (const node of listAllNodes(ctx.topology)) {
    // The topology determines the password of `default`, unless an ACL file defines that user.
    const hasAclFile = node.directives.some(({ name }) => name === "aclfile");
    const managed = [...(hasAclFile ? [] : ["default"]), ...listManagedUsers(ctx, node)];
    const users = parseAclList(await queryNode(ctx, node, "ACL", "LIST"));
    saved[node.id] = users.filter(([name = ""]) => !managed.includes(name));
  }
  await ctx.runtime.store.write(SAVED_USERS_RECORD, saved);
}

/**
 * Resets the ACL users of all nodes and records a rotation of the internal passwords.
 *
 * Call it after the nodes are detached from the external master and before its state record is deleted: after
 * a crash, either the adoption or the rotation is then reported as unfinished.
 * @returns warnings for the operator
 */
export async function beginRevokingExternalAccess(ctx: Context): Promise<string[]> {
  const { auth, application } = ctx.topology.security;
  const warnings = await resetUsers(ctx);
  if (auth === "acl") {
    await beginInternalPasswordRotation(ctx);
    const command = vedette`rotate password --user ${application.name}`;
    return [
      ...warnings,
      `if clients have authenticated to the old server as ${application.name}, run ${formatAdvice(command)}`,
    ];
  }
  if (auth === "off") return warnings;
  return [
    ...warnings,
    `the old server knows the cluster's password: run ${formatAdvice(vedette`rotate password`)}`,
  ];
}

/**
 * Runs the password rotation that `beginRevokingExternalAccess` has recorded, if any.
 *
 * Call it without holding the lease, and after the proxy has stopped health-checking the external master,
 * which would otherwise receive a new password.
 * @param reopen returns a context with the current secrets
 */
export async function finishRevokingExternalAccess(
  reopen: () => Context,
): Promise<AdoptionWarningsAndProblems> {
  const initial = reopen();
  const { store } = initial.runtime;
  const report: AdoptionWarningsAndProblems = { problems: [], warnings: [] };
  if (!(await isRevocationDue(initial))) return report;
  const rotation = await store.read(PASSWORD_ROTATION_RECORD);
  const afterRetire = async (lease: Lease) => {
    const ctx = reopen();
    report.warnings = await resetUsers(ctx);
    await runSteps(ctx, "adopt", lease, [
      { do: "await", condition: "settled", stallTimeoutMs: SETTLE_TIMEOUT_MS },
    ]);
    report.problems = await findForeignAddresses(ctx);
  };
  if (rotation?.endsAdoption === true)
    await completeInternalPasswordRotation(rotation, { reloadContext: reopen, afterRetire });
  await withRecordLease(initial, "adopt", "change", () => store.write(SAVED_USERS_RECORD, null));
  return report;
}

/**
 * Implements `vedette rotate --commit`: resumes a rotation. If the rotation ends an adoption, also revokes the
 * external master's remaining access.
 */
export const commitRotationOrRevocationOperation: Operation<
  PasswordRotationOptions,
  PasswordRotationRecord,
  PasswordRotationResult & AdoptionWarningsAndProblems
> = {
  propose: async (ctx, request, isShown) => {
    const { plan } = await commitPasswordRotationOperation.propose(ctx, request, isShown);
    const isRevocation = plan.endsAdoption === true && (await isRevocationDue(ctx));
    return {
      plan,
      question: createImpactConfirmationPrompt(
        isRevocation ? await previewPostAdoptionAclReset(ctx) : [],
        "Finish the rotation?",
      ),
    };
  },
  run: async (ctx, request, record, signal) => {
    if (record.endsAdoption === true && (await isRevocationDue(ctx)))
      return { state: "finished", ...(await finishRevokingExternalAccess(request.reloadContext)) };
    return {
      ...(await commitPasswordRotationOperation.run(ctx, request, record, signal)),
      problems: [],
      warnings: [],
    };
  },
};

/**
 * Returns true if an adoption has ended and its revocation is unfinished. While the external master is still
 * recorded, the command that ends the adoption starts the revocation.
 */
async function isRevocationDue({ runtime: { store } }: Context): Promise<boolean> {
  return (
    (await store.read(EXTERNAL_MASTER_RECORD)) === null && (await store.read(SAVED_USERS_RECORD)) !== null
  );
}

function listManagedUsers({ topology, secrets }: Context, node: ClusterNode): string[] {
  return listTopologyAclUsers(topology, node, secrets).map(([name = ""]) => name);
}

/**
 * Describes the users that ending the adoption would remove or restore, for the confirmation prompt. Skips
 * unreachable nodes.
 */
export async function previewPostAdoptionAclReset(ctx: Context): Promise<string[]> {
  const resets = await Promise.all(
    listAllNodes(ctx.topology).map((node) => readUserReset(ctx, node).catch(() => null)),
  );
  const names = resets.flatMap((reset) => [
    ...(reset?.remove ?? []),
    ...(reset?.restore ?? []).map(([name]) => name),
  ]);
  if (names.length === 0) return [];
  return [
    `this removes or resets users that were created or changed during the adoption: ${[...new Set(names)].join(", ")} (to keep one, define it in redis.config.user first)`,
  ];
}

async function readUserReset(ctx: Context, node: ClusterNode): Promise<PostAdoptionAclReset> {
  const saved = (await ctx.runtime.store.read(SAVED_USERS_RECORD))?.[node.id] ?? [];
  const password = ctx.secrets.passwords?.application;
  // Without `auth: acl`, Vedette authenticates as `default`, and the topology has no `user` directive for it.
  const defaultUser = [
    "default",
    "on",
    password === undefined ? "nopass" : formatPasswordHashRule(password),
    "~*",
    "&*",
    "+@all",
  ];
  const current = parseAclList(await queryNode(ctx, node, "ACL", "LIST"));
  return planPostAdoptionAclReset(current, listManagedUsers(ctx, node), [...saved, defaultUser]);
}

/**
 * Resets the ACL users of all nodes. Returns one warning for each unmanaged user that was removed or
 * restored.
 */
async function resetUsers(ctx: Context): Promise<string[]> {
  const warnings = new Set<string>();
  for (const node of listAllNodes(ctx.topology)) {
    try {
      const { remove, restore } = await readUserReset(ctx, node);
      if (remove.length > 0) await queryNode(ctx, node, "ACL", "DELUSER", ...remove);
      for (const user of restore)
        await withNodeConnection(ctx, node, (redis) => replaceAclUser(ctx, node, redis, user));
      await setNodeAclUsers(ctx, node.id);
      for (const name of remove)
        warnings.add(`removed the user ${name}, which was created during the adoption`);
      for (const [name] of restore)
        warnings.add(`restored the user ${name}, which was changed during the adoption`);
    } catch (cause) {
      throw new VedetteError(`rewriting the users of ${node.id} after the adoption`, {
        cause,
        next: advise`run ${START_PROCESSES}, then retry; ${vedette`doctor`} lists the users that differ from ${CONFIG_FILE}`,
      });
    }
  }
  return [...warnings];
}

/**
 * Returns a problem message for each peer or replica outside the cluster that the Sentinels know. Sentinels
 * authenticate to all of them, so such an address has received the new `sentinel` password.
 */
async function findForeignAddresses(ctx: Context): Promise<string[]> {
  const { sentinels } = await observeCluster(ctx);
  const foreign = sentinels
    .flatMap(({ peers, replicas }) => [...peers, ...replicas])
    .filter(({ host, port }) => port > 0 && findNodeByAddress(ctx.topology, host, port) === null);
  return [...new Set(foreign.map(formatHostPort))].map((address) =>
    formatAdvice(
      advise`the Sentinels still authenticate to ${address}, which is not part of the cluster: stop it, then run ${vedette`sentinel reset --all`} and ${vedette`rotate password`}`,
    ),
  );
}

/** The changes that return one node's ACL users to their state before an adoption. */
interface PostAdoptionAclReset {
  /** Users that were created during the adoption. */
  remove: string[];
  /** Users that were changed during the adoption: the name, then the rules to restore. */
  restore: string[][];
}

/** Flags that some server versions add to the output of `ACL LIST`. They grant no permissions. */
const NEUTRAL_FLAGS: ReadonlySet<string> = new Set(["sanitize-payload", "alldbs"]);

/** Splits the reply of `ACL LIST` into one array per user: the name, then the rules. */
export function parseAclList(reply: unknown): string[][] {
  if (!Array.isArray(reply)) throw new TypeError("the reply to ACL LIST is not a list");
  return reply.map((line) => String(line).split(" ").slice(1));
}

/**
 * Compares a node's ACL users with the expected ones and returns the users to remove or restore. A user that
 * was deleted during the adoption stays deleted.
 *
 * @param managed names of the topology's users, which are rewritten separately
 * @param expected the other users that may exist, in the format of `parseAclList`
 */
export function planPostAdoptionAclReset(
  current: readonly string[][],
  managed: readonly string[],
  expected: readonly string[][],
): PostAdoptionAclReset {
  const reset: PostAdoptionAclReset = { remove: [], restore: [] };
  const normalize = (user: readonly string[]) => user.filter((rule) => !NEUTRAL_FLAGS.has(rule)).join(" ");
  for (const user of current) {
    const [name = ""] = user;
    if (managed.includes(name)) continue;
    const desired = expected.find(([expectedName]) => expectedName === name);
    if (desired === undefined) reset.remove.push(name);
    else if (normalize(desired) !== normalize(user)) reset.restore.push(desired);
  }
  return reset;
}
