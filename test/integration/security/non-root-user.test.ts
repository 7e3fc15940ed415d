import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { copyPackageTo } from "../../support/cli.ts";
import { reserveTestPorts } from "../../support/live-cluster.ts";

/** UID of the unprivileged user `nobody` on Debian and most other systems. */
const NOBODY_UID = 65_534;

// Only needed when the tests run as root. Otherwise the whole suite already runs as an unprivileged user.
it.runIf(process.getuid?.() === 0)("runs a cluster as a non-root user", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-user-"));
  chmodSync(dir, 0o755);
  const home = join(dir, "home");
  const cliPath = copyPackageTo(dir);
  mkdirSync(home);
  chownSync(home, NOBODY_UID, NOBODY_UID);
  const base = await reserveTestPorts(10);
  writeFileSync(
    join(home, "vedette.yaml"),
    `name: user\nredis: { port: ${base}, replicas: 1 }\nsentinel: { port: ${base + 5}, count: 1 }\nmonitoring: off\nconsole: off\n`,
  );
  const runAsNobody = (...args: string[]) =>
    spawnSync(process.execPath, [cliPath, ...args], {
      cwd: home,
      uid: NOBODY_UID,
      gid: NOBODY_UID,
      encoding: "utf8",
      env: { PATH: process.env["PATH"], HOME: home },
    });
  try {
    const up = runAsNobody("up");
    expect(up.status, up.stderr).toBe(0);
    expect(statSync(join(home, ".vedette")).uid).toBe(NOBODY_UID);
    expect(runAsNobody("health").status).toBe(0);
    // After a command is run as root (as with `sudo`), all files must still belong to the unprivileged user.
    const asRoot = spawnSync(process.execPath, [cliPath, "restart", "redis-slave-1"], {
      cwd: home,
      encoding: "utf8",
      env: { PATH: process.env["PATH"], HOME: "/root" },
    });
    expect(asRoot, asRoot.stderr).toMatchObject({
      status: 0,
      stderr: expect.stringContaining("running as user nobody"),
    });
    const stateFiles = readdirSync(join(home, ".vedette"), { recursive: true, encoding: "utf8" });
    expect(stateFiles.filter((name) => statSync(join(home, ".vedette", name)).uid !== NOBODY_UID)).toEqual(
      [],
    );
    expect(runAsNobody("health").status).toBe(0);
    const down = runAsNobody("down");
    expect(down.status, down.stderr).toBe(0);
  } finally {
    runAsNobody("down", "--force");
    rmSync(dir, { recursive: true, force: true });
  }
});
