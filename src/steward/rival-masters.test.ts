import { describe, expect, it } from "vitest";
import type { RedisStatus } from "../cluster/snapshot.ts";
import { buildDefaultCluster } from "../../test/kit/cluster.ts";
import {
  applyMasterDecision,
  markMasterDemoted,
  listReplacedMasters,
  applySnapshotToMasterState,
  createStaleMasterState,
  getMajorityDecision,
  type StaleMasterState,
} from "./rival-masters.ts";

const built = buildDefaultCluster();
const { topology } = built;
const NODES = topology.redis.nodes.map(({ id }) => id);
const [A = "", B = "", C = "", D = ""] = NODES;

type Event =
  | { named: string; epoch: number }
  | { looks: Record<string, Partial<RedisStatus>>; naming?: string; epoch?: number }
  | { obeys: string };

const MASTER = { state: "up", role: "master", fenced: false } as const;
const REPLICA = { state: "up", role: "replica", fenced: false } as const;
const UNREACHABLE = { state: "unreachable", role: null } as const;

function buildNodes(changes: Record<string, Partial<RedisStatus>>): RedisStatus[] {
  return built.snapshot.nodes.map((node) => ({ ...node, ...UNREACHABLE, ...changes[node.node] }));
}

function listReplacedAfter(initial: StaleMasterState, events: Event[]): string[] {
  const last = events.reduce((state, event) => {
    if ("named" in event) return applyMasterDecision(state, { master: event.named, epoch: event.epoch });
    if ("obeys" in event) return markMasterDemoted(state, event.obeys);
    const master = { ...built.getAddress(event.naming ?? A), node: event.naming ?? A };
    return applySnapshotToMasterState(state, {
      nodes: buildNodes(event.looks),
      master,
      epoch: event.epoch ?? null,
    });
  }, initial);
  return listReplacedMasters(last);
}

const HEALTHY = { looks: { [A]: MASTER, [B]: REPLICA, [C]: REPLICA, [D]: REPLICA } };

describe("replaced masters are", () => {
  it.each<[string, Event[], string[]]>([
    ["nobody while the master is master", [HEALTHY], []],
    ["a master that froze and was replaced", [HEALTHY, { looks: {} }, { named: B, epoch: 2 }], [A]],
    ["a living master that was replaced", [HEALTHY, { named: B, epoch: 2 }, { looks: { [A]: MASTER } }], [A]],
    [
      "nobody who was promoted before a majority has heard of it",
      [HEALTHY, { looks: { [B]: MASTER, [C]: REPLICA } }],
      [],
    ],
    [
      "whoever was promoted by an attempt that another one overtook",
      [HEALTHY, { looks: { [A]: REPLICA, [B]: MASTER, [C]: REPLICA } }, { named: C, epoch: 3 }],
      [B],
    ],
    [
      "each of two that froze one after the other",
      [HEALTHY, { looks: {} }, { named: B, epoch: 2 }, { named: C, epoch: 3 }],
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
      [HEALTHY, { named: B, epoch: 2 }, HEALTHY, { looks: { [A]: REPLICA } }, { named: C, epoch: 3 }],
      [B],
    ],
    [
      "nobody whom somebody else has made a replica",
      [
        HEALTHY,
        { named: B, epoch: 2 },
        { looks: { [A]: REPLICA, [B]: REPLICA }, naming: B },
        { named: C, epoch: 3 },
      ],
      [],
    ],
    ["nobody who gave way", [HEALTHY, { named: B, epoch: 2 }, { obeys: A }], []],
    [
      "nobody who ended: it asks before it starts",
      [HEALTHY, { named: B, epoch: 2 }, { looks: { [A]: { state: "down", role: null } } }],
      [],
    ],
    [
      "nobody who is held back by safe start",
      [HEALTHY, { named: B, epoch: 2 }, { looks: { [A]: { ...MASTER, fenced: true } } }],
      [],
    ],
    [
      "nobody on the word of Sentinels that have lost their state",
      [HEALTHY, { named: B, epoch: 2 }, { obeys: A }, { named: A, epoch: 0 }],
      [],
    ],
  ])("%s", (_, events, expected) => {
    expect(listReplacedAfter(createStaleMasterState(NODES, { master: A, epoch: 1 }), events)).toEqual(
      expected,
    );
  });

  it("for a new steward everybody who is silent and may have been master when the record was written", () => {
    const initial = createStaleMasterState(NODES, { master: A, epoch: 1 });
    expect(
      listReplacedAfter(initial, [{ looks: { [B]: MASTER, [C]: REPLICA } }, { named: B, epoch: 2 }]),
    ).toContain(A);
  });

  it("for a new steward nobody who was replaced in the meantime, and follows", () => {
    const initial = createStaleMasterState(NODES, { master: A, epoch: 1 });
    const statuses = { [A]: REPLICA, [B]: MASTER, [C]: REPLICA, [D]: REPLICA };
    expect(
      listReplacedAfter(initial, [
        { looks: statuses, naming: B, epoch: 2 },
        { named: B, epoch: 2 },
      ]),
    ).toEqual([]);
    expect(
      listReplacedAfter(initial, [
        { looks: statuses, naming: B, epoch: 0 },
        { named: B, epoch: 2 },
      ]),
    ).toEqual([A]);
  });

  it("nobody without a record: the first decision that is seen may be older than the master", () => {
    expect(
      listReplacedAfter(createStaleMasterState(NODES, null), [
        { looks: { [B]: MASTER } },
        { named: A, epoch: 0 },
      ]),
    ).toEqual([]);
  });
});

describe("a decision", () => {
  const reply = (id: string, epoch: number | null) => ({ master: built.getAddress(id), epoch });
  const noReply = { master: null, epoch: null };

  it.each([
    ["is what a majority names", [reply(B, 2), reply(B, 2), reply(A, 1)], { master: B, epoch: 2 }],
    ["is there while one is silent", [reply(B, 2), noReply, reply(B, 2)], { master: B, epoch: 2 }],
    ["is not what one says", [reply(B, 2), noReply, noReply], null],
    ["is not what they all said before one heard better", [reply(A, 1), reply(A, 1), reply(B, 2)], null],
    [
      "is there when its leader has not counted it yet",
      [reply(B, 1), reply(B, 2), noReply],
      { master: B, epoch: 2 },
    ],
  ])("%s", (_, replies, decision) => {
    expect(getMajorityDecision(topology, replies)).toEqual(decision);
  });
});
