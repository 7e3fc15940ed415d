import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { findStrandedReplicas } from "./server-build.ts";

it.each(["8.8.0", "99.0.0"])(
  "finds the disconnected replicas that may not load the data of %s",
  (version) => {
    const { snapshot } = createClusterBuilder()
      .master("redis-master", { version })
      .replica("redis-slave-1", { version: "7.0.15", link: "down" })
      .replica("redis-slave-2", { version: "7.0.15" })
      .replica("redis-slave-3", { version, link: "down" })
      .sentinels(3);
    expect(findStrandedReplicas(snapshot)).toEqual(["redis-slave-1"]);
    expect(findStrandedReplicas({ ...snapshot, master: null })).toEqual([]);
  },
);
