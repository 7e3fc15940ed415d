import type { EventAddress } from "../events.ts";
import {
  parseMasterAddress,
  parseSentinelMaster,
  parseSentinelReplicas,
  type SentinelMaster,
  type SentinelReplica,
} from "../sentinel-replies.ts";
import type { SentinelSettings } from "./settings.ts";
import { systemClock } from "../../clock.ts";
import { describeError } from "../../errors.ts";
import { withConnection, type ConnectOptions } from "../client.ts";
import { RequestCoalescer } from "./shared-questions.ts";
import { isSameAddress } from "../../topology/names.ts";

/** The answer of one Sentinel. */
export interface SentinelMasterView {
  master: EventAddress;
  /** -1 when it did not tell. */
  epoch: number;
  /** The replica that it promotes right now, as the leader of a failover. */
  promoting: EventAddress | null;
}

/** One Sentinel's three replies as an opinion; null when it names no master. */
export function toSentinelMasterView(
  master: SentinelMaster | null,
  addressByName: EventAddress | null,
  replicas: readonly SentinelReplica[],
): SentinelMasterView | null {
  const monitoredAddress =
    master?.host && master.port !== null ? { host: master.host, port: master.port } : null;
  // GET-MASTER-ADDR-BY-NAME is ahead: a leader gives the promoted replica there while the other still shows the old.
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
 * The master according to the Sentinels: the highest config epoch wins, since a Sentinel that was away tells an older
 * decision in good faith. Among equals the most votes win, then the order in which the Sentinels are listed.
 */
export function chooseMasterByEpoch(views: readonly SentinelMasterView[]): EventAddress | null {
  const highestEpoch = Math.max(...views.map(({ epoch }) => epoch));
  const latest = views.filter(({ epoch }) => epoch === highestEpoch);
  const countVotes = (view: SentinelMasterView) =>
    latest.filter((other) => isSameAddress(other.master, view.master)).length;
  const maxVotes = Math.max(...latest.map(countVotes));
  return latest.find((view) => countVotes(view) === maxVotes)?.master ?? null;
}

/** The replica that a leading Sentinel promotes right now. */
export function findPromotingReplica(views: readonly SentinelMasterView[]): EventAddress | null {
  return views.find(({ promoting }) => promoting !== null)?.promoting ?? null;
}

/** Whether more than half of all `count` Sentinels name this address at the newest epoch that anyone tells. */
export function isConfirmedByMajority(
  address: EventAddress,
  views: readonly SentinelMasterView[],
  sentinelCount: number,
): boolean {
  const highestEpoch = Math.max(...views.map(({ epoch }) => epoch));
  const agreeing = views.filter((view) => view.epoch === highestEpoch && isSameAddress(view.master, address));
  return agreeing.length > sentinelCount / 2;
}

/** Once a majority has answered, the others get this much longer: ms. A hung one must not delay, a fresh one count. */
const GRACE_MS = 30;

/** The Sentinels' answers, and why some gave none. */
export interface SentinelQueryResults {
  opinions: SentinelMasterView[];
  failures: string[];
}

export function listSentinelConnectOptions(settings: SentinelSettings): ConnectOptions[] {
  const { sentinelTls, sentinelUsername, sentinelPassword, timeoutMs = 1_000 } = settings;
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

/** Asks all Sentinels at once. Resolves when all have answered or failed, or soon after a majority has answered. */
export async function querySentinelViews(settings: SentinelSettings): Promise<SentinelQueryResults> {
  const results: SentinelQueryResults = { opinions: [], failures: [] };
  const targets = listSentinelConnectOptions(settings);
  await new Promise<void>((resolve) => {
    const collectView = async (options: ConnectOptions) => {
      try {
        const view = await sentinelQueries.request({ options, name: settings.name });
        if (view !== null) results.opinions.push(view);
        else results.failures.push(`${options.host}:${options.port} knows no master ${settings.name}`);
      } catch (error) {
        results.failures.push(describeError(error));
      }
      if (results.opinions.length + results.failures.length === targets.length) resolve();
      else if (results.opinions.length > targets.length / 2) void systemClock.sleep(GRACE_MS).then(resolve);
    };
    for (const options of targets) void collectView(options);
  });
  return { opinions: [...results.opinions], failures: [...results.failures] };
}

interface SentinelQuery {
  options: ConnectOptions;
  name: string;
}

/** A caller that asks later may know more, and asks anew. */
const sentinelQueries = new RequestCoalescer(fetchSentinelView, "at-once");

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
