import { mkdtempSync, rmSync, writeFileSync, chmodSync, lchownSync, mkdirSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, it } from "vitest";
import { getEnvWithBinariesPath } from "./binaries.ts";

const OTHER_UID = 54_321;

it.skipIf(process.geteuid?.() !== 0).each(["opt", "opt/bin/redis-server", "sticky/current"])(
  "refuses the binaries if %s belongs to another user",
  (path) => {
    const root = mkdtempSync(join(tmpdir(), "vedette-trusted-"));
    onTestFinished(() => rmSync(root, { recursive: true }));
    for (const dir of ["opt", "opt/bin", "sticky"]) mkdirSync(join(root, dir), { mode: 0o755 });
    chmodSync(join(root, "sticky"), 0o1777);
    writeFileSync(join(root, "opt/bin/redis-server"), "", { mode: 0o755 });
    symlinkSync("../opt/bin", join(root, "sticky/current"));
    lchownSync(join(root, path), OTHER_UID, OTHER_UID);
    expect(() => getEnvWithBinariesPath({ binaries: join(root, "sticky/current") })).toThrow(
      `${join(root, path)} belongs to uid ${OTHER_UID}`,
    );
  },
);
