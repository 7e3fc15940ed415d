/** @module-tag extended */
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
import { packageBelow } from "../kit/cli.ts";
import { freePorts } from "../kit/live-cluster.ts";

/** nobody's id on Debian and everywhere else; Redis refuses nothing to it but what root alone may do. */
const NOBODY = 65_534;

// As an ordinary user the whole suite proves it; as root one of them is borrowed.
it.runIf(process.getuid?.() === 0)("an ordinary user may run a cluster", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-user-"));
  chmodSync(dir, 0o755);
  const home = join(dir, "home");
  const program = packageBelow(dir);
  mkdirSync(home);
  chownSync(home, NOBODY, NOBODY);
  const base = await freePorts(10);
  writeFileSync(
    join(home, "vedette.yaml"),
    `name: user\nredis: { port: ${base}, replicas: 1 }\nsentinel: { port: ${base + 5}, count: 1 }\nmonitoring: off\nconsole: off\n`,
  );
  const vedette = (...args: string[]) =>
    spawnSync(process.execPath, [program, ...args], {
      cwd: home,
      uid: NOBODY,
      gid: NOBODY,
      encoding: "utf8",
      env: { PATH: process.env["PATH"], HOME: home },
    });
  try {
    const up = vedette("up");
    expect(up.status, up.stderr).toBe(0);
    expect(statSync(join(home, ".vedette")).uid).toBe(NOBODY);
    expect(vedette("health").status).toBe(0);
    // One `sudo` later all files are still his own.
    const asRoot = spawnSync(process.execPath, [program, "restart", "redis-slave-1"], {
      cwd: home,
      encoding: "utf8",
      env: { PATH: process.env["PATH"], HOME: "/root" },
    });
    expect(asRoot, asRoot.stderr).toMatchObject({
      status: 0,
      stderr: expect.stringContaining("acting as nobody"),
    });
    const all = readdirSync(join(home, ".vedette"), { recursive: true, encoding: "utf8" });
    expect(all.filter((name) => statSync(join(home, ".vedette", name)).uid !== NOBODY)).toEqual([]);
    expect(vedette("health").status).toBe(0);
    const down = vedette("down");
    expect(down.status, down.stderr).toBe(0);
  } finally {
    vedette("down", "--force");
    rmSync(dir, { recursive: true, force: true });
  }
});
