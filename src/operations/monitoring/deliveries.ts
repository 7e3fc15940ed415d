import type { Failure } from "../../runtimes/logs/deliveries.ts";
import type { Way, WayKind } from "../../topology/monitoring.ts";
import type { Attempts, AttemptsByKind } from "./alertmanager.ts";

const NONE: Attempts = { made: 0, failed: 0, givenUp: 0 };

/** The attempts made on ways of a kind between two looks. Alertmanager counts anew when it is started. */
function since(before: AttemptsByKind, now: AttemptsByKind, kind: WayKind) {
  const last = now[kind] ?? NONE;
  const known = before[kind] ?? NONE;
  const first = last.made < known.made ? NONE : known;
  return {
    handedOver: last.made - last.failed - (first.made - first.failed),
    givenUp: last.givenUp - first.givenUp,
  };
}

/**
 * The kinds of ways on which messages are given up. Only a message that was handed over shows that a way is open again: with none
 * since the last look, nothing has changed.
 *
 * @param closed the same at the last look
 */
export function closedKinds(
  closed: ReadonlySet<WayKind>,
  ways: readonly Way[],
  before: AttemptsByKind,
  now: AttemptsByKind,
): Set<WayKind> {
  const kinds = new Set(ways.map(({ kind }) => kind));
  return new Set(
    [...kinds].filter((kind) => {
      const { handedOver, givenUp } = since(before, now, kind);
      if (handedOver >= ways.filter((each) => each.kind === kind).length) return false;
      return givenUp > 0 || closed.has(kind);
    }),
  );
}

/** The outcome of one message to everybody, on one way. */
export type Delivery = Way & { state: "delivered" | "failed" | "open"; why: string | null };

/** Alertmanager counts by kind what it hands over, and its log has by way what it does not. */
export function deliveriesOf(
  ways: readonly Way[],
  before: AttemptsByKind,
  now: AttemptsByKind,
  failures: ReadonlyMap<string, Failure>,
): Delivery[] {
  return ways.map((way) => {
    const same = ways.filter(({ kind }) => kind === way.kind);
    const failing = same.filter(({ id }) => failures.has(id)).length;
    const { handedOver } = since(before, now, way.kind);
    const failure = failures.get(way.id);
    const isThere = handedOver >= same.length - (failure === undefined ? failing : 0);
    if (isThere) return { ...way, state: "delivered", why: null };
    return { ...way, state: failure?.final === true ? "failed" : "open", why: failure?.why ?? null };
  });
}

export function deliveriesJson(cluster: string, deliveries: readonly Delivery[]) {
  return {
    schema: 1,
    cluster,
    ways: deliveries.map(({ id, name, state, why }) => ({ id, name, delivered: state === "delivered", why })),
  };
}
