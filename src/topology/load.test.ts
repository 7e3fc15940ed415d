import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { describeError, UsageError } from "../errors.ts";
import { loadTopology } from "./load.ts";

describe("files", () => {
  const dir = mkdtempSync(path.join(tmpdir(), "topology-"));
  afterAll(() => rmSync(dir, { recursive: true }));

  it("uses the built-in defaults where no vedette.yaml stands", () => {
    const { topology } = loadTopology(null, dir);
    expect(topology.file).toBeNull();
    expect(topology.baseDir).toBe(dir);
    expect(topology.stateDir).toBe(path.join(dir, ".vedette/mymaster"));
  });

  it("reads vedette.yml as well, and refuses to choose between the two", () => {
    const ymlPath = path.join(dir, "vedette.yml");
    writeFileSync(ymlPath, "name: short\n");
    expect(loadTopology(null, dir).topology).toMatchObject({ name: "short", file: ymlPath });
    writeFileSync(path.join(dir, "vedette.yaml"), "name: long\n");
    expect(() => loadTopology(null, dir)).toThrow("there are vedette.yaml and vedette.yml");
    expect(loadTopology("vedette.yml", dir).topology.name).toBe("short");
    rmSync(ymlPath);
    rmSync(path.join(dir, "vedette.yaml"));
  });

  it("takes paths from the directory of the file, not from where the command runs", () => {
    writeFileSync(
      path.join(dir, "other.yaml"),
      "name: other\nbackupDir: ../b\nsecurity: { passwordFile: pw }\n",
    );
    const { topology } = loadTopology(path.join(dir, "other.yaml"), "/");
    expect(topology.stateDir).toBe(path.join(dir, ".vedette/other"));
    expect(topology.backupDir).toBe(path.join(path.dirname(dir), "b"));
    expect(topology.security.password).toEqual({ from: "file", path: path.join(dir, "pw") });
  });

  it("names a file that is asked for and missing, and one that is a directory", () => {
    expect(() => loadTopology("nowhere.yaml", dir)).toThrow(UsageError);
    try {
      loadTopology("nowhere.yaml", dir);
    } catch (error) {
      expect(describeError(error)).toContain(`reading ${path.join(dir, "nowhere.yaml")}: ENOENT`);
    }
    expect(() => loadTopology(".", dir)).toThrow(UsageError);
  });

  it("names the file as the user would type it, and carries every problem in the message", () => {
    writeFileSync(path.join(dir, "vedette.yaml"), "nmae: x\nredis:\n  port: 0\n");
    try {
      loadTopology(null, dir);
      expect.unreachable();
    } catch (error) {
      expect(error).toBeInstanceOf(UsageError);
      expect((error as UsageError).exitCode).toBe(2);
      expect((error as Error).message.split("\n")).toEqual([
        'vedette.yaml:1:1 nmae: is not a key of vedette.yaml; did you mean "name"?',
        "vedette.yaml:3:9 redis.port: must be a whole number from 1 to 65535 (found 0)",
      ]);
    }
  });
});
