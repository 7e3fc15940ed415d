import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { describeError, UsageError } from "../base/errors.ts";
import { loadTopology } from "./load-topology.ts";

describe("loading the configuration file", () => {
  const dir = mkdtempSync(path.join(tmpdir(), "topology-"));
  afterAll(() => rmSync(dir, { recursive: true }));

  it("uses the built-in defaults if there is no vedette.yaml", () => {
    const { topology } = loadTopology(null, dir);
    expect(topology.file).toBeNull();
    expect(topology.baseDir).toBe(dir);
    expect(topology.stateDir).toBe(path.join(dir, ".vedette/mymaster"));
  });

  it("accepts vedette.yml, but fails if vedette.yaml also exists and no file is specified", () => {
    const ymlPath = path.join(dir, "vedette.yml");
    writeFileSync(ymlPath, "name: short\n");
    expect(loadTopology(null, dir).topology).toMatchObject({ name: "short", file: ymlPath });
    writeFileSync(path.join(dir, "vedette.yaml"), "name: long\n");
    expect(() => loadTopology(null, dir)).toThrow("both vedette.yaml and vedette.yml exist");
    expect(loadTopology("vedette.yml", dir).topology.name).toBe("short");
    rmSync(ymlPath);
    rmSync(path.join(dir, "vedette.yaml"));
  });

  it("resolves paths against the file's directory instead of the working directory", () => {
    writeFileSync(
      path.join(dir, "other.yaml"),
      "name: other\nbackup: { dir: ../b }\nsecurity: { passwordFile: pw }\n",
    );
    const { topology } = loadTopology(path.join(dir, "other.yaml"), "/");
    expect(topology.stateDir).toBe(path.join(dir, ".vedette/other"));
    expect(topology.backup.dir).toBe(path.join(path.dirname(dir), "b"));
    expect(topology.security.password).toEqual({ from: "file", path: path.join(dir, "pw") });
  });

  it("throws a usage error if the specified file is missing or is a directory", () => {
    expect(() => loadTopology("nowhere.yaml", dir)).toThrow(UsageError);
    try {
      loadTopology("nowhere.yaml", dir);
    } catch (error) {
      expect(describeError(error)).toContain(`reading ${path.join(dir, "nowhere.yaml")}: ENOENT`);
    }
    expect(() => loadTopology(".", dir)).toThrow(UsageError);
  });

  it("reports every problem in the error message with the file's relative path", () => {
    writeFileSync(path.join(dir, "vedette.yaml"), "nmae: x\nredis:\n  port: 0\n");
    try {
      loadTopology(null, dir);
      expect.unreachable();
    } catch (error) {
      expect(error).toBeInstanceOf(UsageError);
      expect((error as UsageError).exitCode).toBe(2);
      expect((error as Error).message.split("\n")).toEqual([
        'vedette.yaml:1:1 nmae: is not a known key in vedette.yaml; did you mean "name"?',
        "vedette.yaml:3:9 redis.port: must be an integer from 1 to 65535 (found 0)",
      ]);
    }
  });
});
