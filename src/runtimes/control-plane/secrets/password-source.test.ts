import { OPEN_SECURITY } from "../../../../test/support/fixtures/security-fixtures.ts";
import { existsSync, mkdtempSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { UsageError } from "../../../base/errors.ts";
import type { Topology } from "../../../config/topology.ts";
import type { SecretSource } from "../../../config/settings/security-settings.ts";
import { ensureGeneratedPassword, readPassword } from "./password-source.ts";

let file: string;
beforeEach(() => {
  file = join(mkdtempSync(join(tmpdir(), "vedette-password-")), "password");
});

function createTopology(password: SecretSource | null): Topology {
  return {
    ...buildDefaultCluster().topology,
    baseDir: tmpdir(),
    security: { ...OPEN_SECURITY, auth: password === null ? "off" : "password", password },
  };
}

function readFromFile(path: string | null): string | null {
  return readPassword(createTopology(path === null ? null : { from: "file", path }));
}

describe("a generated password", () => {
  it("is null until it is generated, and is generated only once, in an owner-only file", () => {
    const path = join(file, "..", "secrets", "password");
    const topology = createTopology({ from: "generated", path });
    expect(readPassword(topology)).toBeNull();
    ensureGeneratedPassword(topology);
    const generated = readPassword(topology);
    expect(generated).toMatch(/^[0-9a-f]{48}$/);
    expect([statSync(path).mode & 0o777, statSync(join(path, "..")).mode & 0o777]).toEqual([0o600, 0o700]);
    ensureGeneratedPassword(topology);
    expect(readPassword(topology)).toBe(generated);
    ensureGeneratedPassword(createTopology({ from: "file", path: `${path}-other` }));
    expect(existsSync(`${path}-other`)).toBe(false);
  });
});

describe("a password from the environment or a command", () => {
  afterEach(() => vi.unstubAllEnvs());

  it("is read from the configured environment variable", () => {
    const topology = createTopology({ from: "environment", name: "VEDETTE_TEST_PASSWORD" });
    expect(() => readPassword(topology)).toThrow(
      /\$VEDETTE_TEST_PASSWORD: the environment variable is not set/,
    );
    vi.stubEnv("VEDETTE_TEST_PASSWORD", "from-outside");
    expect(readPassword(topology)).toBe("from-outside");
    vi.stubEnv("VEDETTE_TEST_PASSWORD", "");
    expect(() => readPassword(topology)).toThrow(/single non-empty line/);
  });

  it("is the first line of the command's output and never appears in errors", () => {
    const readFromCommand = (command: string) => readPassword(createTopology({ from: "command", command }));
    expect(readFromCommand("echo s3cret; echo more")).toBe("s3cret");
    expect(() => readFromCommand("echo s3cret; exit 3")).toThrow(/exited with code 3/);
    try {
      readFromCommand("printf s3cr; printf et; exit 3");
    } catch (error) {
      expect(inspect(error, { depth: 9 })).not.toContain("s3cret");
    }
    expect(() => readFromCommand("true")).toThrow(/single non-empty line/);
  });
});

describe("a password file", () => {
  it("returns null if no password is configured", () => expect(readFromFile(null)).toBeNull());

  it.each([
    ["secret\n", "secret"],
    ["secret\r\n", "secret"],
    ["c3Vy/ZQ+=#$", "c3Vy/ZQ+=#$"],
  ])("reads the single line of %j", (text, password) => {
    writeFileSync(file, text, { mode: 0o600 });
    expect(readFromFile(file)).toBe(password);
  });

  it.each([["\n"], [""], ["one\ntwo\n"]])("rejects the content %j", (text) => {
    writeFileSync(file, text, { mode: 0o600 });
    expect(() => readFromFile(file)).toThrow(/the password must be a single non-empty line/);
  });

  it("rejects a NUL character, which is the sign of UTF-16", () => {
    writeFileSync(file, "nul\0\n", { mode: 0o600 });
    expect(() => readFromFile(file)).toThrow(/is not UTF-8/);
  });

  it.each(["two words", 'a"quote', "it's", "back\\slash", "end "])(
    "rejects %j, which Sentinel cannot store",
    (text) => {
      writeFileSync(file, text, { mode: 0o600 });
      expect(() => readFromFile(file)).toThrow(/which Sentinel cannot store/);
    },
  );

  it("rejects a file that is readable by others, is missing or is a directory", () => {
    writeFileSync(file, "secret\n", { mode: 0o640 });
    expect(() => readFromFile(file)).toThrow(/accessible to users other than its owner/);
    expect(() => readFromFile(`${file}.none`)).toThrow(/the file does not exist/);
    const directory = mkdtempSync(join(tmpdir(), "vedette-password-"));
    expect(() => readFromFile(directory)).toThrow(UsageError);
  });
});
