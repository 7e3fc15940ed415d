import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import { UsageError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import { getStatePaths } from "./paths.ts";
import {
  assertStateDirUsable,
  getPreviousStateDir,
  listChangedAddresses,
  getBackupOrigin,
  writeStateMarker,
} from "./state-dir.ts";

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
  it("is anybody's until it is claimed, and made by claiming it", () => {
    expect(() => openState(createTopology("a.yaml"))).not.toThrow();
    expect(existsSync(createTopology().stateDir)).toBe(false);
    writeStateMarker(createTopology("a.yaml"), getStatePaths(createTopology()));
    expect(() => openState(createTopology("a.yaml"))).not.toThrow();
  });

  it("is that of vedette.yml also under its usual name", () => {
    writeStateMarker(createTopology("vedette.yml"), getStatePaths(createTopology()));
    expect(() => openState(createTopology("vedette.yaml"))).not.toThrow();
  });

  it("is refused to another topology file, by name", () => {
    writeStateMarker(createTopology("a.yaml"), getStatePaths(createTopology()));
    expect(() => openState(createTopology("b.yaml"))).toThrow(UsageError);
    expect(() => openState(createTopology("b.yaml"))).toThrow(
      `belongs to the file ${base}/a.yaml, not to ${base}/b.yaml`,
    );
  });

  it("of the built-in defaults is that of the file which `init` would write", () => {
    writeStateMarker(createTopology(null), getStatePaths(createTopology()));
    expect(() => openState(createTopology("vedette.yaml"))).not.toThrow();
    expect(() => openState(createTopology("other.yaml"))).toThrow(`${base}/vedette.yaml`);
  });

  it("may be moved together with its file", () => {
    writeStateMarker(createTopology("a.yaml"), getStatePaths(createTopology()));
    renameSync(base, `${base} 2`);
    expect(() => openState(createTopology("a.yaml", `${base} 2`))).not.toThrow();
  });

  it("that lies elsewhere goes on with its topology file when that is moved, or reached through a link", () => {
    const withExternalState = (dir: string) => ({
      ...createTopology("a.yaml", dir),
      stateDir: `${base} state`,
    });
    writeStateMarker(withExternalState(base), getStatePaths(withExternalState(base)));
    symlinkSync(base, `${base} link`);
    expect(() => openState(withExternalState(`${base} link`))).not.toThrow();
    mkdirSync(`${base} other`);
    expect(() => openState(withExternalState(`${base} other`))).toThrow(UsageError);
    renameSync(base, `${base} 2`);
    expect(() => openState(withExternalState(`${base} 2`))).not.toThrow();
  });

  it("knows from where it was moved", () => {
    writeStateMarker(createTopology(), getStatePaths(createTopology()));
    expect(getPreviousStateDir(getStatePaths(createTopology()))).toBeNull();
    renameSync(base, `${base} 2`);
    expect(getPreviousStateDir(getStatePaths(createTopology(null, `${base} 2`)))).toBe(
      createTopology().stateDir,
    );
  });

  it("keeps its identity when it is moved, and a copy of it gets one of its own", () => {
    const getId = (dir: string) =>
      getBackupOrigin(createTopology(null, dir), getStatePaths(createTopology(null, dir)))?.id;
    expect(getId(base)).toBeUndefined();
    writeStateMarker(createTopology(), getStatePaths(createTopology()));
    const id = getId(base);
    expect(id).toMatch(/^[0-9a-f-]{36}$/);
    const [moved, copy] = [`${base} 2`, `${base} 3`];
    renameSync(base, moved);
    expect(getId(moved)).toBe(id);
    writeStateMarker(createTopology(null, moved), getStatePaths(createTopology(null, moved)));
    cpSync(moved, copy, { recursive: true });
    expect([getId(moved), getId(copy)]).toEqual([id, undefined]);
    for (const dir of [copy, moved, copy])
      writeStateMarker(createTopology(null, dir), getStatePaths(createTopology(null, dir)));
    const copyId = getId(copy);
    expect([getId(moved), copyId]).toEqual([id, expect.not.stringMatching(id ?? "")]);
    rmSync(moved, { recursive: true });
    expect(getId(copy)).toBe(copyId);
  });

  it("whose mark is damaged keeps nobody out", () => {
    writeStateMarker(createTopology("a.yaml"), getStatePaths(createTopology()));
    writeFileSync(getStatePaths(createTopology()).marker, "{");
    expect(() => openState(createTopology("b.yaml"))).not.toThrow();
  });
});

describe("moved nodes", () => {
  it("are those whose address is not the one that the Sentinels have learnt", () => {
    const before = createTopology();
    expect(listChangedAddresses(before, getStatePaths(before))).toEqual([]);
    writeStateMarker(before, getStatePaths(before));
    expect(listChangedAddresses(before, getStatePaths(before))).toEqual([]);
    const after = createTopology();
    after.redis.nodes[1]!.port = 7000;
    after.sentinel.nodes[0].host = "10.0.0.1";
    expect(listChangedAddresses(after, getStatePaths(after))).toEqual([
      "redis-slave-1 6380 → 7000",
      "redis-sentinel-1 127.0.0.1:26379 → 10.0.0.1:26379",
    ]);
  });

  it("are told by their network alone where that is a wider one by now", () => {
    const withSubnet = (subnet: string) => {
      const plain = createTopology();
      return { ...plain, runtime: "docker" as const, docker: { ...plain.docker, subnet } };
    };
    writeStateMarker(withSubnet("172.28.0.0/24"), getStatePaths(createTopology()));
    expect(listChangedAddresses(withSubnet("172.28.0.0/24"), getStatePaths(createTopology()))).toEqual([]);
    expect(listChangedAddresses(withSubnet("172.28.0.0/20"), getStatePaths(createTopology()))).toEqual([
      "docker.subnet 172.28.0.0/24 → 172.28.0.0/20",
    ]);
  });

  it("are not those that were added or dropped", () => {
    const before = createTopology();
    writeStateMarker(before, getStatePaths(before));
    const after = createTopology();
    after.redis.nodes[3]!.id = "redis-slave-4";
    expect(listChangedAddresses(after, getStatePaths(after))).toEqual([]);
  });
});
