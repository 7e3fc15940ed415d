import type { SentinelEventAddress } from "../../redis/sentinel-events.ts";
import {
  parseMasterAddress,
  parseSentinelMaster,
  parseSentinelReplicas,
  type SentinelMaster,
  type SentinelReplica,
} from "../../redis/sentinel-replies.ts";
import { DEFAULT_TIMEOUT_MS, type SentinelSettings } from "./connector-settings.ts";
import { systemClock } from "../../base/clock.ts";
import { describeError } from "../../base/errors.ts";
import { withConnection, type ConnectOptions } from "../../redis/connection.ts";
import { RequestCoalescer } from "./request-coalescer.ts";
import { isSameAddress } from "../../config/names-and-addresses.ts";

/** One Sentinel's view of the master. */
export interface SentinelMasterView {
  master: SentinelEventAddress;
  /** The config epoch, or -1 if the Sentinel did not report it. */
  epoch: number;
  /** The replica that this Sentinel is currently promoting as failover leader, if any. */
  promoting: SentinelEventAddress | null;
}

/**
 * Combines a Sentinel's `MASTER`, `GET-MASTER-ADDR-BY-NAME` and `REPLICAS` replies into its view of the
 * master. Returns null if it reports no master.
 */
export function toSentinelMasterView(
  master: SentinelMaster | null,
  addressByName: SentinelEventAddress | null,
  replicas: readonly SentinelReplica[],
): SentinelMasterView | null {
  const monitoredAddress =
    master?.host && master.port !== null ? { host: master.host, port: master.port } : null;
  // Prefer `GET-MASTER-ADDR-BY-NAME`: on the leader, it returns the promoted replica while `SENTINEL MASTER`
  // still shows the old master.
  const address = addressByName ?? monitoredAddress;
  if (address === null) return null;
  const promoted = replicas.find(({ flags }) => flags.includes("promoted"));
  return {
    master: address,
    epoch: master?.configEpoch ?? -1,
    promoting: promoted === undefined ? null : { host: promoted.host, port: promoted.port },
  };
}

/**
 * Returns the master that the Sentinels report, or null without any view. The highest config epoch wins,
 * because a Sentinel that was disconnected reports an outdated master. Ties are broken by vote count, then by
 * the order of the views.
 */
export function chooseMasterByEpoch(views: readonly SentinelMasterView[]): SentinelEventAddress | null {
  const highestEpoch = Math.max(...views.map(({ epoch }) => epoch));
  const latest = views.filter(({ epoch }) => epoch === highestEpoch);
  const countVotes = (view: SentinelMasterView) =>
    latest.filter((other) => isSameAddress(other.master, view.master)).length;
  const maxVotes = Math.max(...latest.map(countVotes));
  return latest.find((view) => countVotes(view) === maxVotes)?.master ?? null;
}

/** Returns the replica that a failover leader is currently promoting, or null. */
export function findPromotingReplica(views: readonly SentinelMasterView[]): SentinelEventAddress | null {
  return views.find(({ promoting }) => promoting !== null)?.promoting ?? null;
}

/**
 * Returns true if more than half of all Sentinels report `address` as master at the highest reported epoch.
 */
export function isConfirmedByMajority(
  address: SentinelEventAddress,
  views: readonly SentinelMasterView[],
  sentinelCount: number,
): boolean {
  const highestEpoch = Math.max(...views.map(({ epoch }) => epoch));
  const agreeing = views.filter((view) => view.epoch === highestEpoch && isSameAddress(view.master, address));
  return agreeing.length > sentinelCount / 2;
}

/**
 * How long to wait for the remaining Sentinels after a majority has replied, in ms. A hung Sentinel must not
 * delay the result, but one with a newer epoch should be counted.
 */
const GRACE_MS = 30;

/** The views of the Sentinels that replied, and an error message for each one that failed. */
export interface SentinelQueryResults {
  views: SentinelMasterView[];
  failures: string[];
}

/**
 * Returns the connection options for each configured Sentinel. These connections do not keep the process
 * alive.
 */
export function listSentinelConnectOptions(settings: SentinelSettings): ConnectOptions[] {
  const { sentinelTls, sentinelUsername, sentinelPassword, timeoutMs = DEFAULT_TIMEOUT_MS } = settings;
  return settings.sentinels.map(({ host, port = 26_379 }) => ({
    host,
    port,
    username: sentinelUsername ?? null,
    password: sentinelPassword ?? null,
    tls: sentinelTls === true ? {} : sentinelTls || null,
    background: true,
    timeoutMs,
  }));
}

/**
 * Queries all Sentinels for the master in parallel. Resolves when all have replied or failed, or shortly
 * after a majority has replied.
 */
export async function querySentinelViews(settings: SentinelSettings): Promise<SentinelQueryResults> {
  const results: SentinelQueryResults = { views: [], failures: [] };
  const targets = listSentinelConnectOptions(settings);
  await new Promise<void>((resolve) => {
    const collectView = async (options: ConnectOptions) => {
      try {
        const view = await sentinelQueries.request({ options, name: settings.name });
        if (view !== null) results.views.push(view);
        else
          results.failures.push(
            `${options.host}:${options.port} does not monitor a master named ${settings.name}`,
          );
      } catch (error) {
        results.failures.push(describeError(error));
      }
      if (results.views.length + results.failures.length === targets.length) resolve();
      else if (results.views.length > targets.length / 2) void systemClock.sleep(GRACE_MS).then(resolve);
    };
    for (const options of targets) void collectView(options);
  });
  return { views: [...results.views], failures: [...results.failures] };
}

interface SentinelQuery {
  options: ConnectOptions;
  name: string;
}

/**
 * Only simultaneous queries are shared. A later caller may be reacting to a newer event and needs a fresh
 * reply.
 */
const sentinelQueries = new RequestCoalescer(fetchSentinelView, "same-tick");

function fetchSentinelView({ options, name }: SentinelQuery): Promise<SentinelMasterView | null> {
  return withConnection(options, async (sentinel) => {
    const [master, address, replicas] = await sentinel.callPipelined([
      ["SENTINEL", "MASTER", name],
      ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
      ["SENTINEL", "REPLICAS", name],
    ]);
    const view = toSentinelMasterView(
      parseSentinelMaster(master),
      parseMasterAddress(address),
      parseSentinelReplicas(replicas),
    );
    if (view === null && master instanceof Error) throw master;
    return view;
  });
}
