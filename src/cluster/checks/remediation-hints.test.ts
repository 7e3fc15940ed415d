import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { parseExitError } from "../advice/failure-cause.ts";

/**
 * Returns the suggested actions for a node that keeps exiting with this log error: first as a replica of a
 * healthy master, then as the only node.
 */
function getActions(
  exitError: string,
  runtime: "local" | "docker" | "kubernetes" = "local",
  appendOnly = true,
) {
  const status = {
    ...createUnreachableStatus("down"),
    isInBackoff: true,
    logErrors: { exit: parseExitError(exitError) },
  };
  const withHealthyMaster = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", status, { appendOnly })
    .sentinels(3);
  const singleNode = createClusterBuilder().master("redis-master", status, { appendOnly }).sentinels(3);
  return [withHealthyMaster, singleNode].map(({ topology, snapshot }) => {
    const found = evaluateFindings({ ...topology, runtime }, snapshot).find(
      ({ code }) => code === "NODE_CRASH_LOOP",
    );
    return found?.action ?? "";
  });
}

describe("intact data that the server cannot load", () => {
  it.each([
    ["Can't handle RDB format version 12", "reinstall the newer Redis version that wrote the data"],
    ["Unknown command 'HPEXPIREAT' reading the append only file a.incr.aof", "that supports HPEXPIREAT"],
    [
      "The RDB file contains AUX module data I can't load: no matching module 'ft_index0'",
      "module that provides ft_index0",
    ],
    [
      "Internal error in RDB reading offset 0, function at rdb.c:2628 -> The RDB file contains module data I can't load: no matching module type 'ReJSON-RL'",
      "load the module that provides ReJSON-RL",
    ],
    [
      "FATAL: Data file was created with a Redis server configured to handle more than 16 databases. Exiting",
      "set redis.config.databases back to its previous value",
    ],
  ])("never suggests replacing the data after: %s", (logError, expected) => {
    for (const action of [...getActions(logError), ...getActions(logError, "local", false)]) {
      expect(action).toContain(expected);
      expect(action).toMatch(/then run vedette up; the data is intact$/);
      expect(action).not.toMatch(/reinit|restore|redis-check|copy|empty/);
    }
  });

  it("suggests a newer image with the Docker runtime", () => {
    expect(getActions("Can't handle RDB format version 12", "docker")[0]).toContain("set images.redis to");
  });
});

describe("corrupt data", () => {
  const [CORRUPT_AOF, CORRUPT_BASE] = [
    "Bad file format reading the append only file appendonly.aof.2.incr.aof",
    "Internal error in RDB reading offset 0, function at rdb.c:3241 -> Unexpected EOF reading RDB file",
  ];

  it("suggests a reinit for a replica", () => {
    expect(getActions(CORRUPT_AOF)[0]).toBe("vedette reinit redis-slave-1");
  });

  it("suggests keeping a copy before repairing or restoring the only node", () => {
    expect(getActions(CORRUPT_AOF)[1]).toMatch(
      /^cp -a (\S+\/appendonlydir) \1\.damaged && redis-check-aof --fix \1\/appendonly\.aof\.manifest,.* then run vedette start redis-master$/,
    );
    expect(getActions(CORRUPT_AOF, "docker")[1]).toMatch(
      /^docker run .* sh -c 'cp -a (\S+) \1\.damaged && redis-check-aof --fix /,
    );
    expect(getActions(CORRUPT_AOF, "kubernetes")[1]).toMatch(
      /^kubectl exec -it \S+ -c redis -- sh -c 'cp -a (\S+) \1\.damaged && redis-check-aof --fix /,
    );
    expect(getActions(CORRUPT_AOF)[1]).toContain(
      "as Valkey 9.1 does, pass it the last file that the manifest lists",
    );
    expect(getActions(CORRUPT_BASE)[1]).toMatch(
      /^run vedette restore latest, which keeps a copy of the corrupt data/,
    );
    expect(getActions(CORRUPT_AOF, "local", false)[1]).toMatch(/^run vedette restore latest/);
  });
});

type ClusterBuilder = ReturnType<typeof createClusterBuilder>;

const createWaitingStatus = (reason: string) => createUnreachableStatus("waiting", reason);

function getAction(builder: ClusterBuilder, code = "NODE_WAITING"): string | undefined {
  return evaluateFindings(builder.topology, builder.snapshot).find((each) => each.code === code)?.action;
}

it("does not suggest a plain start for a master that waits in safe start", () => {
  const held = createClusterBuilder()
    .master("redis-master", createWaitingStatus("a restart hold prevents it from starting as master"))
    .down("redis-slave-1")
    .sentinels(3);
  expect(getAction(held, "MASTER_DOWN")).toMatch(/^vedette sentinel-status; if the node keeps waiting, /);
});

it("suggests restoring the quorum instead of forcing a master when Sentinels are down", () => {
  const withOneSentinel = () =>
    createClusterBuilder()
      .master(
        "redis-master",
        createWaitingStatus("only 1 of 3 Sentinels are responding; 2 are required to identify the master"),
      )
      .replica("redis-slave-1")
      .sentinels(1)
      .reportedMaster(null);
  expect(getAction(withOneSentinel().sentinels(2, { up: false, pid: null }))).toMatch(
    /^vedette up; the node continues starting automatically/,
  );
  expect(getAction(withOneSentinel().sentinels(2, { up: false }))).toMatch(
    /^vedette restart redis-sentinel-2, then vedette restart redis-sentinel-3; /,
  );
});

it("does not suggest forcing an empty node to be master", () => {
  const empty = createClusterBuilder()
    .master("redis-master", { ...createWaitingStatus("it has no data"), cause: "empty-data" })
    .replica("redis-slave-1", { priority: 0 })
    .sentinels(3);
  expect(getAction(empty, "MASTER_DOWN")).toBe("vedette up --force-master redis-slave-1");
});
