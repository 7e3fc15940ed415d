import { mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { VedetteError } from "../../../base/errors.ts";
import {
  assertServiceFilesReadable,
  getGrafanaPassword,
  getGrafanaPasswordFile,
} from "./aux-service-secrets.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-aux-service-"));
});

describe("Grafana's password", () => {
  const getPassword = (passwordFile: string | null) => getGrafanaPassword({ port: 3000, passwordFile }, dir);

  it("is generated once and stored in a file that only its owner can read", () => {
    const generated = getPassword(null);
    expect(generated).toMatch(/^[\w-]{24}$/);
    expect(getPassword(null)).toBe(generated);
    expect(readFileSync(getGrafanaPasswordFile(dir), "utf8")).toBe(`${generated}\n`);
    expect(statSync(getGrafanaPasswordFile(dir)).mode & 0o077).toBe(0);
  });

  it("is read from the configured file, which must exist", () => {
    const file = join(dir, "mine");
    expect(() => getPassword(file)).toThrow(VedetteError);
    expect(() => getPassword(file)).toThrow(file);
    writeFileSync(file, "secret\n");
    expect(getPassword(file)).toBe("secret");
  });
});

it("refuses to start Alertmanager if a file needed to send alerts is missing", () => {
  const file = join(dir, "url");
  expect(() => assertServiceFilesReadable("redis-alertmanager", [file])).toThrow(file);
  writeFileSync(file, "http://127.0.0.1/\n");
  expect(() => assertServiceFilesReadable("redis-alertmanager", [file])).not.toThrow();
});
