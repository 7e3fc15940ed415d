import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { masterName, type Refusal } from "../../cluster/view.ts";
import { explain, VedetteError, untouched } from "../../errors.ts";
import { askInfo } from "../../redis/client.ts";
import { replicationInfo } from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Lease } from "../../runtimes/cluster-store.ts";
import { GUEST, type Guest } from "../../runtimes/notes.ts";
import { OLD_WAY, usersLetIn } from "../../runtimes/old-way.ts";
import { allNodes, nodeAt } from "../../topology/model.ts";
import { renewProxy } from "../actions/companions.ts";
import { underLease, type Context } from "../context.ts";
import { look } from "../look.ts";
import type { AdoptPlan } from "../plans/plan-adopt.ts";
import {
  assertPreflightPassed,
  listPreflightWarnings,
  type PreflightReport,
} from "../plans/preflight-report.ts";
import { preflightAdoption } from "../preflight.ts";
import { assertCan, assertOurs, withoutOwnOperation } from "../preconditions.ts";
import { assertFits } from "../restore/fit.ts";
import { run } from "../run/runner.ts";
import { askWhere, type Proposal, type Verb } from "../verb.ts";
import { appendEndReport, type EndReport } from "./end-report.ts";
import { finish, goBack, proposeBack, proposeFinish, stepsTo, type Outcome } from "./go-back.ts";
import { awaitInitialSync, countFullResyncs, InitialSyncFailed } from "./initial-sync.ts";
import { readReplicas } from "./old-replicas.ts";
import {
  admissionsTo,
  admitSentinels,
  hearSentinels,
  listMonitoredReplicas,
  returnSentinels,
} from "./old-sentinels.ts";
import { checkPeersNamed, checkSentinelsAnnounced, hasAddress, type Hello, type Peers } from "./peers.ts";
import { assertNoRotation, beginRevocation, completeRevocation, saveUsers } from "./revoke-access.ts";
import {
  admit,
  connectTo,
  countKeys,
  dismiss,
  enter,
  examineServer,
  forgetServer,
  noteServer,
  resolveServer,
  type KeysOfBoth,
  type Login,
} from "./server.ts";
import { admissionTo, usersOf } from "./users-there.ts";
import { keysOf, nameOf, whyNot, type ServerSeen } from "./why-not.ts";
import { totalOf } from "../backup/manifest.ts";

export interface AdoptRequest {
  /**
   * `copy`: the nodes copy `server`, and the Sentinels lead to it. `back`: one step back. `finish`: the old server is gone for good.
   */
  do: "copy" | "back" | "finish";
  /** `HOST:PORT`; null but for `copy`. */
  server: string | null;
  login: Login;
  /** The old server's Sentinels and replicas, as named by the operator. No other address receives a password. */
  peers: Peers;
  /** Returns a context with the current secrets: ending an adoption rotates the internal passwords. */
  reopen: () => Context;
  /** The names given to `--accept`. */
  accept?: readonly string[];
}

export interface Adopted extends EndReport {
  /** The current master: a node, or `HOST:PORT` of the old server. */
  master: string | null;
  server: string;
  /** Null where neither copies the other any more. */
  keys: KeysOfBoth | null;
  seconds: number;
  preflight: PreflightReport | null;
}

/**
 * Brings the Redis that somebody has into the cluster, live: the nodes copy it and the Sentinels lead clients there; then any switchover
 * makes a node master, and the old server copies that until nobody needs it. Killed half way, the same command goes on.
 */
export const adoptVerb: Verb<AdoptRequest, AdoptPlan, Adopted> = {
  propose: (ctx, request) => {
    if (request.do === "copy") return proposeCopy(ctx, request);
    return request.do === "back" ? proposeBack(ctx) : proposeFinish(ctx);
  },
  run: async (ctx, request, { server, leaves, preflight = null }) => {
    const begun = ctx.clock.monotonic();
    const work = (lease: Lease) =>
      request.do === "copy" ? copy(ctx, request, lease) : goBack(ctx, lease, request.login, leaves);
    const working =
      request.do === "finish" ? finish(ctx, request.login) : underLease(ctx, "adopt", "change", work);
    const outcome = await working.catch(async (error: unknown) => {
      // A server that failed to join has received passwords, too.
      const report = await completeRevocation(request.reopen).catch((cause: unknown) => ({
        problems: [`${explain(cause)}; run vedette rotate finish`],
        warnings: [],
      }));
      throw appendEndReport(error, report);
    });
    const revoked = await renewProxy(ctx)
      .then(() => completeRevocation(request.reopen))
      .catch((error: unknown) => {
        // The old server may be forgotten by now, so no later command could report its problems.
        throw appendEndReport(error, outcome);
      });
    const seconds = Math.round((ctx.clock.monotonic() - begun) / 100) / 10;
    return {
      master: masterName(await look(request.reopen())),
      server,
      keys: outcome.keys,
      seconds,
      preflight,
      problems: [...outcome.problems, ...revoked.problems],
      warnings: [...outcome.warnings, ...revoked.warnings],
    };
  },
};

async function proposeCopy(ctx: Context, request: AdoptRequest): Promise<Proposal<AdoptPlan>> {
  const server = await resolveServer(request.server ?? "");
  const snapshot = await look(ctx);
  const seen = await assertAdoptable(ctx, snapshot, server, request);
  const keys = totalOf(seen.keys);
  const { name, security } = ctx.topology;
  const told = security.auth === "off" ? "" : " It is told the users and passwords of this cluster.";
  const text = `Copy ${nameOf(server)} (${keysOf(keys)}) into ${name}, and have the Sentinels lead there?${told}`;
  const steps = await stepsTo(ctx, snapshot, server);
  const { preflight } = seen;
  return {
    plan: { server: nameOf(server), keys, bytes: seen.bytes, ...(preflight && { preflight }), steps },
    question: askWhere(preflight === null ? [] : listPreflightWarnings(preflight), text) ?? {
      text,
      answer: "yes",
    },
  };
}

/** Throws when this server cannot come into this cluster now; nothing was touched then. */
async function assertAdoptable(
  ctx: Context,
  snapshot: Snapshot,
  server: Address,
  request: AdoptRequest,
): Promise<Asked & { preflight: PreflightReport | null }> {
  const doing = `adopting ${request.server}`;
  const known = await ctx.runtime.store.read(GUEST);
  if (known !== null && (known.copied || nameOf(known) !== nameOf(server))) {
    const old = nameOf(known);
    const [state, next] =
      masterName(snapshot) === old
        ? ["is the master, and all nodes copy it", "vedette switchover makes a node of the cluster master"]
        : known.copied
          ? ["has been adopted, and may be the way back", "once it is stopped: vedette adopt --finish"]
          : ["is being adopted", "vedette adopt --back is the way back"];
    throw untouched(`${doing}: ${old} ${state}`, next);
  }
  // An adoption that was cut short leaves a cluster that is not whole, and keys in it.
  if (known === null)
    assertCan(ctx, snapshot, { operation: "switchover", to: null, lastMoveAt: null }, doing);
  else await assertOurs(ctx, doing);
  await assertNoRotation(ctx, doing);
  // Ending the adoption rewrites all users, which would lock out clients that still use the previous ones.
  if (usersLetIn(await ctx.runtime.store.read(OLD_WAY), "redis").length > 0)
    throw untouched(
      `${doing}: a migration of authentication is in progress`,
      "vedette up --finish, then retry",
    );
  const named = {
    sentinels: [...request.peers.sentinels, ...(known?.sentinels ?? [])],
    replicas: [...request.peers.replicas, ...(known?.replicas ?? [])],
  };
  const seen = await asked(ctx, server, request.login, named.sentinels, doing);
  const refusal = whyNot(ctx.topology, snapshot, server, seen, known !== null);
  if (refusal !== null) throw untouched(`${doing}: ${refusal.reason}`, refusal.next);
  const replicas = await confirmPeers(ctx, server, seen, named, request);
  const bytes = seen.bytes ?? 0;
  const last = Math.max(0, ...Object.keys(seen.keys).map((database) => Number(database.slice(2))));
  await assertFits(ctx, snapshot, { memoryBytes: bytes, rdbBytes: bytes, databases: last + 1 }, doing);
  // An interrupted adoption has passed this check, and a refusal now could leave the Sentinels stopped.
  if (known !== null) return { ...seen, replicas, preflight: null };
  const redis = await connectTo(server, request.login);
  try {
    const preflight = await preflightAdoption(ctx, snapshot, redis, request.accept ?? []);
    // A user that has the name of one of the cluster's users can be neither declared nor accepted, so that refusal comes first.
    await admissionTo(redis, nameOf(server), usersOf(ctx, "redis"));
    assertPreflightPassed(doing, preflight);
    return { ...seen, replicas, preflight };
  } finally {
    redis.close();
  }
}

/**
 * Throws unless the operator has named every Sentinel and replica. No password is sent to a Sentinel before all of them are named.
 *
 * @returns the old server's replicas, as it and its Sentinels report them
 */
async function confirmPeers(
  ctx: Context,
  server: Address,
  { sentinels, replicas }: Peers,
  named: Peers,
  request: AdoptRequest,
): Promise<Address[]> {
  const assertNone = (refusal: Refusal | null) => {
    if (refusal !== null) throw untouched(`adopting ${request.server}: ${refusal.reason}`, refusal.next);
  };
  // Port 0 is a program such as `redis-cli --rdb`, to which Sentinel never connects.
  const foreign = (all: readonly Address[]) =>
    all.filter(({ host, port }) => port > 0 && nodeAt(ctx.topology, host, port) === null);
  assertNone(checkPeersNamed({ sentinels, replicas: foreign(replicas) }, named));
  assertNone(checkSentinelsAnnounced(sentinels, request.peers.sentinels));
  const all = foreign([...replicas, ...(await listMonitoredReplicas(ctx, sentinels, server, request.login))]);
  assertNone(checkPeersNamed({ sentinels, replicas: all }, named));
  return [...new Map(all.map((each) => [nameOf(each), each])).values()];
}

/** Another server than ours may be watched already. */
type Asked = ServerSeen & { sentinels: Hello[]; replicas: Address[] };

async function asked(
  ctx: Context,
  server: Address,
  login: Login,
  named: readonly Address[],
  doing: string,
): Promise<Asked> {
  try {
    const redis = await connectTo(server, login);
    const hear = async () => {
      const seen = await examineServer(redis);
      const own = allNodes(ctx.topology);
      const isOurs = ({ host, port }: Address) =>
        own.some((node) => node.port === port && node.host === host);
      const { replicas } = replicationInfo(await askInfo(redis, "replication"));
      const sentinels = (await hearSentinels(ctx, redis, named)).filter((each) => !isOurs(each));
      const trusted = sentinels.filter((each) => hasAddress(named, each));
      return {
        ...seen,
        sentinels,
        replicas,
        watchedAs: trusted[0]?.master ?? null,
        watchers: trusted.length,
      };
    };
    return await hear().finally(() => redis.close());
  } catch (cause) {
    const isClosed = cause instanceof RedisError && cause.kind === "auth";
    throw new VedetteError(`${doing}: ${explain(cause)}; nothing was touched`, {
      cause,
      next: isClosed
        ? "put its password into REDISCLI_AUTH, and the name of an administrator into --user"
        : "see that it runs, and listens where this machine reaches it",
    });
  }
}

async function copy(ctx: Context, request: AdoptRequest, lease: Lease): Promise<Outcome> {
  const server = await resolveServer(request.server ?? "");
  const snapshot = withoutOwnOperation(await look(ctx));
  const { sentinels, replicas } = await assertAdoptable(ctx, snapshot, server, request);
  const { store } = ctx.runtime;
  const known = await store.read(GUEST);
  const redis = await connectTo(server, request.login);
  let guest = known;
  try {
    const peers = await readPeerStates(ctx, { sentinels, replicas }, known, request.login);
    if (guest === null) {
      await saveUsers(ctx);
      guest = await noteServer(ctx, redis, server, peers, request.login);
    } else {
      guest = { ...guest, ...peers };
      await store.write(GUEST, guest);
    }
    try {
      await admit(ctx, redis, guest);
      await admitSentinels(ctx, guest.sentinels, request.login);
      await assertOpen(ctx, guest);
    } catch (error) {
      if (known !== null) throw error;
      // The server must not keep what it has taken until then. One that refuses to be told may refuse that, too.
      await returnSentinels(ctx, guest, request.login).catch(() => {});
      await dismiss(ctx, redis, guest).catch(() => {});
      const report = await beginRevocation(ctx).then(
        (warnings) => ({ problems: [], warnings }),
        (cause: unknown) => ({ problems: [`${explain(cause)}; run vedette rotate password`], warnings: [] }),
      );
      await forgetServer(ctx);
      throw appendEndReport(error, report);
    }
  } finally {
    redis.close();
  }
  try {
    // Of two groups of Sentinels the one with the higher epoch is believed.
    const epoch = Math.max(0, ...sentinels.map((each) => each.epoch));
    const baseline = await countFullResyncs(ctx, guest);
    await run(ctx, "adopt", lease, await stepsTo(ctx, snapshot, server, epoch), async (step) => {
      if (step.do === "await" && step.condition === "settled")
        await lease.waiting(() => awaitInitialSync(ctx, guest, baseline, step.patienceMs));
    });
    await store.write(GUEST, { ...guest, copied: true, leaving: false });
  } catch (error) {
    if (error instanceof InitialSyncFailed) throw await rollBackFailedSync(ctx, lease, request.login, error);
    throw new VedetteError(explain(error), {
      cause: error,
      next: "type it again, and it goes on; vedette adopt --back leaves that server as it was",
    });
  }
  return { keys: await countKeys(ctx, guest), problems: [], warnings: [] };
}

/** Reads the state that a rollback restores. A peer that is already recorded keeps its record, because the adoption has changed it since. */
async function readPeerStates(
  ctx: Context,
  peers: Peers,
  known: Guest | null,
  login: Login,
): Promise<Pick<Guest, "sentinels" | "replicas">> {
  const [sentinels, replicas] = [known?.sentinels ?? [], known?.replicas ?? []];
  const newSentinels = peers.sentinels.filter((each) => !hasAddress(sentinels, each));
  const newReplicas = peers.replicas.filter((each) => !hasAddress(replicas, each));
  return {
    sentinels: [...sentinels, ...(await admissionsTo(ctx, newSentinels, login))],
    replicas: [...replicas, ...(await readReplicas(newReplicas, login))],
  };
}

/** Detaches the nodes, which would otherwise request full resyncs forever. Returns the error to report. */
async function rollBackFailedSync(
  ctx: Context,
  lease: Lease,
  login: Login,
  cause: InitialSyncFailed,
): Promise<unknown> {
  try {
    const report = await goBack(ctx, lease, login, true);
    const message = `${cause.message}; the adoption was rolled back`;
    return appendEndReport(new VedetteError(message, { cause, next: cause.next }), report);
  } catch (error) {
    return new VedetteError(`${cause.message}; the rollback failed`, {
      cause: error,
      next: "the nodes may still request full resyncs: run vedette adopt --back, or vedette down",
    });
  }
}

/** Whether our servers get in there, as they would say who they are. */
async function assertOpen(ctx: Context, guest: Guest): Promise<void> {
  try {
    const own = await enter(ctx, guest);
    await own.call("PING").finally(() => own.close());
  } catch (cause) {
    const { name, security } = ctx.topology;
    throw new VedetteError(`adopting ${nameOf(guest)}: it does not let the nodes of ${name} in`, {
      cause,
      next:
        security.auth === "off"
          ? "it has a password, and the cluster has none: security.auth: acl in vedette.yaml"
          : "with security.auth: password both need the same one (passwordFile); with acl it may keep its own",
    });
  }
}
