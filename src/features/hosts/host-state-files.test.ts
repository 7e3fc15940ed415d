import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { createLocalHostReader } from "../../../test/support/hosts/hosts-reader.ts";
import { expectVedetteError } from "../../../test/support/recovery/s3-fixtures.ts";
import { VedetteError } from "../../base/errors.ts";
import { readClusterId, readOptionalHostFile } from "./host-state-files.ts";

it("returns a file's exact text, without the output of a login script", async () => {
  const { session, stateDir } = createLocalHostReader({ banner: "Welcome\n" });
  const file = join(stateDir, "file");
  expect(await readOptionalHostFile(session, file)).toBeNull();
  for (const text of ["", "secret\n", "vedette-file-missing\n"]) {
    writeFileSync(file, text);
    expect(await readOptionalHostFile(session, file)).toBe(text);
  }
});

it("finds no cluster on a new host, which lacks the state directory and Vedette's user", async () => {
  const { session, stateDir } = createLocalHostReader({ hasUser: false });
  expect(await readClusterId(session, { name: "shop", stateDir: join(stateDir, "new") })).toBeNull();
});

it.each([
  ["a directory", (path: string) => mkdirSync(path)],
  ["a broken link", (path: string) => symlinkSync("nowhere", path)],
])("fails if the file is %s", async (_, create) => {
  const { session, stateDir } = createLocalHostReader();
  create(join(stateDir, "file"));
  const { message, next } = await expectVedetteError(readOptionalHostFile(session, join(stateDir, "file")));
  expect(message).toContain(`host a: reading ${stateDir}/file: cat: `);
  expect(next).toContain("`ssh a`");
});

it("fails if the file's directory cannot be searched", async () => {
  const { session, stateDir } = createLocalHostReader();
  symlinkSync("loop", join(stateDir, "loop"));
  await expect(readOptionalHostFile(session, join(stateDir, "loop/file"))).rejects.toThrow("host a: reading");
});

it("fails if SSH fails or the host returns nothing", async () => {
  const { session } = createLocalHostReader();
  const error = new VedetteError("host a: unreachable over SSH", { code: "UNREACHABLE", next: "check SSH" });
  const read = (run: () => Promise<string>) => readOptionalHostFile({ ...session, run }, "/file");
  await expect(read(() => Promise.reject(error))).rejects.toBe(error);
  await expect(read(async () => "")).rejects.toThrow("returned no result");
});

it("returns the cluster ID, and fails if its file has none", async () => {
  const { session, stateDir } = createLocalHostReader();
  const read = (text: string) => {
    writeFileSync(join(stateDir, "cluster-id.json"), text);
    return readClusterId(session, { name: "shop", stateDir });
  };
  expect(await read('{ "id": "production" }')).toBe("production");
  for (const text of ["", "{}", '{ "id": "" }', '{ "id": "prod']) {
    const { message, next } = await expectVedetteError(read(text));
    expect(message).toContain("cluster-id.json is damaged");
    expect(next).toContain("sudo vedette-shop up");
  }
});
