import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import { listResumeBlockers } from "./end-sessions.ts";

it.each<[Partial<RedisStatus>, number, string[]]>([
  [{ lagBytes: 500 }, 2, []],
  [{ lagBytes: 501 }, 2, ["b is behind by more than half of repl-backlog-size"]],
  [{ lagBytes: null }, 2, ["b is not in sync"]],
  [{ link: "sync" }, 1, ["b is not in sync"]],
  [{}, 1, ["a replica has not reconnected to m yet"]],
])(
  "closes a link only if all replicas can resume: %j with %i links",
  (replica, connectedReplicas, blockers) => {
    const { snapshot } = createClusterBuilder()
      .master("m", { connectedReplicas })
      .replica("a")
      .replica("b", replica)
      .sentinels(3);
    expect(listResumeBlockers(snapshot, "m", 1_000)).toEqual(blockers);
    expect(listResumeBlockers(snapshot, "a", 1_000)).toEqual([]);
  },
);
