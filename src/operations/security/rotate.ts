import type { Lease } from "../../runtimes/cluster-store.ts";
import { until } from "../../clock.ts";
import { listed, silentNodes } from "../../cluster/view.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import { allNodes, type ClusterNode } from "../../topology/model.ts";
import type { User } from "../../topology/users.ts";
import { underLease, type Context } from "../context.ts";
import { look } from "../look.ts";
import {
  secretReaders,
  planAccept,
  planRetire,
  planSettle,
  planUse,
  type Readers,
} from "../plans/plan-secrets.ts";
import { run } from "../run/runner.ts";
import type { Step } from "../steps.ts";
import type { Verb } from "../verb.ts";
import { ROTATION, type RotationRecord } from "../../runtimes/rotation-record.ts";
import { turnedAway, usersLeft, type UserLeft } from "./users-left.ts";

/** So long after an old password is gone somebody who still comes with it is looked for: ms. */
const WATCH_MS = 3_000;

/** The caller of a rotation: the secrets are read anew when they have changed places. */
export interface Rotation {
  reopen: () => Context;
  /** Take the old password away although somebody may still use it. */
  force: boolean;
  /** Runs after the old passwords are removed. If it fails, the rotation stays unfinished. */
  afterRetire?: (lease: Lease) => Promise<void>;
}

export type RotationState = "finished" | "waits-for-clients";

/** The users whose passwords are Vedette's own affair from beginning to end. */
const OWN_USERS: readonly User[] = ["operator", "replication", "sentinel", "exporter", "backup"];

export interface RotateRequest {
  /** Names of users; none: Vedette's own. */
  users: readonly string[];
  /** A file with the application's next password, or null for one that is made up. */
  given: string | null;
  reopen: Rotation["reopen"];
}

export const rotateVerb: Verb<RotateRequest, { users: User[]; steps: Step[] }, { state: RotationState }> = {
  propose: async (ctx, { users: asked }, isShown) => {
    const users = usersToRotate(ctx, asked);
    return { plan: { users, steps: isShown ? await stepsRotate(ctx, users) : [] }, question: null };
  },
  run: async (ctx, request, { users }) => ({ state: await rotate(ctx, users, request) }),
};

/** Goes on with a rotation that waits for clients, or was cut short, from the phase that was written down. */
export const finishRotationVerb: Verb<Rotation, RotationRecord, { state: RotationState }> = {
  propose: async ({ runtime, topology }) => {
    const record = await runtime.store.read(ROTATION);
    if (record !== null) return { plan: record, question: null };
    throw new VedetteError(`looking for a rotation of passwords of ${topology.name}: none is under way`, {
      next: "vedette rotate password begins one",
    });
  },
  run: async (_, rotation, record) => {
    // Of an application's password nobody has been told before the new one was in force: then both stay valid, and this is typed once more.
    const pause = record.phase !== "retire" && record.users.includes("application");
    return { state: await goOn(record, rotation, pause) };
  },
};

/** Whose passwords change: with one password for all it is the one. */
function usersToRotate({ topology }: Context, asked: readonly string[]): User[] {
  const { auth, application } = topology.security;
  const doing = `rotating passwords of ${topology.name}`;
  if (auth === "off") throw new UsageError(`${doing}: it has none`, { next: "set security: on" });
  if (auth === "password") {
    if (asked.length === 0) return ["application"];
    throw new UsageError(`${doing}: with security.auth: password there is one for all; leave --user out`);
  }
  if (asked.length === 0) return [...OWN_USERS];
  return asked.map((name) => {
    if (name === application.name) return "application";
    const user = OWN_USERS.find((each) => each === name);
    if (user !== undefined) return user;
    throw new UsageError(`${doing}: there is no user ${name}`, {
      next: `the users are ${[application.name, ...OWN_USERS].join(", ")}`,
    });
  });
}

/** The steps that beginning a rotation would take. Throws when something stands in the way; nothing was touched then. */
async function stepsRotate(ctx: Context, users: readonly User[]): Promise<Step[]> {
  const { topology, runtime } = ctx;
  const doing = `rotating passwords of ${topology.name}`;
  const record = await runtime.store.read(ROTATION);
  // Half of the nodes may know the new passwords alone.
  if (record !== null)
    throw new VedetteError(`${doing}: a rotation of passwords (${record.users.join(", ")}) is under way`, {
      next: "vedette rotate finish brings it to its end",
    });
  await requireAll(ctx, doing);
  return [...planAccept(topology, users), ...planUse(topology, users, await readersOf(ctx, users))];
}

/** Begins a rotation and goes as far as it can without the application. */
async function rotate(ctx: Context, users: User[], { given, reopen }: RotateRequest): Promise<RotationState> {
  if (given !== null && (users.length > 1 || users[0] !== "application"))
    throw new UsageError(`rotating passwords of ${ctx.topology.name}: only the application's can be given`, {
      next: `add --user ${ctx.topology.security.application.name}, or leave --from out`,
    });
  const record = await beginRotation(ctx, { users }, given);
  return goOn(record, { reopen, force: false }, users.includes("application"));
}

async function beginRotation(
  ctx: Context,
  scope: Pick<RotationRecord, "users" | "endsAdoption">,
  given: string | null,
): Promise<RotationRecord> {
  await stepsRotate(ctx, scope.users);
  await ctx.runtime.makeNextPasswords(scope.users, given);
  const record: RotationRecord = { schema: 1, ...scope, phase: "accept", since: null };
  await ctx.runtime.store.write(ROTATION, record);
  return record;
}

/** Records the rotation of the internal passwords that ends an adoption, without changing any node. */
export async function beginInternalRotation(ctx: Context): Promise<void> {
  await beginRotation(ctx, { users: [...OWN_USERS], endsAdoption: true }, null);
}

/** Runs or resumes the rotation that `beginInternalRotation` has recorded. Takes the lease. */
export async function completeInternalRotation(
  record: RotationRecord,
  rotation: Omit<Rotation, "force">,
): Promise<void> {
  await goOn(record, { ...rotation, force: false }, false);
}

/** Under one lease from beginning to end: a steward that restarted a node in between would have it start with old secrets. */
async function goOn(from: RotationRecord, rotation: Rotation, pause: boolean): Promise<RotationState> {
  const ctx = rotation.reopen();
  const doing = `rotating passwords of ${ctx.topology.name}`;
  return underLease(ctx, OPERATION, "rotate", async (lease) => {
    await requireAll(ctx, doing);
    const record = await bringIntoUse(from, rotation.reopen, lease).catch((cause: unknown) => {
      throw new VedetteError(`${doing}: it was cut short, and both are valid`, {
        cause,
        next: "vedette rotate finish goes on with it, once vedette status shows every node up",
      });
    });
    if (pause) return "waits-for-clients";
    await takeOldAway(record, rotation, lease);
    return "finished";
  });
}

const OPERATION = "rotate password";

/** Through the phases `accept` and `use`, as far as they are not over. */
async function bringIntoUse(
  from: RotationRecord,
  reopen: Rotation["reopen"],
  lease: Lease,
): Promise<RotationRecord> {
  let record = from;
  const enter = async (ctx: Context, change: Partial<RotationRecord>) => {
    record = { ...record, ...change };
    await ctx.runtime.store.write(ROTATION, record);
  };
  if (record.phase === "accept") {
    await reopen().runtime.makeNextPasswords(record.users, null);
    const ctx = reopen();
    await run(ctx, OPERATION, lease, planAccept(ctx.topology, record.users));
    await enter(ctx, { phase: "use", since: ctx.clock.now() });
  }
  if (record.phase === "use") {
    await reopen().runtime.adoptNextPasswords(record.users);
    const ctx = reopen();
    await run(ctx, OPERATION, lease, planUse(ctx.topology, record.users, await readersOf(ctx, record.users)));
    await enter(ctx, { phase: "retire" });
  }
  return record;
}

async function takeOldAway(
  record: RotationRecord,
  { reopen, force, afterRetire }: Rotation,
  lease: Lease,
): Promise<void> {
  const ctx = reopen();
  if (!force) await refuseUsersLeft(ctx, record);
  const begun = ctx.clock.monotonic();
  await run(ctx, OPERATION, lease, planRetire(ctx.topology, record.users));
  if (!force) await bringBackIfMissed(ctx, record, begun, lease);
  await ctx.runtime.forgetPreviousPasswords(record.users);
  const { running } = await ctx.runtime.steward();
  await run(reopen(), OPERATION, lease, planSettle(ctx.topology, running));
  await afterRetire?.(lease);
  await ctx.runtime.store.write(ROTATION, null);
}

/** A node that is down would come back with the old passwords alone. */
async function requireAll(ctx: Context, doing: string): Promise<void> {
  const snapshot = await look(ctx);
  const { nodes, sentinels } = snapshot;
  const shut = [...nodes, ...sentinels].filter(({ authError }) => authError).map(({ node }) => node);
  if (shut.length > 0)
    throw new VedetteError(`${doing}: ${listed(shut)} reject${shut.length === 1 ? "s" : ""} our password`, {
      next:
        shut.length === 1
          ? `vedette restart ${shut[0]}`
          : "vedette restart --all-at-once has all nodes take the one there is",
    });
  const silent = silentNodes(snapshot);
  if (silent.length === 0) return;
  throw new VedetteError(`${doing}: ${listed(silent)} ${silent.length === 1 ? "does" : "do"} not answer`, {
    next: "vedette up; every node and Sentinel must learn the new passwords before any of them uses them",
  });
}

/** Every companion that asks nodes does so as `exporter`, the proxy too. */
async function readersOf(ctx: Context, users: readonly User[]): Promise<Readers> {
  const { companions } = ctx.runtime;
  const [seen, steward] = await Promise.all([companions.inspect(), ctx.runtime.steward()]);
  const concerned = ctx.topology.security.auth !== "acl" || users.includes("exporter");
  const readers = concerned ? secretReaders(seen, (kind) => companions.renewal(kind)) : [];
  return { companions: readers, steward: steward.running };
}

async function refuseUsersLeft(ctx: Context, { users, since }: RotationRecord): Promise<void> {
  if (!users.includes("application")) return;
  const left = await usersLeft(ctx, "application", since ?? 0);
  if (left.length === 0) return;
  throw new VedetteError(
    `taking the old password away: ${left.length} ${left.length === 1 ? "connection is" : "connections are"} older than the new one\n${left.map(sentence).join("\n")}`,
    {
      next: "give these clients the new password and have them connect anew, then vedette rotate finish; with --force it goes at once, and whoever comes with it is turned away",
    },
  );
}

function sentence({ node, from, name, ageSeconds }: UserLeft): string {
  return `  ${from}${name === "" ? "" : ` (${name})`} at ${node}, for ${ageSeconds} s`;
}

/** A client that had no connection open may still have the old password. */
async function bringBackIfMissed(
  ctx: Context,
  { users }: RotationRecord,
  begun: number,
  lease: Lease,
): Promise<void> {
  if (!users.includes("application")) return;
  ctx.report(`looking for ${WATCH_MS / 1000} s whether somebody misses the old password`);
  const missed = async () => {
    const found = await turnedAway(ctx, "application", () => (ctx.clock.monotonic() - begun) / 1000);
    return found.length > 0 ? found : null;
  };
  const found = await until(missed, { deadlineMs: WATCH_MS, everyMs: 250, clock: ctx.clock });
  if (found === null) return;
  const accept = ({ id }: ClusterNode): Step => ({ do: "accept-passwords", node: id, users });
  await run(ctx, OPERATION, lease, allNodes(ctx.topology).map(accept));
  throw new VedetteError(
    `taking the old password away: ${found.join(", ")} still came with it; it is valid again`,
    { next: "give those clients the new one, then vedette rotate finish" },
  );
}
