import { isDeepStrictEqual } from "node:util";
import type { Lease } from "../../state/cluster-store.ts";
import { pollUntil } from "../../base/clock.ts";
import { formatList, listUnavailableNodes } from "../../cluster/cluster-view.ts";
import { createRefusalError, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { listAllNodes, type ClusterNode } from "../../config/topology.ts";
import type { AclUser } from "../../config/acl-users.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import {
  listSecretConsumers,
  planAcceptNewPasswords,
  planEndApplicationSessions,
  planEndInternalSessions,
  planRetireOldPasswords,
  planPasswordRotationCleanup,
  planUseNewPasswords,
  type SecretConsumers,
} from "./plan-secret-rotation.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import type { Operation } from "../../engine/operation.ts";
import { PASSWORD_ROTATION_RECORD, type PasswordRotationRecord } from "../../state/rotation-record.ts";
import { EXTERNAL_MASTER_RECORD } from "../../state/adoption-records.ts";
import {
  findClientsWithAuthFailures,
  findPreRotationConnections,
  type PreRotationConnection,
} from "./old-password-clients.ts";
import { securityExecutors } from "./security-executors.ts";
import { inspectAuxServices } from "../../runtimes/interface/aux-service-host.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";
import { listAdditionalUsers } from "../../config/additional-users.ts";

/** How long to watch for failed authentications after the old password is removed, in ms. */
const AUTH_FAILURE_WATCH_MS = 3_000;

/** Options for running or resuming a password rotation. */
export interface PasswordRotationOptions {
  /** Creates a context with freshly read secrets. Needed after the current and next passwords are swapped. */
  reloadContext: () => Context;
  /** Removes the old password even if clients may still use it. */
  force: boolean;
  /** Runs after the old passwords are removed. If it fails, the rotation stays unfinished. */
  afterRetire?: (lease: Lease) => Promise<void>;
}

export type PasswordRotationOutcome = "finished" | "waiting-for-clients";

/**
 * The internal users. Only Vedette uses their passwords, so they can be rotated without involving the
 * application.
 */
const INTERNAL_USERS: readonly AclUser[] = ["operator", "replication", "sentinel", "exporter", "backup"];

export interface PasswordRotationRequest {
  /** The names of the users whose passwords are rotated. Empty selects the internal users. */
  users: readonly string[];
  /** The path of a file with the application's new password, or null to generate one. */
  passwordFile: string | null;
  /** Takes the users and their new passwords from the Kubernetes password Secret, which another tool has changed. */
  fromSecret?: boolean;
  reloadContext: PasswordRotationOptions["reloadContext"];
}

export interface PasswordRotationResult {
  /** It is `waiting-for-clients` while both passwords are valid. */
  state: PasswordRotationOutcome;
}

export const rotatePasswordOperation: Operation<
  PasswordRotationRequest,
  { users: AclUser[]; steps: Step[] },
  PasswordRotationResult
> = {
  propose: async (ctx, { users: userNames, fromSecret = false }, isShown) => {
    const users = fromSecret ? await listUsersChangedInSecret(ctx) : resolveUsersToRotate(ctx, userNames);
    if (!fromSecret) await assertUnchangedInSecret(ctx, users);
    await assertNoAdoption(ctx);
    return { plan: { users, steps: isShown ? await planRotationStart(ctx, users) : [] }, question: null };
  },
  run: async (ctx, request, { users }) => ({ state: await rotatePasswords(ctx, users, request) }),
};

/**
 * Resumes a password rotation from its recorded phase, after it was interrupted or paused to wait for
 * clients.
 */
export const commitPasswordRotationOperation: Operation<
  PasswordRotationOptions,
  PasswordRotationRecord,
  { state: PasswordRotationOutcome }
> = {
  propose: async ({ runtime, topology }) => {
    const record = await runtime.store.read(PASSWORD_ROTATION_RECORD);
    if (record !== null) return { plan: record, question: null };
    throw new VedetteError(
      `completing the password rotation of ${topology.name}: no rotation is in progress`,
      {
        next: advise`run ${vedette`rotate password`} to start one`,
      },
    );
  },
  run: async (_, options, record) => {
    // Clients can only have received the new application password once it is in use. If the rotation has not
    // reached that point, keep both passwords valid; the operator must run the command again.
    const waitForClients = record.phase !== "retire" && record.users.includes("application");
    return { state: await continueRotation(record, options, waitForClients) };
  },
};

/**
 * Returns the users whose passwords are to be rotated. With `security.auth: password`, there is only the
 * shared password.
 */
function resolveUsersToRotate({ topology }: Context, userNames: readonly string[]): AclUser[] {
  const { auth, application } = topology.security;
  const action = `rotating the passwords of ${topology.name}`;
  if (auth === "off")
    throw new UsageError(`${action}: authentication is disabled`, {
      next: advise`set ${setting("security", "on")} in ${CONFIG_FILE}`,
    });
  if (auth === "password") {
    if (userNames.length === 0) return ["application"];
    throw new UsageError(
      `${action}: with \`security.auth: password\`, all clients share one password; omit --user`,
    );
  }
  if (userNames.length === 0) return [...INTERNAL_USERS];
  return userNames.map((name) => {
    if (name === application.name) return "application";
    const user = INTERNAL_USERS.find((each) => each === name);
    if (user !== undefined) return user;
    if (listAdditionalUsers(topology.redis.nodes).some(({ args }) => args[0] === name))
      throw new UsageError(
        `${action}: ${name} is an additional user, whose password Vedette does not manage`,
        {
          next: advise`to change it without downtime, add a user with another name, the same rules and the new password to ${setting("security.users")}, and run ${APPLY_CONFIG}. Move the clients to that user. Then remove ${name} and run ${APPLY_CONFIG}, which closes its connections`,
        },
      );
    throw new UsageError(`${action}: unknown user ${name}`, {
      next: `specify one of these users: ${[application.name, ...INTERNAL_USERS].join(", ")}`,
    });
  });
}

/**
 * Returns the users for which another tool has put a new password into the Kubernetes password Secret.
 * @throws if there are none, or a key of the Secret is unusable
 */
async function listUsersChangedInSecret({ topology, runtime }: Context): Promise<AclUser[]> {
  const action = `rotating the passwords of ${topology.name}`;
  const { secret } = runtime.passwords;
  if (secret === undefined)
    throw new UsageError(`${action}: --from-secret works only on Kubernetes`, {
      next: "use --from-file FILE to set the application's password",
    });
  const changes = await secret.findChanges();
  if (changes === null)
    throw new VedetteError(`${action}: the nodes already accept the passwords in the Secret`);
  if (changes.problems.length === 0) return changes.users;
  throw new VedetteError(
    `${action}: the Secret ${changes.secret} is unusable: ${changes.problems.join("; ")}`,
    {
      next: "correct the Secret, then run this command again",
    },
  );
}

/** Throws if a rotation would replace a password that another tool has put into the Kubernetes password Secret. */
async function assertUnchangedInSecret(
  { topology, runtime }: Context,
  users: readonly AclUser[],
): Promise<void> {
  const changes = await runtime.passwords.secret?.findChanges();
  if (changes?.users.some((user) => users.includes(user)) !== true) return;
  throw new VedetteError(
    `rotating the passwords of ${topology.name}: the Secret ${changes.secret} already has new passwords`,
    { next: advise`run ${vedette`rotate password --from-secret`} to switch to them` },
  );
}

/** Throws during an adoption. The adopted server has the cluster's users too, and would reject the new passwords. */
async function assertNoAdoption({ topology, runtime }: Context): Promise<void> {
  if ((await runtime.store.read(EXTERNAL_MASTER_RECORD)) === null) return;
  throw createRefusalError(
    `rotating the passwords of ${topology.name}: an adoption is in progress`,
    advise`end it first, with ${vedette`adopt --commit`} or ${vedette`adopt --rollback`}`,
  );
}

/**
 * Returns the steps that start a password rotation, without changing anything.
 * @throws if a rotation is already in progress, or a node is unreachable or rejects Vedette's password
 */
async function planRotationStart(ctx: Context, users: readonly AclUser[]): Promise<Step[]> {
  const { topology, runtime } = ctx;
  const action = `rotating the passwords of ${topology.name}`;
  const record = await runtime.store.read(PASSWORD_ROTATION_RECORD);
  // During an unfinished rotation, some nodes may accept only the new passwords.
  if (record !== null)
    throw new VedetteError(
      `${action}: a password rotation (${record.users.join(", ")}) is already in progress`,
      {
        next: advise`run ${vedette`rotate --commit`} to complete it`,
      },
    );
  await assertHostsAvailable(ctx, action, "all"); // a host that missed the rotation could not rejoin
  await requireAllNodesReachable(ctx, action);
  return [
    ...planAcceptNewPasswords(topology, users),
    ...planUseNewPasswords(topology, users, await listPasswordConsumers(ctx, users)),
  ];
}

/** Starts a password rotation and runs it until it finishes or has to wait for the application's clients. */
async function rotatePasswords(
  ctx: Context,
  users: AclUser[],
  { passwordFile, fromSecret = false, reloadContext }: PasswordRotationRequest,
): Promise<PasswordRotationOutcome> {
  if (passwordFile !== null && (users.length > 1 || users[0] !== "application"))
    throw new UsageError(
      `rotating the passwords of ${ctx.topology.name}: --from-file can set only the application user's password`,
      {
        next: `add --user ${ctx.topology.security.application.name}, or omit --from-file`,
      },
    );
  await planRotationStart(ctx, users);
  // Without the lease, a rotation on another host could replace the new passwords.
  const record = await withLease(ctx, OPERATION_NAME, "rotate", () =>
    recordRotationStart(ctx, { users }, { passwordFile, fromSecret }),
  );
  return continueRotation(record, { reloadContext, force: false }, users.includes("application"));
}

async function recordRotationStart(
  ctx: Context,
  scope: Pick<PasswordRotationRecord, "users" | "endsAdoption">,
  { passwordFile, fromSecret }: Pick<PasswordRotationRequest, "passwordFile" | "fromSecret">,
): Promise<PasswordRotationRecord> {
  await planRotationStart(ctx, scope.users);
  if (fromSecret === true) await ctx.runtime.passwords.secret?.copyToNext(scope.users);
  else await ctx.runtime.passwords.generateNext(scope.users, passwordFile);
  const record: PasswordRotationRecord = { schema: 1, ...scope, phase: "accept", since: null };
  await ctx.runtime.store.write(PASSWORD_ROTATION_RECORD, record);
  return record;
}

/** Records the rotation of the internal passwords that ends an adoption, without changing any node. */
export async function beginInternalPasswordRotation(ctx: Context): Promise<void> {
  await recordRotationStart(ctx, { users: [...INTERNAL_USERS], endsAdoption: true }, { passwordFile: null });
}

/** Runs or resumes the rotation that `beginInternalPasswordRotation` has recorded. Acquires the operation lease. */
export async function completeInternalPasswordRotation(
  record: PasswordRotationRecord,
  options: Omit<PasswordRotationOptions, "force">,
): Promise<void> {
  await continueRotation(record, { ...options, force: false }, false);
}

/**
 * Runs the remaining phases of a password rotation under a single lease. Otherwise, the supervisor could
 * restart a node between two phases with the old secrets.
 */
async function continueRotation(
  initialRecord: PasswordRotationRecord,
  options: PasswordRotationOptions,
  waitForClients: boolean,
): Promise<PasswordRotationOutcome> {
  const ctx = options.reloadContext();
  const action = `rotating the passwords of ${ctx.topology.name}`;
  await assertHostsAvailable(ctx, action, "all");
  return withLease(ctx, OPERATION_NAME, "rotate", async (lease) => {
    if (!isDeepStrictEqual(await ctx.runtime.store.read(PASSWORD_ROTATION_RECORD), initialRecord))
      throw new VedetteError(`${action}: another command has continued this rotation in the meantime`, {
        next: advise`run ${vedette`status`} to see the current state`,
      });
    await requireAllNodesReachable(ctx, action);
    const record = await activateNewPasswords(initialRecord, options.reloadContext, lease).catch(
      (cause: unknown) => {
        throw new VedetteError(
          `${action}: the rotation was interrupted, and the old passwords are still valid`,
          {
            cause,
            next: advise`wait until ${vedette`status`} shows all nodes up, then run ${vedette`rotate --commit`} to resume`,
          },
        );
      },
    );
    if (waitForClients) return "waiting-for-clients";
    await retireOldPasswords(record, options, lease);
    return "finished";
  });
}

const OPERATION_NAME = "rotate password";

/** Runs the `accept` and `use` phases of a rotation, skipping those that are already complete. */
async function activateNewPasswords(
  initialRecord: PasswordRotationRecord,
  reloadContext: PasswordRotationOptions["reloadContext"],
  lease: Lease,
): Promise<PasswordRotationRecord> {
  let record = initialRecord;
  const updateRecord = async (ctx: Context, change: Partial<PasswordRotationRecord>) => {
    record = { ...record, ...change };
    await ctx.runtime.store.write(PASSWORD_ROTATION_RECORD, record);
  };
  if (record.phase === "accept") {
    await reloadContext().runtime.passwords.generateNext(record.users, null);
    const ctx = reloadContext();
    await runRotationSteps(ctx, lease, planAcceptNewPasswords(ctx.topology, record.users));
    ctx.report("all nodes and Sentinels accept both the old and the new passwords");
    await updateRecord(ctx, { phase: "use", since: ctx.clock.now() });
  }
  if (record.phase === "use") {
    await reloadContext().runtime.passwords.activateNext(record.users);
    const ctx = reloadContext();
    await runRotationSteps(
      ctx,
      lease,
      planUseNewPasswords(ctx.topology, record.users, await listPasswordConsumers(ctx, record.users)),
    );
    ctx.report("the nodes and Sentinels authenticate to each other with the current passwords");
    await updateRecord(ctx, { phase: "retire" });
  }
  return record;
}

async function retireOldPasswords(
  record: PasswordRotationRecord,
  { reloadContext, force, afterRetire }: PasswordRotationOptions,
  lease: Lease,
): Promise<void> {
  const ctx = reloadContext();
  if (!force) await requireNoOldConnections(ctx, record);
  const startedAt = ctx.clock.monotonic();
  await runRotationSteps(ctx, lease, planRetireOldPasswords(ctx.topology, record.users));
  ctx.report("removed the old passwords from all nodes and Sentinels");
  // With `auth: password`, Vedette's components share the application's user.
  const hasOwnUser = (user: AclUser) => user === "application" && ctx.topology.security.auth === "acl";
  // Close them before the watch, which then also notices a client that has reconnected with the old password.
  if (record.users.some(hasOwnUser))
    await runRotationSteps(ctx, lease, planEndApplicationSessions(ctx.topology));
  if (!force) await restoreOldPasswordIfUsed(ctx, record, startedAt, lease);
  await ctx.runtime.passwords.deletePrevious(record.users);
  // Restart a hung supervisor too, because it could resume with the old passwords.
  const { pid } = await ctx.runtime.supervisor.getStatus();
  await runRotationSteps(reloadContext(), lease, planPasswordRotationCleanup(ctx.topology, pid !== null));
  // Close these last. With ACL users, the cleanup has also removed any password that such a session has added.
  const internalUsers = record.users.filter((user) => !hasOwnUser(user));
  await runRotationSteps(reloadContext(), lease, planEndInternalSessions(ctx.topology, internalUsers));
  ctx.report("closed all connections that could have used an old password");
  await afterRetire?.(lease);
  await ctx.runtime.store.write(PASSWORD_ROTATION_RECORD, null);
}

/**
 * Throws unless every node and Sentinel is reachable and accepts Vedette's password. A node that is down
 * would restart with only the old passwords.
 */
async function requireAllNodesReachable(ctx: Context, action: string): Promise<void> {
  const snapshot = await observeCluster(ctx);
  const { nodes, sentinels } = snapshot;
  const rejectingNodes = [...nodes, ...sentinels]
    .filter(({ authError }) => authError)
    .map(({ node }) => node);
  if (rejectingNodes.length > 0)
    throw new VedetteError(
      `${action}: ${formatList(rejectingNodes)} reject${rejectingNodes.length === 1 ? "s" : ""} Vedette's password`,
      {
        next:
          rejectingNodes.length === 1
            ? advise`run ${vedette`restart ${rejectingNodes.slice(0, 1)}`}`
            : advise`run ${vedette`restart --all-at-once`} so that all nodes load the current password`,
      },
    );
  const unreachable = listUnavailableNodes(snapshot);
  if (unreachable.length === 0) return;
  throw new VedetteError(
    `${action}: ${formatList(unreachable)} ${unreachable.length === 1 ? "is" : "are"} not responding`,
    {
      next: advise`run ${vedette`up`} first; all data nodes and Sentinels must accept the new passwords before any node uses them`,
    },
  );
}

/**
 * Returns the running processes that must reload their secrets after a rotation. All auxiliary services,
 * including the proxy, authenticate as `exporter`.
 */
async function listPasswordConsumers(ctx: Context, users: readonly AclUser[]): Promise<SecretConsumers> {
  const { auxServices } = ctx.runtime;
  const [services, supervisor] = await Promise.all([
    inspectAuxServices(auxServices),
    ctx.runtime.supervisor.getStatus(),
  ]);
  const isAffected = ctx.topology.security.auth !== "acl" || users.includes("exporter");
  const readers =
    isAffected && auxServices !== null
      ? listSecretConsumers(services, (kind) => auxServices.getRenewalAction(kind))
      : [];
  return { auxServices: readers, supervisor: supervisor.pid !== null };
}

async function requireNoOldConnections(
  ctx: Context,
  { users, since }: PasswordRotationRecord,
): Promise<void> {
  if (!users.includes("application")) return;
  const oldConnections = await findPreRotationConnections(ctx, "application", since ?? 0);
  if (oldConnections.length === 0) return;
  throw new VedetteError(
    `removing the old password: ${oldConnections.length} ${oldConnections.length === 1 ? "connection was" : "connections were"} opened before the password changed\n${oldConnections.map(formatConnection).join("\n")}`,
    {
      next: advise`reconnect these clients with the new password, then run ${vedette`rotate --commit`}; or add --force to remove the old password now, which disconnects them`,
    },
  );
}

function formatConnection({ node, address, name, ageSeconds }: PreRotationConnection): string {
  return `  ${address}${name === "" ? "" : ` (${name})`} connected to ${node} for ${ageSeconds} s`;
}

/**
 * Watches for failed authentications of the application user. If there are any, restores the old password and
 * throws. This catches clients that had no open connection during the earlier check.
 */
async function restoreOldPasswordIfUsed(
  ctx: Context,
  { users }: PasswordRotationRecord,
  startedAt: number,
  lease: Lease,
): Promise<void> {
  if (!users.includes("application")) return;
  ctx.report(`watching ${AUTH_FAILURE_WATCH_MS / 1000} s for clients that still use the old password`);
  const pollRejectedClients = async () => {
    const rejected = await findClientsWithAuthFailures(
      ctx,
      "application",
      () => (ctx.clock.monotonic() - startedAt) / 1000,
    );
    return rejected.length > 0 ? rejected : null;
  };
  const rejected = await pollUntil(pollRejectedClients, {
    timeoutMs: AUTH_FAILURE_WATCH_MS,
    intervalMs: 250,
    clock: ctx.clock,
  });
  if (rejected === null) return;
  const createAcceptStep = ({ id }: ClusterNode): Step => ({ do: "accept-passwords", node: id, users });
  await runRotationSteps(ctx, lease, listAllNodes(ctx.topology).map(createAcceptStep));
  throw new VedetteError(
    `removing the old password: ${rejected.join(", ")} failed to authenticate, so the old password was restored`,
    { next: advise`configure these clients with the new password, then run ${vedette`rotate --commit`}` },
  );
}

function runRotationSteps(ctx: Context, lease: Lease, steps: Step[]): Promise<void> {
  return runSteps(ctx, OPERATION_NAME, lease, steps, { executors: securityExecutors });
}
