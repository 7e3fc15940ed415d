import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { findUnmountedParent } from "./missing-store-mounts.ts";

it.each([
  ["finds an unmounted disk", "/dev/b ROOT/my\\040disk/ ext4 nofail 0 2", "", "my disk/backups", "my disk"],
  ["follows a link to it", "/dev/b ROOT/my\\040disk ext4", "", "link/backups/shop", "my disk"],
  [
    "accepts a mounted disk",
    "/dev/b ROOT/link ext4",
    "/dev/b ROOT/my\\040disk ext4",
    "my disk/backups",
    null,
  ],
  ["ignores a comment", "# ROOT/my\\040disk ext4", "", "my disk/backups", null],
  ["ignores another directory", "/dev/b ROOT/my ext4", "", "my disk/backups", null],
  ["ignores the disk of the state directory", "/dev/b ROOT ext4", "", "my disk/backups", null],
])("%s", async (_, configured, present, dir, expected) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "vedette-mounts-")));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "my disk"));
  symlinkSync("my disk", join(root, "link"));
  const tables = { configured: join(root, "fstab"), present: join(root, "mounts") };
  writeFileSync(tables.configured, `/dev/a / ext4\n${configured.replace("ROOT", root)}\n`);
  writeFileSync(tables.present, `/dev/a / ext4\n${present.replace("ROOT", root)}\n`);
  expect(await findUnmountedParent(join(root, dir), join(root, "state"), tables)).toBe(
    expected && join(root, expected),
  );
});
