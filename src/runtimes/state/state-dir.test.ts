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
import { seedCluster } from "../../../test/kit/cluster.ts";
import { UsageError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import { statePaths } from "./paths.ts";
import { assertOwnState, movedFrom, movedNodes, ownOrigin, writeMarker } from "./state-dir.ts";

let base: string;
beforeEach(() => {
  base = join(mkdtempSync(join(tmpdir(), "vedette-state-")), "my app");
  mkdirSync(base);
});

function topology(file: string | null = null, at = base): Topology {
  return {
    ...seedCluster().topology,
    baseDir: at,
    file: file && join(at, file),
    stateDir: join(at, ".vedette", "m"),
  };
}

function opened(given: Topology): void {
  assertOwnState(given, statePaths(given));
}

describe("a state directory", () => {
  it("is anybody's until it is claimed, and made by claiming it", () => {
    expect(() => opened(topology("a.yaml"))).not.toThrow();
    expect(existsSync(topology().stateDir)).toBe(false);
    writeMarker(topology("a.yaml"), statePaths(topology()));
    expect(() => opened(topology("a.yaml"))).not.toThrow();
  });

  it("is that of vedette.yml also under its usual name", () => {
    writeMarker(topology("vedette.yml"), statePaths(topology()));
    expect(() => opened(topology("vedette.yaml"))).not.toThrow();
  });

  it("is refused to another topology file, by name", () => {
    writeMarker(topology("a.yaml"), statePaths(topology()));
    expect(() => opened(topology("b.yaml"))).toThrow(UsageError);
    expect(() => opened(topology("b.yaml"))).toThrow(
      `belongs to the file ${base}/a.yaml, not to ${base}/b.yaml`,
    );
  });

  it("of the built-in defaults is that of the file which `init` would write", () => {
    writeMarker(topology(null), statePaths(topology()));
    expect(() => opened(topology("vedette.yaml"))).not.toThrow();
    expect(() => opened(topology("other.yaml"))).toThrow(`${base}/vedette.yaml`);
  });

  it("may be moved together with its file", () => {
    writeMarker(topology("a.yaml"), statePaths(topology()));
    renameSync(base, `${base} 2`);
    expect(() => opened(topology("a.yaml", `${base} 2`))).not.toThrow();
  });

  it("that lies elsewhere goes on with its topology file when that is moved, or reached through a link", () => {
    const elsewhere = (at: string) => ({ ...topology("a.yaml", at), stateDir: `${base} state` });
    writeMarker(elsewhere(base), statePaths(elsewhere(base)));
    symlinkSync(base, `${base} link`);
    expect(() => opened(elsewhere(`${base} link`))).not.toThrow();
    mkdirSync(`${base} other`);
    expect(() => opened(elsewhere(`${base} other`))).toThrow(UsageError);
    renameSync(base, `${base} 2`);
    expect(() => opened(elsewhere(`${base} 2`))).not.toThrow();
  });

  it("knows from where it was moved", () => {
    writeMarker(topology(), statePaths(topology()));
    expect(movedFrom(statePaths(topology()))).toBeNull();
    renameSync(base, `${base} 2`);
    expect(movedFrom(statePaths(topology(null, `${base} 2`)))).toBe(topology().stateDir);
  });

  it("keeps its identity when it is moved, and a copy of it gets one of its own", () => {
    const idIn = (at: string) => ownOrigin(topology(null, at), statePaths(topology(null, at)))?.id;
    expect(idIn(base)).toBeUndefined();
    writeMarker(topology(), statePaths(topology()));
    const id = idIn(base);
    expect(id).toMatch(/^[0-9a-f-]{36}$/);
    const [moved, copy] = [`${base} 2`, `${base} 3`];
    renameSync(base, moved);
    expect(idIn(moved)).toBe(id);
    writeMarker(topology(null, moved), statePaths(topology(null, moved)));
    cpSync(moved, copy, { recursive: true });
    expect([idIn(moved), idIn(copy)]).toEqual([id, undefined]);
    for (const at of [copy, moved, copy]) writeMarker(topology(null, at), statePaths(topology(null, at)));
    const own = idIn(copy);
    expect([idIn(moved), own]).toEqual([id, expect.not.stringMatching(id ?? "")]);
    rmSync(moved, { recursive: true });
    expect(idIn(copy)).toBe(own);
  });

  it("whose mark is damaged keeps nobody out", () => {
    writeMarker(topology("a.yaml"), statePaths(topology()));
    writeFileSync(statePaths(topology()).marker, "{");
    expect(() => opened(topology("b.yaml"))).not.toThrow();
  });
});

describe("moved nodes", () => {
  it("are those whose address is not the one that the Sentinels have learnt", () => {
    const before = topology();
    expect(movedNodes(before, statePaths(before))).toEqual([]);
    writeMarker(before, statePaths(before));
    expect(movedNodes(before, statePaths(before))).toEqual([]);
    const after = topology();
    after.redis.nodes[1]!.port = 7000;
    after.sentinel.nodes[0].host = "10.0.0.1";
    expect(movedNodes(after, statePaths(after))).toEqual([
      "redis-slave-1 6380 → 7000",
      "redis-sentinel-1 127.0.0.1:26379 → 10.0.0.1:26379",
    ]);
  });

  it("are told by their network alone where that is a wider one by now", () => {
    const bridged = (subnet: string) => {
      const plain = topology();
      return { ...plain, runtime: "docker" as const, docker: { ...plain.docker, subnet } };
    };
    writeMarker(bridged("172.28.0.0/24"), statePaths(topology()));
    expect(movedNodes(bridged("172.28.0.0/24"), statePaths(topology()))).toEqual([]);
    expect(movedNodes(bridged("172.28.0.0/20"), statePaths(topology()))).toEqual([
      "docker.subnet 172.28.0.0/24 → 172.28.0.0/20",
    ]);
  });

  it("are not those that were added or dropped", () => {
    const before = topology();
    writeMarker(before, statePaths(before));
    const after = topology();
    after.redis.nodes[3]!.id = "redis-slave-4";
    expect(movedNodes(after, statePaths(after))).toEqual([]);
  });
});
