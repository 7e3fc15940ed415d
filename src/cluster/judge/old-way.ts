import type { Finding } from "../finding.ts";
import type { OldDoor } from "../upkeep-seen.ts";
import type { View } from "../view.ts";

/** Clients may come in as before the addresses, users or TLS were changed: somebody has to end that one day. */
export function judgeOldWay({ snapshot: { oldWay, observedAt } }: View): Finding[] {
  if (!oldWay) return [];
  const { clients, last, doors } = oldWay;
  const [first, ...others] = clients;
  const more = others.length === 0 ? "" : ` and ${others.length} more`;
  const minutes = Math.max(0, Math.floor((observedAt - last) / 60_000));
  const who =
    first === undefined
      ? `nobody ${minutes === 0 ? "does" : `has for ${minutes} min`}`
      : `${first}${more} ${others.length === 0 ? "does" : "do"}`;
  return [
    {
      code: "OLD_WAY_OPEN",
      severity: "info",
      node: null,
      message: `clients may still come in ${wayThrough(doors)}, and ${who}`,
      action:
        first === undefined
          ? "vedette up ends it once nobody has for 10 minutes"
          : "give them what vedette connect-info prints; vedette up ends it once nobody comes so any more",
    },
  ];
}

function wayThrough(doors: readonly OldDoor[]): string {
  if (doors.some(({ plain }) => plain)) return "without TLS";
  if (doors.some(({ tls }) => tls !== undefined)) return "with TLS";
  return doors.length > 0 ? "at the old addresses" : "as the users of before";
}
