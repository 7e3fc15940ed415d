import { Socket } from "node:net";
import { AbstractConnector } from "ioredis";
import { systemClock } from "../../clock.ts";
import { describeError, VedetteError } from "../../errors.ts";
import type { EventAddress, SentinelEvent } from "../events.ts";
import {
  querySentinelViews,
  listSentinelConnectOptions,
  findPromotingReplica,
  chooseMasterByEpoch,
  isConfirmedByMajority,
} from "./opinion.ts";
import { addJitter } from "./back-off.ts";
import { queryNodeRole, openNodeSocket } from "./node-role.ts";
import { getEventReaction } from "./reaction.ts";
import {
  parseNodeConnectSettings,
  applyNatMap,
  type NodeConnectSettings,
  type SentinelSettings,
} from "./settings.ts";
import {
  getSentinelSubscription,
  type SentinelEventListener,
  type SentinelSubscription,
} from "./sentinel-line.ts";
import { isSameAddress } from "../../topology/names.ts";

/** A search that lasts longer hands back to ioredis, so that its retries are counted and its commands can expire: ms. */
const SEARCH_TIMEOUT_MS = 2_000;
/** A replica is promoted within one of Sentinel's ticks of being chosen; later the Sentinels are asked again: ms. */
const EXPECTED_MASTER_TTL_MS = 1_500;
/** Between two looks at a replica that is being promoted, and between two rounds of questions to the Sentinels: ms. */
const ROLE_POLL_INTERVAL_MS = 10;
const SENTINEL_POLL_INTERVAL_MS = 250;
/** Sentinels tell of a failover that was asked for within some 0.2 s: ms. */
const MAX_QUERY_DELAY_MS = 200;
/** How many times as long the word of a majority counts that would tell of a change: a line that is dead looks silent. */
const CONFIRMATION_TTL_INTERVALS = 10;
/** How long the subscriptions outlive a connection that ended, so that the next one misses no event: ms. */
const SUBSCRIPTION_LINGER_MS = 1_000;

interface MasterConnection {
  /** As the Sentinels know it. */
  address: EventAddress;
  socket: Socket;
}

/**
 * Connects an ioredis client to the master, and drops that connection as soon as another node is to be master.
 *
 * `connect` never rejects: ioredis goes to its status `end` for good then. A search without success gives a socket
 * that is closed already, which ioredis takes for a connection that was lost, and tries again.
 */
export class FailoverConnector extends AbstractConnector {
  private readonly access: NodeConnectSettings;
  private readonly timeoutMs: number;
  /** One to each Sentinel while we listen. */
  private subscriptions: readonly SentinelSubscription[] = [];
  private readonly listener: SentinelEventListener = {
    onEvent: (event) => this.handleEvent(event),
    onResubscribe: () => void this.recheck(),
  };
  private lingerTimer: NodeJS.Timeout | undefined;
  private recheckTimer: NodeJS.Timeout | undefined;
  /** The search under way. */
  private search: AbortController | null = null;
  /** The node of the open connection, as the Sentinels know it. */
  private currentMaster: EventAddress | null = null;
  private wasConnected = false;
  /** When the Sentinels were asked last whether it was right: monotonic, ms. */
  private lastRecheckAt = -Infinity;
  /** Whether a majority has said that this node is the master. */
  private isMasterConfirmed = false;
  /** Not before this moment (monotonic, ms) do Sentinels that name another node count against `current`. */
  private trustedUntil = 0;
  /** The node that an event named. It is believed for a while, until it answers as master. */
  private expectedMaster: { address: EventAddress; expiresAt: number } | null = null;
  private wake: () => void = () => {};

  constructor(
    private readonly settings: SentinelSettings,
    options: unknown,
  ) {
    const access = parseNodeConnectSettings(options);
    super(access.disconnectTimeoutMs);
    this.access = access;
    this.timeoutMs = settings.timeoutMs ?? 1_000;
  }

  /** Called by ioredis with INFO before the connection is used: a replica takes no writes. */
  override check(info: { role?: string }): boolean {
    return info.role === undefined || info.role === "master";
  }

  async connect(): Promise<Socket> {
    const search = new AbortController();
    this.search = search;
    this.connecting = true;
    delete this.firstError;
    this.subscribe();
    // All else that waits here keeps no process alive, but somebody awaits this connection.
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

  /** By the user for good, or by ioredis, which connects again then. */
  override disconnect(): void {
    this.search?.abort();
    this.wake();
    this.unsubscribe();
    // The parent's timer would wait for a `close` that has been.
    if (this.stream !== undefined && !this.stream.destroyed) super.disconnect();
  }

  private async findMaster(signal: AbortSignal): Promise<Socket> {
    const deadline = systemClock.monotonic() + SEARCH_TIMEOUT_MS;
    let lastFailure = "none yet";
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
      this.firstError = new VedetteError(`looking for the master ${this.settings.name}: ${lastFailure}`);
    }
    return new Socket().destroy();
  }

  /**
   * Thousands of clients may lose the same master in the same moment. Those that will be told of the next one leave room in
   * the Sentinels to whoever has to ask, the one who asks for the failover among them.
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

  /** A connection to the master, or why there is none. */
  private async tryConnect(): Promise<MasterConnection | string> {
    const reportedMaster = this.getExpectedMaster() === null ? await this.queryMasterAddress() : null;
    if (typeof reportedMaster === "string") return reportedMaster;
    const address = this.getExpectedMaster() ?? reportedMaster;
    if (address === null) return "no Sentinel names one";
    const target = applyNatMap(address, this.settings.natMap);
    const role = await queryNodeRole(target, this.access, this.timeoutMs);
    const isTrustedWithoutRole = role === "hidden" && isSameAddress(address, reportedMaster);
    if (role !== "master" && !isTrustedWithoutRole) return `${target.host}:${target.port} is not master yet`;
    return { address, socket: await openNodeSocket(target, this.access, this.timeoutMs) };
  }

  private async queryMasterAddress(): Promise<EventAddress | string | null> {
    const { opinions: views, failures } = await querySentinelViews(this.settings);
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

  // --- What the Sentinels tell ---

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
    else if (reaction.do === "forget") this.expectedMaster = null;
    else void this.recheck();
  }

  /** Believes that this node is, or is about to be, master; any other is left at once. */
  private expectMaster(address: EventAddress): void {
    const previous = this.getExpectedMaster();
    this.expectedMaster = { address, expiresAt: systemClock.monotonic() + EXPECTED_MASTER_TTL_MS };
    if (this.currentMaster !== null && !isSameAddress(this.currentMaster, address)) this.dropConnection();
    if (!isSameAddress(previous, address)) this.wake();
  }

  private getExpectedMaster(): EventAddress | null {
    return this.expectedMaster !== null && systemClock.monotonic() < this.expectedMaster.expiresAt
      ? this.expectedMaster.address
      : null;
  }

  /** Not politely: a hung master would keep a half-closed connection, and the commands in it, for ever. */
  private dropConnection(): void {
    this.currentMaster = null;
    this.stream.destroy();
  }

  // --- Whether it was right ---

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

  /** Whether whatever a majority decides is told to us; a full Sentinel takes no subscription. */
  private isSubscribedToMajority(): boolean {
    return this.subscriptions.filter(({ isActive }) => isActive).length > this.subscriptions.length / 2;
  }

  /** Asks whether the connection still goes to the master. */
  private async recheck(): Promise<void> {
    const { currentMaster } = this;
    if (currentMaster === null) return this.wake();
    this.lastRecheckAt = systemClock.monotonic();
    const { opinions: views } = await querySentinelViews(this.settings);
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
