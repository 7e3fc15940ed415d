import { Readable } from "node:stream";
import { explain, VedetteError } from "../../errors.ts";
import { ALERTMANAGER_USER } from "../../render/alertmanager.ts";
import { textWithin } from "../../runtimes/text-within.ts";
import type { WayKind } from "../../topology/monitoring.ts";

/** How long it may take to answer: ms. */
const ASK_MS = 5_000;
/** At its port somebody else may listen: bytes. */
const MOST_ANSWERED = 4 * 1024 * 1024;

/** Alertmanager's attempts on all ways of one kind since it was started. */
export interface Attempts {
  made: number;
  failed: number;
  /** Messages that it has given up. */
  givenUp: number;
}

export type AttemptsByKind = Partial<Record<WayKind, Attempts>>;

/** Questions to the Alertmanager of a cluster. Throws VedetteError when it does not answer, or not as it should. */
export class AlertmanagerApi {
  constructor(
    readonly url: string,
    private readonly password: string,
  ) {}

  async attempts(): Promise<AttemptsByKind> {
    return attemptsIn(await this.ask("/metrics"));
  }

  /** Whether it was told of an alert with this label. */
  async knows(label: string, value: string): Promise<boolean> {
    return (
      (await this.ask(`/api/v2/alerts?filter=${encodeURIComponent(`${label}="${value}"`)}`)).trim() !== "[]"
    );
  }

  private async ask(path: string): Promise<string> {
    const doing = `asking Alertmanager at ${this.url}`;
    try {
      const login = Buffer.from(`${ALERTMANAGER_USER}:${this.password}`).toString("base64");
      const answer = await fetch(`${this.url}${path}`, {
        headers: { authorization: `Basic ${login}` },
        signal: AbortSignal.timeout(ASK_MS),
      });
      const body = await textWithin(Readable.from(answer.body ?? []), MOST_ANSWERED);
      if (answer.ok) return body;
      throw new VedetteError(`it answers ${answer.status} ${body.trim().slice(0, 200)}`);
    } catch (cause) {
      throw new VedetteError(`${doing}: ${explain(cause)}`, { cause, next: "vedette up, then vedette ps" });
    }
  }
}

const COUNTERS: Record<string, keyof Attempts> = {
  notification_requests_total: "made",
  notification_requests_failed_total: "failed",
  notifications_failed_total: "givenUp",
};

/** Newer ones count by reason and receiver, too. */
export function attemptsIn(metrics: string): AttemptsByKind {
  const found: AttemptsByKind = {};
  for (const [, name = "", kind = "", value] of metrics.matchAll(
    /^alertmanager_(\w+)\{(?:[^}]*,)?integration="(webhook|email|slack)"[^}]*\} (\S+)$/gm,
  )) {
    const counter = COUNTERS[name];
    if (counter === undefined) continue;
    const of = (found[kind as WayKind] ??= { made: 0, failed: 0, givenUp: 0 });
    of[counter] += Number(value);
  }
  return found;
}
