import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { afterAll, expect, it, onTestFinished, vi } from "vitest";
import { createSilentIo } from "../../../test/support/cli.ts";
import type { CliOptions } from "../../terminal/options.ts";
import {
  rewriteFileArguments,
  planFileTransfers,
  runWithExternalPassword,
  runWithFileTransfers,
} from "./file-transfer.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-files-"));
const [dump, key] = [join(dir, "dump.rdb.age"), join(dir, "key")];
for (const file of [dump, key]) writeFileSync(file, "");
afterAll(() => rmSync(dir, { recursive: true }));

const POD = { name: "the pod", filesDir: "/state/uploads", secretsDir: "/tmp/uploads" };

function rewriteForPod(line: string, options: CliOptions, ...args: string[]): string {
  const argv = line.split(" ");
  return rewriteFileArguments(argv, planFileTransfers(argv, { args, options }, POD, "v")).join(" ");
}

it("maps local input and output files to pod paths with the same names", () => {
  expect(rewriteForPod(`restore --identity ${key} ${dump} --inspect -- GET a`, { identity: key }, dump)).toBe(
    `restore /state/uploads/v/0/dump.rdb.age --inspect --identity /tmp/uploads/v/1/key -- GET a`,
  );
  expect(rewriteForPod("support-bundle", {})).toBe("support-bundle --out /state/uploads/v/0/");
  expect(rewriteForPod("backup download latest", { out: join(dir, "a.rdb") })).toBe(
    "backup download latest --out /state/uploads/v/0/a.rdb",
  );
  expect(rewriteForPod("drill kill", { report: join(dir, "a.html") })).toBe(
    "drill kill --report /state/uploads/v/0/a.html",
  );
});

it.each<[string, CliOptions]>([
  ["restore /state/backups/no-such.rdb", {}],
  [`restore latest --store ${dir}`, { store: dir }],
  [`backup --from ${key}`, { from: key }],
  ["report --json", { json: true }],
])("does not rewrite a command line without local files: %s", (line, options) => {
  expect(rewriteForPod(line, options, line.split(" ")[1] ?? "")).toBe(line);
});

it("rejects a missing input file or an unwritable output file before the command runs", () => {
  expect(() => rewriteForPod("restore dump.rdb", {}, "dump.rdb")).toThrow("no such file on this host");
  expect(() => rewriteForPod("drill kill", { report: join(dir, "no/a.html") })).toThrow("no/a.html");
  expect(() => rewriteForPod("drill kill", { report: dir })).toThrow("the path already exists");
  expect(() => rewriteForPod("lost-writes", { export: key })).toThrow("the path already exists");
});

/** Exports a file of 5 bytes from a target whose download ends before the first byte. */
function exportWithFailedDownload(path: string, duringCommand = () => {}): Promise<number> {
  const invocation = { io: createSilentIo(), args: [], options: { export: path }, passthroughArgs: [] };
  return runWithFileTransfers(invocation, ["lost-writes"], {
    ...POD,
    run: async () => `5 ${basename(path)}\n`,
    runToStream: (_activity, _command, output) => pipeline(Readable.from([]), output),
    async runVedette() {
      duringCommand();
      return 0;
    },
    formatDownloadCommand: () => "download",
  });
}

it("leaves no empty file after a failed download", async () => {
  const path = join(dir, "empty.resp");
  await expect(exportWithFailedDownload(path)).rejects.toThrow("could not be downloaded");
  expect(existsSync(path)).toBe(false);
});

it("keeps a file that took the output's name while the command ran", async () => {
  const path = join(dir, "taken.resp");
  const exporting = exportWithFailedDownload(path, () => writeFileSync(path, "theirs"));
  await expect(exporting).rejects.toThrow("could not be downloaded");
  expect(readFileSync(path, "utf8")).toBe("theirs");
});

it("gives a forwarded adopt both its CA file and its password, and deletes them afterward", async () => {
  const [ca, secretsDir] = [join(dir, "old.crt"), join(dir, "secrets")];
  writeFileSync(ca, "certificate");
  vi.stubEnv("REDISCLI_AUTH", "ancient");
  onTestFinished(() => void vi.unstubAllEnvs());
  const execute = ([file = "", ...args]: readonly string[], input = "") =>
    execFileSync(file, args, { input, encoding: "utf8", env: { PATH: process.env["PATH"] } });
  let received = "";
  const invocation = { io: createSilentIo(), args: [], options: { ca }, passthroughArgs: [] };
  await runWithExternalPassword(invocation, ["adopt", "--ca", ca], {
    ...POD,
    filesDir: join(dir, "files"),
    secretsDir,
    run: async (_, command, input = "") =>
      execute(command, typeof input === "string" ? input : await text(input)),
    runToStream: async () => {},
    async runVedette(argv, wrapper = []) {
      expect(argv).not.toContain(ca);
      received = execute([...wrapper, "sh", "-c", 'echo "$REDISCLI_AUTH" && cat "$2"', ...argv]);
      return 0;
    },
    formatDownloadCommand: () => "",
  });
  expect(received).toBe("ancient\ncertificate");
  expect(readdirSync(secretsDir)).toEqual([]);
});
