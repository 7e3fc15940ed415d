import type { EventAddress } from "../events.ts";
import {
  parseAddress,
  parseMaster,
  parseReplicas,
  type SentinelMaster,
  type SentinelReplica,
} from "../sentinel-replies.ts";
import type { SentinelSettings } from "./settings.ts";
import { systemClock } from "../../clock.ts";
import { explain } from "../../errors.ts";
import { withConnection, type ConnectOptions } from "../client.ts";
import { SharedQuestions } from "./shared-questions.ts";
import { sameAddress } from "../../topology/names.ts";

/** The answer of one Sentinel. */
export interface Opinion {
  master: EventAddress;
  /** -1 when it did not tell. */
  epoch: number;
  /** The replica that it promotes right now, as the leader of a failover. */
  promoting: EventAddress | null;
}

/** One Sentinel's three replies as an opinion; null when it names no master. */
export function toOpinion(
  master: SentinelMaster | null,
  named: EventAddress | null,
  replicas: readonly SentinelReplica[],
): Opinion | null {
  const own = master?.host && master.port !== null ? { host: master.host, port: master.port } : null;
  // GET-MASTER-ADDR-BY-NAME is ahead: a leader gives the promoted replica there while the other still shows the old.
  const address = named ?? own;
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
export function chooseMaster(opinions: readonly Opinion[]): EventAddress | null {
  const newest = Math.max(...opinions.map(({ epoch }) => epoch));
  const latest = opinions.filter(({ epoch }) => epoch === newest);
  const votes = (one: Opinion) => latest.filter((other) => sameAddress(other.master, one.master)).length;
  const most = Math.max(...latest.map(votes));
  return latest.find((one) => votes(one) === most)?.master ?? null;
}

/** The replica that a leading Sentinel promotes right now. */
export function beingPromoted(opinions: readonly Opinion[]): EventAddress | null {
  return opinions.find(({ promoting }) => promoting !== null)?.promoting ?? null;
}

/** Whether more than half of all `count` Sentinels name this address at the newest epoch that anyone tells. */
export function isConfirmed(address: EventAddress, opinions: readonly Opinion[], count: number): boolean {
  const newest = Math.max(...opinions.map(({ epoch }) => epoch));
  const agreeing = opinions.filter((one) => one.epoch === newest && sameAddress(one.master, address));
  return agreeing.length > count / 2;
}

/** Once a majority has answered, the others get this much longer: ms. A hung one must not delay, a fresh one count. */
const GRACE_MS = 30;

/** The Sentinels' answers, and why some gave none. */
export interface Answers {
  opinions: Opinion[];
  failures: string[];
}

export function sentinelOptions(settings: SentinelSettings): ConnectOptions[] {
  const { sentinelTls, sentinelUsername, sentinelPassword, timeoutMs = 1_000 } = settings;
  return settings.sentinels.map(({ host, port = 26_379 }) => ({
    host,
    port,
    username: sentinelUsername ?? null,
    password: sentinelPassword ?? null,
    tls: sentinelTls === true ? {} : sentinelTls || null,
    background: true,
    deadlineMs: timeoutMs,
  }));
}

/** Asks all Sentinels at once. Resolves when all have answered or failed, or soon after a majority has answered. */
export async function askSentinels(settings: SentinelSettings): Promise<Answers> {
  const answers: Answers = { opinions: [], failures: [] };
  const all = sentinelOptions(settings);
  await new Promise<void>((resolve) => {
    const heard = async (options: ConnectOptions) => {
      try {
        const opinion = await questions.ask({ options, name: settings.name });
        if (opinion !== null) answers.opinions.push(opinion);
        else answers.failures.push(`${options.host}:${options.port} knows no master ${settings.name}`);
      } catch (error) {
        answers.failures.push(explain(error));
      }
      if (answers.opinions.length + answers.failures.length === all.length) resolve();
      else if (answers.opinions.length > all.length / 2) void systemClock.sleep(GRACE_MS).then(resolve);
    };
    for (const options of all) void heard(options);
  });
  return { opinions: [...answers.opinions], failures: [...answers.failures] };
}

interface Question {
  options: ConnectOptions;
  name: string;
}

/** A caller that asks later may know more, and asks anew. */
const questions = new SharedQuestions(askOne, "at-once");

function askOne({ options, name }: Question): Promise<Opinion | null> {
  return withConnection(options, async (sentinel) => {
    const [master, address, replicas] = await sentinel.callAll([
      ["SENTINEL", "MASTER", name],
      ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
      ["SENTINEL", "REPLICAS", name],
    ]);
    const opinion = toOpinion(parseMaster(master), parseAddress(address), parseReplicas(replicas));
    if (opinion === null && master instanceof Error) throw master;
    return opinion;
  });
}
