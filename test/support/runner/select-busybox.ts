import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { afterAll } from "vitest";

// The setup file of the area `busybox`. Puts all BusyBox applets, including `sh` and `awk`, first on the PATH.

const busybox = execFileSync("sh", ["-c", "command -v busybox"], { encoding: "utf8" }).trim();
const binDir = mkdtempSync(join(tmpdir(), "vedette-busybox-"));
for (const applet of execFileSync(busybox, ["--list"], { encoding: "utf8" }).trim().split("\n"))
  symlinkSync(busybox, join(binDir, applet));

const previousPath = process.env["PATH"];
process.env["PATH"] = `${binDir}${delimiter}${previousPath}`;

afterAll(() => {
  process.env["PATH"] = previousPath;
  rmSync(binDir, { recursive: true });
});
