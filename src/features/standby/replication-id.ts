import { createHash } from "node:crypto";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";

// A fed node's replication ID is a prefix, a digest of its chain, and the offset at which that chain's commands begin.

/** Must match assets/lib/standby.sh. */
const PREFIX = "ba5efeed";
const DIGEST_DIGITS = 18;
const OFFSET_DIGITS = 14;

/** The offset after a base file. A replica that has lost its position reports 0 or 1, and keeps its ID. */
export const FIRST_OFFSET = 1_000;

type ChainIdentity = Pick<ArchiveChain, "id" | "base">;

/** Returns the replication ID under which a chain's commands begin at `startOffset`. */
export function formatReplicationId(chain: ChainIdentity, startOffset: number): string {
  const { head, mask } = hashChain(chain);
  return head + (BigInt(startOffset) ^ mask).toString(16).padStart(OFFSET_DIGITS, "0");
}

/** Returns the offset at which the chain's commands begin, or null if the ID belongs to another history. */
export function parseStartOffset(chain: ChainIdentity, replId: string): number | null {
  const { head, mask } = hashChain(chain);
  if (!/^[0-9a-f]{40}$/.test(replId) || !replId.startsWith(head)) return null;
  return Number(BigInt(`0x${replId.slice(head.length)}`) ^ mask);
}

/** Returns true if a feeder has issued the ID. */
export function isFedReplicationId(replId: string | null): boolean {
  return replId?.startsWith(PREFIX) === true;
}

/** The mask hides leading zeros. Redis would compress them in an RDB file, where the start script must read the ID. */
function hashChain({ id, base }: ChainIdentity): { head: string; mask: bigint } {
  const digest = createHash("sha256").update(`${id} ${base.sha256}`).digest("hex");
  return { head: PREFIX + digest.slice(0, DIGEST_DIGITS), mask: BigInt(`0x${digest.slice(-OFFSET_DIGITS)}`) };
}
