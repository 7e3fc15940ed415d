import { describe, expect, it } from "vitest";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import {
  applyPendingFailovers,
  applySentinelMajorityMaster,
  markMasterDemoted,
  listReplacedMasters,
  applySnapshotToMasterState,
  createStaleMasterState,
  getSentinelMajorityMaster,
  type StaleMasterState,
} from "./stale-master-decision.ts";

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
    if ("named" in event)
      return applySentinelMajorityMaster(state, { master: event.named, epoch: event.epoch });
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

describe("tracking replaced masters", () => {
  it.each<[string, Event[], string[]]>([
    ["no node while the master is unchanged", [HEALTHY], []],
    ["a master that froze and was replaced", [HEALTHY, { looks: {} }, { named: B, epoch: 2 }], [A]],
    [
      "a running master that was replaced",
      [HEALTHY, { named: B, epoch: 2 }, { looks: { [A]: MASTER } }],
      [A],
    ],
    [
      "no node if a promotion is not yet known to a majority",
      [HEALTHY, { looks: { [B]: MASTER, [C]: REPLICA } }],
      [],
    ],
    [
      "a node promoted by a failover attempt that was superseded",
      [HEALTHY, { looks: { [A]: REPLICA, [B]: MASTER, [C]: REPLICA } }, { named: C, epoch: 3 }],
      [B],
    ],
    [
      "both masters if two froze in succession",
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
      "a master that froze after a snapshot that predates its promotion",
      [HEALTHY, { named: B, epoch: 2 }, HEALTHY, { looks: { [A]: REPLICA } }, { named: C, epoch: 3 }],
      [B],
    ],
    [
      "no node if the old master was demoted externally",
      [
        HEALTHY,
        { named: B, epoch: 2 },
        { looks: { [A]: REPLICA, [B]: REPLICA }, naming: B },
        { named: C, epoch: 3 },
      ],
      [],
    ],
    ["no node if the old master stepped down", [HEALTHY, { named: B, epoch: 2 }, { obeys: A }], []],
    [
      "no node if the old master exited, since it queries the Sentinels on start",
      [HEALTHY, { named: B, epoch: 2 }, { looks: { [A]: { state: "down", role: null } } }],
      [],
    ],
    [
      "no node if the old master is fenced by safe start",
      [HEALTHY, { named: B, epoch: 2 }, { looks: { [A]: { ...MASTER, fenced: true } } }],
      [],
    ],
    [
      "no node if the decision comes from Sentinels that lost their state",
      [HEALTHY, { named: B, epoch: 2 }, { obeys: A }, { named: A, epoch: 0 }],
      [],
    ],
  ])("lists %s", (_, events, expected) => {
    expect(listReplacedAfter(createStaleMasterState(NODES, { master: A, epoch: 1 }), events)).toEqual(
      expected,
    );
  });

  it("lists an unreachable node that may have been master before the supervisor started", () => {
    const initial = createStaleMasterState(NODES, { master: A, epoch: 1 });
    expect(
      listReplacedAfter(initial, [{ looks: { [B]: MASTER, [C]: REPLICA } }, { named: B, epoch: 2 }]),
    ).toContain(A);
  });

  it("omits a master that was replaced and demoted before the supervisor started", () => {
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

  it("lists no node without a recorded decision, because the first one observed may be outdated", () => {
    expect(
      listReplacedAfter(createStaleMasterState(NODES, null), [
        { looks: { [B]: MASTER } },
        { named: A, epoch: 0 },
      ]),
    ).toEqual([]);
  });
});

describe("the Sentinels' majority decision", () => {
  const reply = (id: string, epoch: number | null) => ({ master: built.getAddress(id), epoch });
  const noReply = { master: null, epoch: null };

  it.each([
    [
      "returns the master that a majority reports",
      [reply(B, 2), reply(B, 2), reply(A, 1)],
      { master: B, epoch: 2 },
    ],
    ["tolerates one unreachable Sentinel", [reply(B, 2), noReply, reply(B, 2)], { master: B, epoch: 2 }],
    ["returns null if only one Sentinel replies", [reply(B, 2), noReply, noReply], null],
    ["returns null if a minority has a newer epoch", [reply(A, 1), reply(A, 1), reply(B, 2)], null],
    [
      "uses the highest epoch if the leader has not updated its own yet",
      [reply(B, 1), reply(B, 2), noReply],
      { master: B, epoch: 2 },
    ],
  ])("%s", (_, replies, decision) => {
    expect(getSentinelMajorityMaster(topology, replies)).toEqual(decision);
  });
});

it.each<[string, Partial<FailoverEntry>[], string, string[]]>([
  ["continues the demotion of an unreachable old master", [{}], "unreachable", [A]],
  ["ignores an old master that responds, because it may be a new candidate", [{}], "up", []],
  ["ignores an old master that has rejoined", [{ state: "closed" }], "unreachable", []],
  ["ignores an old master that was promoted again", [{}, { from: B, to: A }], "unreachable", []],
])("a restarted supervisor %s", (_, entries, state, expected) => {
  const log = entries.map((fields, index) =>
    createFailoverEntry("", 0, { epoch: index + 1, from: A, to: B, ...fields }),
  );
  const nodes = [A, C].map((node) => ({ node, state }) as RedisStatus);
  const initial = createStaleMasterState(NODES, { master: B, epoch: 1 });
  expect(listReplacedMasters(applyPendingFailovers(initial, log, { nodes }))).toEqual(expected);
});
