import { Socket, connect as connectPlain } from "node:net";
import { connect as connectTls } from "node:tls";
import { AbstractConnector } from "ioredis";
import { systemClock } from "../../base/clock.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { isSameAddress } from "../../config/names-and-addresses.ts";
import { withConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { SentinelEventAddress, SentinelEvent } from "../../redis/sentinel-events.ts";
import { addJitter } from "./backoff.ts";
import {
  parseNodeConnectSettings,
  applyNatMap,
  DEFAULT_TIMEOUT_MS,
  type NodeConnectSettings,
  type SentinelSettings,
} from "./connector-settings.ts";
import {
  getEventReaction,
  getSentinelSubscription,
  type SentinelEventListener,
  type SentinelSubscription,
} from "./sentinel-subscription.ts";
import {
  querySentinelViews,
  listSentinelConnectOptions,
  findPromotingReplica,
  chooseMasterByEpoch,
  isConfirmedByMajority,
} from "./master-discovery.ts";
import { RequestCoalescer } from "./request-coalescer.ts";

/**
 * The time limit of one master search, in ms. Control then returns to ioredis, so that it counts the retry
 * and can expire queued commands.
 */
const SEARCH_TIMEOUT_MS = 2_000;
/**
 * How long to expect a selected replica to become master before querying the Sentinels again, in ms.
 * Promotion normally follows selection within one Sentinel tick.
 */
const EXPECTED_MASTER_TTL_MS = 1_500;
/** The polling intervals for a replica that is being promoted and for the Sentinels, in ms. */
const ROLE_POLL_INTERVAL_MS = 10;
const SENTINEL_POLL_INTERVAL_MS = 250;
/**
 * The maximum random delay before a reconnecting client queries the Sentinels, in ms. They announce a
 * requested failover within about 0.2 s.
 */
const MAX_QUERY_DELAY_MS = 200;
/**
 * The number of recheck intervals for which a majority's confirmation stays valid while subscribed to a
 * majority. It must expire, because a dead subscription is indistinguishable from an idle one.
 */
const CONFIRMATION_TTL_INTERVALS = 10;
/**
 * How long subscriptions stay open after the master connection closes, so that no event is missed before the
 * reconnect (ms).
 */
const SUBSCRIPTION_LINGER_MS = 1_000;

interface MasterConnection {
  /** The address that the Sentinels report, before NAT mapping. */
  address: SentinelEventAddress;
  socket: Socket;
}

/**
 * Connects an ioredis client to the master, and drops that connection as soon as Sentinel selects another
 * node.
 *
 * `connect` never rejects, because ioredis would then enter its `end` status permanently. A failed search
 * returns a closed socket, which ioredis treats as a lost connection and retries.
 */
export class FailoverConnector extends AbstractConnector {
  private readonly access: NodeConnectSettings;
  private readonly timeoutMs: number;
  /** One subscription per Sentinel; empty while unsubscribed. */
  private subscriptions: readonly SentinelSubscription[] = [];
  private readonly listener: SentinelEventListener = {
    onEvent: (event) => this.handleEvent(event),
    onResubscribe: () => void this.recheck(),
  };
  private lingerTimer: NodeJS.Timeout | undefined;
  private recheckTimer: NodeJS.Timeout | undefined;
  /** Aborts the master search that is in progress, if any. */
  private search: AbortController | null = null;
  /** The address of the connected node, as the Sentinels report it. */
  private currentMaster: SentinelEventAddress | null = null;
  private wasConnected = false;
  /** When the Sentinels were last queried to verify the connected node (monotonic ms). */
  private lastRecheckAt = -Infinity;
  /** True if a majority of the Sentinels has confirmed the connected node as master. */
  private isMasterConfirmed = false;
  /**
   * Until this time (monotonic ms), a recheck ignores Sentinels that report a master other than
   * `FailoverConnector.currentMaster`.
   */
  private trustedUntil = 0;
  /**
   * The node that is expected to become master, usually from a Sentinel event, and when that expectation
   * expires (monotonic ms).
   */
  private expectedMaster: { address: SentinelEventAddress; expiresAt: number } | null = null;
  private wake: () => void = () => {};

  constructor(
    private readonly settings: SentinelSettings,
    options: unknown,
  ) {
    const access = parseNodeConnectSettings(options);
    super(access.disconnectTimeoutMs);
    this.access = access;
    this.timeoutMs = settings.timeoutMs ?? DEFAULT_TIMEOUT_MS;
  }

  /**
   * Rejects a replica, which cannot accept writes. ioredis calls this with the `INFO` reply before it uses
   * the connection.
   */
  override check(info: { role?: string }): boolean {
    return info.role === undefined || info.role === "master";
  }

  async connect(): Promise<Socket> {
    const search = new AbortController();
    this.search = search;
    this.connecting = true;
    delete this.firstError;
    this.subscribe();
    // Keep the process alive while the caller awaits the connection. All other timers and sockets of the
    // search are unreferenced.
    const keepAliveTimer = setInterval(() => {}, SEARCH_TIMEOUT_MS);
    try {
      return await this.findMaster(search.signal);
    } finally {
      clearInterval(keepAliveTimer);
      this.connecting = false;
      if (this.search === search) this.search = null;
      if (this.currentMaster === null) this.scheduleUnsubscribe();
    }
  }

  /**
   * Stops the search and disconnects. Called when the user closes the client, and by ioredis before it
   * reconnects.
   */
  override disconnect(): void {
    this.search?.abort();
    this.wake();
    this.unsubscribe();
    // For a destroyed socket, the parent's timer would wait for a `close` event that has already fired.
    if (this.stream !== undefined && !this.stream.destroyed) super.disconnect();
  }

  private async findMaster(signal: AbortSignal): Promise<Socket> {
    const deadline = systemClock.monotonic() + SEARCH_TIMEOUT_MS;
    let lastFailure = "no attempt has completed yet";
    await this.delayFirstQuery(signal);
    while (!signal.aborted && systemClock.monotonic() < deadline) {
      const woken = new Promise<null>((resolve) => {
        this.wake = () => resolve(null);
      });
      const attempt = this.tryConnect().catch((error: unknown) => describeError(error));
      const result = await Promise.race([attempt, woken]);
      if (result === null) {
        void attempt.then((lateResult) => typeof lateResult === "string" || lateResult.socket.destroy());
      } else if (typeof result === "string") {
        lastFailure = result;
        await Promise.race([
          woken,
          systemClock.sleep(
            this.getExpectedMaster() === null ? addJitter(SENTINEL_POLL_INTERVAL_MS) : ROLE_POLL_INTERVAL_MS,
          ),
        ]);
      } else if (
        signal.aborted ||
        !isSameAddress(this.getExpectedMaster() ?? result.address, result.address)
      ) {
        result.socket.destroy();
      } else {
        return this.useConnection(result);
      }
    }
    if (!signal.aborted) {
      this.firstError = new VedetteError(`finding the master ${this.settings.name}: ${lastFailure}`);
    }
    return new Socket().destroy();
  }

  /**
   * Waits for a random time, or until a Sentinel event arrives, before querying the Sentinels. Thousands of
   * clients may lose the master at once. Subscribed clients will be notified anyway, so they leave the
   * Sentinels' connection slots to those that must query, including the one that requests the failover.
   */
  private async delayFirstQuery(signal: AbortSignal): Promise<void> {
    if (
      !this.wasConnected ||
      !this.isSubscribedToMajority() ||
      this.getExpectedMaster() !== null ||
      signal.aborted
    )
      return;
    const woken = new Promise<void>((resolve) => {
      this.wake = resolve;
    });
    await Promise.race([woken, systemClock.sleep(Math.random() * MAX_QUERY_DELAY_MS)]);
  }

  /** Tries once to connect to the master. Returns the connection, or the reason for the failure. */
  private async tryConnect(): Promise<MasterConnection | string> {
    const reportedMaster = this.getExpectedMaster() === null ? await this.queryMasterAddress() : null;
    if (typeof reportedMaster === "string") return reportedMaster;
    const address = this.getExpectedMaster() ?? reportedMaster;
    if (address === null) return "no Sentinel reports a master";
    const target = applyNatMap(address, this.settings.natMap);
    const role = await queryNodeRole(target, this.access, this.timeoutMs);
    const isTrustedWithoutRole = role === "hidden" && isSameAddress(address, reportedMaster);
    if (role !== "master" && !isTrustedWithoutRole) return `${target.host}:${target.port} is not master yet`;
    return { address, socket: await openNodeSocket(target, this.access, this.timeoutMs) };
  }

  private async queryMasterAddress(): Promise<SentinelEventAddress | string | null> {
    const { views, failures } = await querySentinelViews(this.settings);
    const promoted = findPromotingReplica(views);
    if (promoted !== null) this.expectMaster(promoted);
    return views.length === 0 ? failures.join("; ") : chooseMasterByEpoch(views);
  }

  private useConnection({ socket, address }: MasterConnection): Socket {
    this.stream = socket;
    this.currentMaster = address;
    this.wasConnected = true;
    this.isMasterConfirmed = false;
    const { recheckMs = 3_000 } = this.settings;
    this.trustedUntil = systemClock.monotonic() + recheckMs;
    this.scheduleRecheck();
    socket.once("error", (error) => {
      this.firstError = error;
    });
    socket.once("close", () => {
      if (this.stream !== socket) return;
      this.currentMaster = null;
      clearTimeout(this.recheckTimer);
      if (this.search === null) this.scheduleUnsubscribe();
    });
    return socket;
  }

  // --- Sentinel events ---

  private subscribe(): void {
    clearTimeout(this.lingerTimer);
    if (this.subscriptions.length > 0) return;
    this.subscriptions = listSentinelConnectOptions(this.settings).map(getSentinelSubscription);
    for (const subscription of this.subscriptions) subscription.addListener(this.listener);
  }

  private unsubscribe(): void {
    clearTimeout(this.lingerTimer);
    clearTimeout(this.recheckTimer);
    for (const subscription of this.subscriptions) subscription.removeListener(this.listener);
    this.subscriptions = [];
  }

  private scheduleUnsubscribe(): void {
    clearTimeout(this.lingerTimer);
    this.lingerTimer = setTimeout(() => this.unsubscribe(), SUBSCRIPTION_LINGER_MS).unref();
  }

  private handleEvent(event: SentinelEvent): void {
    const reaction = getEventReaction(event, this.settings.name);
    if (reaction === null) return;
    if (reaction.do === "await") this.expectMaster(reaction.replica);
    else if (reaction.do === "move") this.expectMaster(reaction.master);
    else if (reaction.do === "cancel") this.expectedMaster = null;
    else void this.recheck();
  }

  /**
   * Records that a node is, or is about to become, the master. Immediately drops a connection to any other
   * node.
   */
  private expectMaster(address: SentinelEventAddress): void {
    const previous = this.getExpectedMaster();
    this.expectedMaster = { address, expiresAt: systemClock.monotonic() + EXPECTED_MASTER_TTL_MS };
    if (this.currentMaster !== null && !isSameAddress(this.currentMaster, address)) this.dropConnection();
    if (!isSameAddress(previous, address)) this.wake();
  }

  private getExpectedMaster(): SentinelEventAddress | null {
    return this.expectedMaster !== null && systemClock.monotonic() < this.expectedMaster.expiresAt
      ? this.expectedMaster.address
      : null;
  }

  /**
   * Destroys the connection without a graceful close. A hung master would keep a half-closed connection, and
   * its pending commands, open indefinitely.
   */
  private dropConnection(): void {
    this.currentMaster = null;
    this.stream.destroy();
  }

  // --- Periodic verification of the master ---

  private scheduleRecheck(): void {
    clearTimeout(this.recheckTimer);
    const { recheckMs = 3_000 } = this.settings;
    const isStillConfirmed = () =>
      this.isMasterConfirmed &&
      this.isSubscribedToMajority() &&
      systemClock.monotonic() < this.lastRecheckAt + CONFIRMATION_TTL_INTERVALS * recheckMs;
    const onTimer = () => (isStillConfirmed() ? this.scheduleRecheck() : void this.recheck());
    this.recheckTimer = setTimeout(onTimer, recheckMs).unref();
  }

  /**
   * Returns true if a majority of the subscriptions is active, so that any majority decision produces an
   * event. A Sentinel near its client limit has no subscription.
   */
  private isSubscribedToMajority(): boolean {
    return this.subscriptions.filter(({ isActive }) => isActive).length > this.subscriptions.length / 2;
  }

  /**
   * Queries the Sentinels to verify that the connected node is still the master, and switches if it is not.
   */
  private async recheck(): Promise<void> {
    const { currentMaster } = this;
    if (currentMaster === null) return this.wake();
    this.lastRecheckAt = systemClock.monotonic();
    const { views } = await querySentinelViews(this.settings);
    if (this.currentMaster !== currentMaster) return;
    this.isMasterConfirmed = isConfirmedByMajority(currentMaster, views, this.settings.sentinels.length);
    this.scheduleRecheck();
    if (this.isMasterConfirmed) return;
    const reportedMaster = chooseMasterByEpoch(views);
    if (
      reportedMaster === null ||
      isSameAddress(reportedMaster, currentMaster) ||
      isSameAddress(findPromotingReplica(views), currentMaster)
    )
      return;
    if (systemClock.monotonic() < this.trustedUntil) return;
    const target = applyNatMap(reportedMaster, this.settings.natMap);
    const role = await queryNodeRole(target, this.access, this.timeoutMs).catch(() => null);
    if (this.currentMaster === currentMaster && role === "master") this.expectMaster(reportedMaster);
  }
}

/**
 * The role that a node reports. `hidden` means that it denied the query (an ACL without `ROLE`, or a wrong
 * password). The connector then relies on the Sentinels, and ioredis reports any credential error.
 */
export type ReportedRole = "master" | "replica" | "hidden";

interface RoleQuery {
  address: SentinelEventAddress;
  access: NodeConnectSettings;
  timeoutMs: number;
}

/**
 * Shared within the process, because every client polls the selected replica every few milliseconds until it
 * is master.
 */
const roleQueries = new RequestCoalescer(fetchRole, "in-flight");

/**
 * Queries a node's role. Concurrent identical queries share one request.
 * @throws `RedisError` if the node is unreachable
 */
function queryNodeRole(
  address: SentinelEventAddress,
  access: NodeConnectSettings,
  timeoutMs: number,
): Promise<ReportedRole> {
  return roleQueries.request({ address, access, timeoutMs });
}

async function fetchRole({ address, access, timeoutMs }: RoleQuery): Promise<ReportedRole> {
  const { username, password, tls } = access;
  try {
    const options = { ...address, username, password, tls, timeoutMs, background: true };
    const reply = await withConnection(options, (node) => node.call("ROLE"));
    return Array.isArray(reply) && String(reply[0]) === "master" ? "master" : "replica";
  } catch (error) {
    if (!(error instanceof RedisError)) throw error;
    if (error.kind === "auth" || error.reply === "NOPERM") return "hidden";
    throw error;
  }
}

/**
 * Opens a TCP or TLS socket to a node and resolves when it is connected. Rejects on a socket error or
 * timeout.
 */
function openNodeSocket(
  address: SentinelEventAddress,
  access: NodeConnectSettings,
  timeoutMs: number,
): Promise<Socket> {
  const { host, port } = address;
  const socket =
    access.tls === null ? connectPlain({ host, port }) : connectTls({ ...access.tls, host, port });
  return new Promise((resolve, reject) => {
    // Never remove this listener: an error that occurs before ioredis adds its own would be uncaught.
    socket.on("error", reject);
    socket.setTimeout(timeoutMs, () => {
      socket.destroy(new Error(`connecting to ${host}:${port} timed out after ${timeoutMs} ms`));
    });
    socket.once(access.tls === null ? "connect" : "secureConnect", () => {
      socket.setTimeout(0);
      socket.removeAllListeners("timeout");
      resolve(socket);
    });
  });
}
