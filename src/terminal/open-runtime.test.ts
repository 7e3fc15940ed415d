import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { UsageError } from "../base/errors.ts";
import { STATE_FORMAT_VERSION } from "../state/state-format.ts";
import { loadTopologyWithRuntime } from "./open-runtime.ts";

let dir: string;
let file: string;
let warnings: string[];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-choice-"));
  file = join(dir, "vedette.yaml");
  warnings = [];
});

function writeRuntimeConfig(runtime: string | null): void {
  writeFileSync(file, runtime === null ? "" : `runtime: ${runtime}\n`);
}

/** Writes the `cluster.json` that `up` creates. */
function markStartedWith(runtime: string, schema: number = STATE_FORMAT_VERSION): void {
  mkdirSync(join(dir, ".vedette/mymaster"), { recursive: true });
  writeFileSync(
    join(dir, ".vedette/mymaster/cluster.json"),
    JSON.stringify({ schema, name: "mymaster", topology: "../../vedette.yaml", runtime, nodes: [] }),
  );
}

const selectTopology = (requested?: string) =>
  loadTopologyWithRuntime(file, requested, (line) => warnings.push(line)).topology;

describe("runtime selection for a cluster that was never started", () => {
  it.each([
    [null, undefined, "local"],
    ["docker", undefined, "docker"],
    [null, "docker", "docker"],
    ["docker", "local", "local"],
  ])("resolves runtime %s in the file and --runtime %s to %s", (inFile, requested, runtime) => {
    writeRuntimeConfig(inFile);
    expect(selectTopology(requested).runtime).toBe(runtime);
    expect(warnings).toEqual([]);
  });
});

describe("runtime selection for a cluster that was started", () => {
  it("keeps the original runtime, and warns if the file names a different one", () => {
    markStartedWith("docker");
    writeRuntimeConfig(null);
    expect(selectTopology()).toMatchObject({
      runtime: "docker",
      redis: { nodes: [{ host: "172.28.0.10" }, {}, {}, {}] },
    });
    expect(warnings).toEqual([]);
    writeRuntimeConfig("local");
    expect(selectTopology().runtime).toBe("docker");
    expect(warnings).toEqual([
      expect.stringMatching(
        /specifies runtime local, but the cluster was started with docker; using docker until you run `vedette clean`/,
      ),
    ]);
  });

  it("accepts --runtime only if it matches the original runtime", () => {
    markStartedWith("docker");
    writeRuntimeConfig(null);
    expect(selectTopology("docker").runtime).toBe("docker");
    expect(() => selectTopology("local")).toThrow(UsageError);
    expect(() => selectTopology("local")).toThrow(
      /mymaster was started with runtime docker, which has its data/,
    );
  });
});

it("rejects an unknown runtime", () => {
  writeRuntimeConfig(null);
  expect(() => selectTopology("podman")).toThrow(/valid values are local, docker, kubernetes/);
});

describe("a state directory with another schema", () => {
  it("is refused before the runtime is selected", () => {
    writeRuntimeConfig(null);
    markStartedWith("docker", 1);
    expect(() => selectTopology("local")).toThrow("an unreleased version of Vedette wrote it");
  });
});
