import { execFileSync } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, readFileSync, rmSync, statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { writeStreamToFile } from "./stream-to-file.ts";

describe("writeStreamToFile", () => {
  let path = "";
  beforeEach(() => {
    path = join(mkdtempSync(join(tmpdir(), "vedette-stream-")), "file");
  });
  afterEach(() => rmSync(dirname(path), { recursive: true, force: true }));

  it("creates a private file, replaces it and appends to it", async () => {
    await writeStreamToFile(Readable.from(["old content"]), path, { flags: "wx" });
    await writeStreamToFile(Readable.from(["a", "b"]), path);
    await writeStreamToFile(Readable.from(["c"]), path, { flags: "a" });
    expect(readFileSync(path, "utf8")).toBe("abc");
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  it("keeps an existing file and closes the source if a new file is required", async () => {
    await writeStreamToFile(Readable.from(["kept"]), path);
    const source = new PassThrough();
    await expect(writeStreamToFile(source, path, { flags: "wx" })).rejects.toThrow("EEXIST");
    expect(readFileSync(path, "utf8")).toBe("kept");
    expect(source.destroyed).toBe(true);
  });

  it("stops waiting for an idle source when it is aborted", async () => {
    const controller = new AbortController();
    const writing = writeStreamToFile(new PassThrough(), path, { signal: controller.signal });
    controller.abort();
    await expect(writing).rejects.toMatchObject({ code: "ABORT_ERR" });
  });

  it("does not report a failed source while the file is still being opened", async () => {
    // Opening a FIFO for writing blocks until it has a reader.
    execFileSync("mkfifo", [path]);
    const source = new PassThrough();
    const outcome = writeStreamToFile(source, path).catch((error: Error) => error.message);
    source.destroy(new Error("the source is gone"));
    const earlyOutcome = await Promise.race([outcome, stat(path).then(() => "pending")]);
    const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const finalOutcome = await outcome;
    closeSync(reader);
    expect([earlyOutcome, finalOutcome]).toEqual(["pending", "the source is gone"]);
  });
});
