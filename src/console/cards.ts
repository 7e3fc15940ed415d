import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { lostSentence } from "../cluster/judge/lost-writes.ts";
import { restoreProved } from "../operations/history/last-tried.ts";
import type { BackupsKept } from "../operations/backup/kept/safety.ts";
import { longest, lengthInWords } from "../operations/history/gaps.ts";
import { nice } from "./axis.ts";
import { valueOf } from "./beside.ts";
import { tile, type Html } from "./html.ts";
import { rolesSince } from "./story.ts";
import { moment } from "./times.ts";
import type { Seen } from "./watch.ts";

/** Of clients that do what they should not: so many are named. */
const MOST = 5;

/** The card on the service that clients get. */
export function clientsCard(seen: Seen): Html {
  const { snapshot, answerMs } = seen;
  const midnight = new Date(snapshot.observedAt).setHours(0, 0, 0, 0);
  const gap = longest(rolesSince(seen, midnight).gaps);
  const { refused = [], astray = [] } = valueOf(seen.clients) ?? {};
  const count = refused.reduce((sum, each) => sum + each.count, 0);
  const [most] = refused;
  const connected = snapshot.nodes.reduce((sum, { clients }) => sum + (clients ?? 0), 0);
  return html`<section class="card">
    <h2>Clients</h2>
    <div class="tiles">
      ${tile(answer(answerMs), "for the master's answer to a write")}
      ${tile(gap === null ? "none" : lengthInWords(gap), "longest time without writes today")}
      ${tile(`${count}`, most === undefined ? "commands refused in the last hour" : `refused in the last hour, most with ${most.why} at ${most.node}`, count > 0 ? " bad" : "")}
      ${tile(`${connected}`, "connections to the nodes, Sentinels and replicas among them")}
    </div>
    ${astray
      .slice(0, MOST)
      .map(
        ({ node, client, command }) =>
          html`<p class="note">
            ${client} writes (${command}) to ${node}, which is a replica and refuses. It has to ask the
            Sentinels who is master, and connect anew on READONLY: <code>vedette connect-info</code>
          </p>`,
      )}
    ${astray.length > MOST ? html`<p class="soft">${astray.length - MOST} more do so.</p>` : null}
  </section>`;
}

/** More exactly it would be another one each second, and say no more. */
function answer(ms: number | null): string {
  return ms === null ? "none" : `under ${nice(Math.max(5, ms))} ms`;
}

/** The card on the data that is left when all machines are gone, and on the writes that are lost already. */
export function safetyCard({ snapshot, history, backups }: Seen): Html {
  const { observedAt: now, lostWrites = [], lostWritesUnread = [] } = snapshot;
  const drops = lostWrites.length + lostWritesUnread.length;
  const ago = (time: number | null, never: string) =>
    time === null ? never : `${prettyMs(Math.max(0, now - time), { compact: true, verbose: true })} ago`;
  const proved = restoreProved(history);
  const kept = valueOf(backups);
  return html`<section class="card">
    <h2>Is my data safe?</h2>
    <div class="tiles">
      ${kept === null ? null : tile(ago(kept.newestGood, "none"), "last backup that was loaded and whole", kept.newestGood === null ? " bad" : "", true)}
      ${kept === null ? null : tile(kept.oldestGood === null ? "nowhere" : moment(kept.oldestGood, now), reach(kept, now), "", true)}
      ${tile(ago(proved, "never"), "last restore that was practised and passed", "", true)}
      ${tile(["none", "once"][drops] ?? `${drops} times`, "writes dropped by a failover, and not put back yet", drops > 0 ? " bad" : "", true)}
    </div>
    ${backups === null ? html`<p class="soft">The list of backups is being read.</p>` : null}
    ${backups !== null && "failed" in backups ? html`<p class="note">The list of backups cannot be read: ${backups.failed}. <code>vedette backup list</code> tries it again.</p>` : null}
    ${kept !== null && kept.newestGood === null ? html`<p class="note">What is deleted by mistake is gone, for replicas delete it, too. <code>vedette backup</code> makes a backup and proves it; <code>backup.schedule</code> in vedette.yaml has one made each night.</p>` : null}
    ${kept !== null && kept.unreadable > 0 ? html`<p class="note">${kept.unreadable} backups cannot be read: <code>vedette backup list</code> says why.</p>` : null}
    ${proved === null ? html`<p class="soft">A backup that was never restored is a hope: <code>vedette drill restore --sandbox</code> practises it on a copy.</p>` : null}
    ${lostWrites.map((lost) => html`<p class="note">${lostSentence(lost)}: <code>vedette lost-writes ${lost.id}</code></p>`)}
    ${lostWritesUnread.map(({ id, node }) => html`<p class="note">The record of dropped writes of ${node} cannot be read: <code>vedette lost-writes ${id}</code></p>`)}
  </section>`;
}

function reach({ anyMoment }: BackupsKept, now: number): string {
  if (anyMoment === null) return "is how far back one can go, backup by backup";
  return `is how far back one can go; to any second from ${moment(anyMoment.from, now)} to ${moment(anyMoment.until, now)}`;
}
