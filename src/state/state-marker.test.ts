import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { UsageError } from "../base/errors.ts";
import type { Topology } from "../config/topology.ts";
import { getStatePaths } from "./state-paths.ts";
import {
  assertStateDirUsable,
  getPreviousStateDir,
  hasChangedAddresses,
  getBackupOrigin,
  getUnmigratedFormat,
  readStateDirMarker,
  writeStateDirMarker,
} from "./state-marker.ts";
import { STATE_FORMAT_VERSION } from "./state-format.ts";

let base: string;
beforeEach(() => {
  base = join(mkdtempSync(join(tmpdir(), "vedette-state-")), "my app");
  mkdirSync(base);
});

function createTopology(file: string | null = null, dir = base): Topology {
  return {
    ...buildDefaultCluster().topology,
    baseDir: dir,
    file: file && join(dir, file),
    stateDir: join(dir, ".vedette", "m"),
  };
}

function openState(topology: Topology): void {
  assertStateDirUsable(topology, getStatePaths(topology));
}

describe("a state directory", () => {
  it("accepts any configuration file until it is claimed, and is created by the claim", () => {
    expect(() => openState(createTopology("a.yaml"))).not.toThrow();
    expect(existsSync(createTopology().stateDir)).toBe(false);
    writeStateDirMarker(createTopology("a.yaml"), getStatePaths(createTopology()));
    expect(() => openState(createTopology("a.yaml"))).not.toThrow();
  });

  it("treats vedette.yml and vedette.yaml as the same file", () => {
    writeStateDirMarker(createTopology("vedette.yml"), getStatePaths(createTopology()));
    expect(() => openState(createTopology("vedette.yaml"))).not.toThrow();
  });

  it("rejects another configuration file and names both files", () => {
    writeStateDirMarker(createTopology("a.yaml"), getStatePaths(createTopology()));
    expect(() => openState(createTopology("b.yaml"))).toThrow(UsageError);
    expect(() => openState(createTopology("b.yaml"))).toThrow(
      `belongs to the configuration file ${base}/a.yaml, not to ${base}/b.yaml`,
    );
  });

  it("treats the built-in defaults as the file that `init` would write", () => {
    writeStateDirMarker(createTopology(null), getStatePaths(createTopology()));
    expect(() => openState(createTopology("vedette.yaml"))).not.toThrow();
    expect(() => openState(createTopology("other.yaml"))).toThrow(`${base}/vedette.yaml`);
  });

  it("can be moved together with its configuration file", () => {
    writeStateDirMarker(createTopology("a.yaml"), getStatePaths(createTopology()));
    renameSync(base, `${base} 2`);
    expect(() => openState(createTopology("a.yaml", `${base} 2`))).not.toThrow();
  });

  it("still accepts its configuration file if only that file is moved or reached through a symlink", () => {
    const withExternalState = (dir: string) => ({
      ...createTopology("a.yaml", dir),
      stateDir: `${base} state`,
    });
    writeStateDirMarker(withExternalState(base), getStatePaths(withExternalState(base)));
    symlinkSync(base, `${base} link`);
    expect(() => openState(withExternalState(`${base} link`))).not.toThrow();
    mkdirSync(`${base} other`);
    expect(() => openState(withExternalState(`${base} other`))).toThrow(UsageError);
    renameSync(base, `${base} 2`);
    expect(() => openState(withExternalState(`${base} 2`))).not.toThrow();
  });

  it("reports its previous path after a move", () => {
    writeStateDirMarker(createTopology(), getStatePaths(createTopology()));
    expect(getPreviousStateDir(getStatePaths(createTopology()))).toBeNull();
    renameSync(base, `${base} 2`);
    expect(getPreviousStateDir(getStatePaths(createTopology(null, `${base} 2`)))).toBe(
      createTopology().stateDir,
    );
  });

  it("keeps its ID when moved, while a copy gets a new ID", () => {
    const getId = (dir: string) =>
      getBackupOrigin(createTopology(null, dir), getStatePaths(createTopology(null, dir)))?.id;
    expect(getId(base)).toBeUndefined();
    writeStateDirMarker(createTopology(), getStatePaths(createTopology()));
    const id = getId(base);
    expect(id).toMatch(/^[0-9a-f-]{36}$/);
    const [moved, copy] = [`${base} 2`, `${base} 3`];
    renameSync(base, moved);
    expect(getId(moved)).toBe(id);
    writeStateDirMarker(createTopology(null, moved), getStatePaths(createTopology(null, moved)));
    cpSync(moved, copy, { recursive: true });
    expect([getId(moved), getId(copy)]).toEqual([id, undefined]);
    for (const dir of [copy, moved, copy])
      writeStateDirMarker(createTopology(null, dir), getStatePaths(createTopology(null, dir)));
    const copyId = getId(copy);
    expect([getId(moved), copyId]).toEqual([id, expect.not.stringMatching(id ?? "")]);
    rmSync(moved, { recursive: true });
    expect(getId(copy)).toBe(copyId);
  });
});

describe("changed addresses", () => {
  it("detects a node whose address differs from the one that the Sentinels learned", () => {
    const before = createTopology();
    expect(hasChangedAddresses(before, getStatePaths(before))).toBe(false);
    writeStateDirMarker(before, getStatePaths(before));
    expect(hasChangedAddresses(before, getStatePaths(before))).toBe(false);
    const [newPort, newHost] = [createTopology(), createTopology()];
    newPort.redis.nodes[1]!.port = 7000;
    newHost.sentinel.nodes[0].host = "10.0.0.1";
    for (const after of [newPort, newHost])
      expect(hasChangedAddresses(after, getStatePaths(after))).toBe(true);
  });

  it("detects a subnet that has grown", () => {
    const withSubnet = (subnet: string) => {
      const plain = createTopology();
      return { ...plain, runtime: "docker" as const, docker: { ...plain.docker, subnet } };
    };
    writeStateDirMarker(withSubnet("172.28.0.0/24"), getStatePaths(createTopology()));
    expect(hasChangedAddresses(withSubnet("172.28.0.0/24"), getStatePaths(createTopology()))).toBe(false);
    expect(hasChangedAddresses(withSubnet("172.28.0.0/20"), getStatePaths(createTopology()))).toBe(true);
  });

  it("ignores nodes that were added or removed", () => {
    const before = createTopology();
    writeStateDirMarker(before, getStatePaths(before));
    const after = createTopology();
    after.redis.nodes[3]!.id = "redis-slave-4";
    expect(hasChangedAddresses(after, getStatePaths(after))).toBe(false);
  });
});

describe("the schema of a state directory", () => {
  /** Writes `marker` as `cluster.json`, and returns the error from opening the directory. */
  function openWithMarker(marker: object | string): UsageError {
    const topology = createTopology();
    mkdirSync(topology.stateDir, { recursive: true, mode: 0o700 });
    const text = typeof marker === "string" ? marker : JSON.stringify(marker);
    writeFileSync(getStatePaths(topology).marker, text);
    try {
      openState(topology);
    } catch (error) {
      if (error instanceof UsageError) return error;
      throw error;
    }
    throw new Error("the state directory was accepted");
  }

  it("is recorded in the marker", () => {
    const paths = getStatePaths(createTopology());
    writeStateDirMarker(createTopology(), paths);
    expect(readStateDirMarker(paths)?.schema).toBe(STATE_FORMAT_VERSION);
    expect(getUnmigratedFormat(readStateDirMarker(paths))).toBeNull();
  });

  it("stays marked as unmigrated when the marker of an earlier format is written again", () => {
    const paths = getStatePaths(createTopology());
    writeStateDirMarker(createTopology(), paths);
    writeFileSync(paths.marker, JSON.stringify({ ...readStateDirMarker(paths), schema: 2 }));
    for (let count = 0; count < 2; count++) writeStateDirMarker(createTopology(), paths);
    expect(readStateDirMarker(paths)).toMatchObject({ schema: STATE_FORMAT_VERSION, migratingFrom: 2 });
  });

  it("is refused unchanged if it is later, even if the marker has no other known field", () => {
    const { stateDir } = createTopology();
    const marker = { schema: STATE_FORMAT_VERSION + 1, build: "9.0.0+abc" };
    const { message, next } = openWithMarker(marker);
    expect(message).toContain(`opening ${stateDir}/cluster.json: a later version of Vedette`);
    expect(next).toContain("install Vedette 9.0.0+abc");
    expect(readdirSync(stateDir)).toEqual(["cluster.json"]);
    expect(readFileSync(join(stateDir, "cluster.json"), "utf8")).toBe(JSON.stringify(marker));
  });

  it.each(["", '{"schema": 2, "topo', "{}", '{"schema":2,"topology":"x","nodes":[],"id":null}'])(
    "is refused if the marker is damaged: %j",
    (text) => {
      expect(openWithMarker(text).message).toMatch(/cluster\.json.*damaged/);
    },
  );
});

it.each(["local", "docker"] as const)("refuses another engine for an existing %s cluster", (runtime) => {
  const topology: Topology = { ...createTopology(), runtime, engine: "valkey" };
  const paths = getStatePaths(topology);
  writeStateDirMarker(topology, paths);
  expect(() => assertStateDirUsable(topology, paths)).not.toThrow();
  expect(() => assertStateDirUsable({ ...topology, engine: "redis" }, paths)).toThrow("from valkey to redis");
});

it("assumes the default engine for a local cluster whose marker records none", () => {
  const topology = createTopology();
  const paths = getStatePaths(topology);
  writeStateDirMarker(topology, paths);
  writeFileSync(paths.marker, readFileSync(paths.marker, "utf8").replace('"engine"', '"other"'));
  expect(() => assertStateDirUsable(topology, paths)).not.toThrow();
  expect(() => assertStateDirUsable({ ...topology, engine: "valkey" }, paths)).toThrow(
    "from redis to valkey",
  );
});
