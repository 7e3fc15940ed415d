import prettyBytes from "pretty-bytes";
import { finding, type Finding } from "../finding.ts";
import type { LostWritesSeen, UnreadLostWrites } from "../upkeep-seen.ts";
import type { View } from "../view.ts";

/** `1 write (80 B)` */
export function lostAmount({
  commands,
  gone,
  bytes,
}: Pick<LostWritesSeen, "commands" | "gone" | "bytes">): string {
  if (commands !== null) return `${writes(commands)} (${prettyBytes(bytes)})`;
  return gone > 0 ? `at least ${writes(gone)}` : "perhaps writes";
}

function writes(count: number): string {
  return `${count} ${count === 1 ? "write" : "writes"}`;
}

/** `redis-slave-1 took over without 1 write (80 B) of redis-master` */
export function lostSentence(
  lost: Pick<LostWritesSeen, "node" | "to" | "commands" | "gone" | "bytes">,
): string {
  const { node, to, commands, gone } = lost;
  return commands === null && gone === 0
    ? `${to} took over from ${node}, which may have had writes that it alone had`
    : `${to} took over without ${lostAmount(lost)} of ${node}`;
}

/** Redis says nothing of writes that it drops, and their clients were told that they are done. */
export function judgeLostWrites({ snapshot: { lostWrites = [], lostWritesUnread = [] } }: View): Finding[] {
  return [...lostWrites.map(dropped), ...lostWritesUnread.map(unreadRecord)];
}

function dropped(lost: LostWritesSeen): Finding {
  const { id, node, commands, gone, cause, advice } = lost;
  const kept = commands !== null;
  const fate = kept || gone > 0 ? `, which are ${kept ? "kept" : "gone"}` : "";
  return finding("WRITES_DROPPED", "warning", node, {
    message: `${lostSentence(lost)}${fate}: ${cause}`,
    action: kept
      ? `vedette lost-writes ${id} shows them, with --apply puts them back, with --forget deletes them; ${advice}`
      : `vedette lost-writes ${id} --forget ends this message: nothing of them can be put back; ${advice}`,
  });
}

/** Without its record nobody knows which keys were written to since, so nothing is put back. */
export function unreadRecord({ id, node, why }: UnreadLostWrites): Finding {
  return finding("WRITES_DROPPED", "warning", node, {
    message: `a failover has dropped writes of ${node}, which cannot be shown or put back: ${why}`,
    action: `make that file readable; if it is damaged, vedette lost-writes ${id} --export FILE saves them, --forget deletes them`,
  });
}
