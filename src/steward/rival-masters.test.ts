import { describe, expect, it } from "vitest";
import type { RedisSeen } from "../cluster/snapshot.ts";
import { seedCluster } from "../../test/kit/cluster.ts";
import {
  decided,
  obeyed,
  replacedMasters,
  seen,
  unseen,
  decisionOf,
  type RivalMasters,
} from "./rival-masters.ts";

const built = seedCluster();
const { topology } = built;
const NODES = topology.redis.nodes.map(({ id }) => id);
const [A = "", B = "", C = "", D = ""] = NODES;

type Event =
  | { named: string; epoch: number }
  | { looks: Record<string, Partial<RedisSeen>>; naming?: string; epoch?: number }
  | { obeys: string };

const MASTER = { state: "up", role: "master", fenced: false } as const;
const REPLICA = { state: "up", role: "replica", fenced: false } as const;
const SILENT = { state: "unreachable", role: null } as const;

function look(changes: Record<string, Partial<RedisSeen>>): RedisSeen[] {
  return built.snapshot.nodes.map((node) => ({ ...node, ...SILENT, ...changes[node.node] }));
}

function after(first: RivalMasters, events: Event[]): string[] {
  const last = events.reduce((rivals, event) => {
    if ("named" in event) return decided(rivals, { master: event.named, epoch: event.epoch });
    if ("obeys" in event) return obeyed(rivals, event.obeys);
    const master = { ...built.at(event.naming ?? A), node: event.naming ?? A };
    return seen(rivals, { nodes: look(event.looks), master, epoch: event.epoch ?? null });
  }, first);
  return replacedMasters(last);
}

const WELL = { looks: { [A]: MASTER, [B]: REPLICA, [C]: REPLICA, [D]: REPLICA } };

describe("replaced masters are", () => {
  it.each<[string, Event[], string[]]>([
    ["nobody while the master is master", [WELL], []],
    ["a master that froze and was replaced", [WELL, { looks: {} }, { named: B, epoch: 2 }], [A]],
    ["a living master that was replaced", [WELL, { named: B, epoch: 2 }, { looks: { [A]: MASTER } }], [A]],
    [
      "nobody who was promoted before a majority has heard of it",
      [WELL, { looks: { [B]: MASTER, [C]: REPLICA } }],
      [],
    ],
    [
      "whoever was promoted by an attempt that another one overtook",
      [WELL, { looks: { [A]: REPLICA, [B]: MASTER, [C]: REPLICA } }, { named: C, epoch: 3 }],
      [B],
    ],
    [
      "each of two that froze one after the other",
      [WELL, { looks: {} }, { named: B, epoch: 2 }, { named: C, epoch: 3 }],
      [A, B],
    ],
    [
      "a master that froze right after its start",
      [
        { looks: { [A]: { ...MASTER, fenced: true }, [B]: REPLICA, [C]: REPLICA, [D]: REPLICA } },
        { named: B, epoch: 2 },
      ],
      [A],
    ],
    [
      "a master that froze after a look from before its promotion",
      [WELL, { named: B, epoch: 2 }, WELL, { looks: { [A]: REPLICA } }, { named: C, epoch: 3 }],
      [B],
    ],
    [
      "nobody whom somebody else has made a replica",
      [
        WELL,
        { named: B, epoch: 2 },
        { looks: { [A]: REPLICA, [B]: REPLICA }, naming: B },
        { named: C, epoch: 3 },
      ],
      [],
    ],
    ["nobody who gave way", [WELL, { named: B, epoch: 2 }, { obeys: A }], []],
    [
      "nobody who ended: it asks before it starts",
      [WELL, { named: B, epoch: 2 }, { looks: { [A]: { state: "down", role: null } } }],
      [],
    ],
    [
      "nobody who is held back by safe start",
      [WELL, { named: B, epoch: 2 }, { looks: { [A]: { ...MASTER, fenced: true } } }],
      [],
    ],
    [
      "nobody on the word of Sentinels that have lost their state",
      [WELL, { named: B, epoch: 2 }, { obeys: A }, { named: A, epoch: 0 }],
      [],
    ],
  ])("%s", (_, events, expected) => {
    expect(after(unseen(NODES, { master: A, epoch: 1 }), events)).toEqual(expected);
  });

  it("for a new steward everybody who is silent and may have been master when the record was written", () => {
    const first = unseen(NODES, { master: A, epoch: 1 });
    expect(after(first, [{ looks: { [B]: MASTER, [C]: REPLICA } }, { named: B, epoch: 2 }])).toContain(A);
  });

  it("for a new steward nobody who was replaced in the meantime, and follows", () => {
    const first = unseen(NODES, { master: A, epoch: 1 });
    const looks = { [A]: REPLICA, [B]: MASTER, [C]: REPLICA, [D]: REPLICA };
    expect(
      after(first, [
        { looks, naming: B, epoch: 2 },
        { named: B, epoch: 2 },
      ]),
    ).toEqual([]);
    expect(
      after(first, [
        { looks, naming: B, epoch: 0 },
        { named: B, epoch: 2 },
      ]),
    ).toEqual([A]);
  });

  it("nobody without a record: the first decision that is seen may be older than the master", () => {
    expect(after(unseen(NODES, null), [{ looks: { [B]: MASTER } }, { named: A, epoch: 0 }])).toEqual([]);
  });
});

describe("a decision", () => {
  const says = (id: string, epoch: number | null) => ({ master: built.at(id), epoch });
  const silent = { master: null, epoch: null };

  it.each([
    ["is what a majority names", [says(B, 2), says(B, 2), says(A, 1)], { master: B, epoch: 2 }],
    ["is there while one is silent", [says(B, 2), silent, says(B, 2)], { master: B, epoch: 2 }],
    ["is not what one says", [says(B, 2), silent, silent], null],
    ["is not what they all said before one heard better", [says(A, 1), says(A, 1), says(B, 2)], null],
    [
      "is there when its leader has not counted it yet",
      [says(B, 1), says(B, 2), silent],
      { master: B, epoch: 2 },
    ],
  ])("%s", (_, said, decision) => {
    expect(decisionOf(topology, said)).toEqual(decision);
  });
});
