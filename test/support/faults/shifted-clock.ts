import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/**
 * C source of an LD_PRELOAD library that shifts `gettimeofday`, which Redis uses as its wall clock, by the
 * seconds in the file `$CLOCK_OFFSET`.
 */
const PRELOAD_SOURCE = `
#include <fcntl.h>
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int gettimeofday(struct timeval *tv, void *tz) {
  struct timespec now;
  char text[32] = {0};
  int file = open(getenv("CLOCK_OFFSET"), O_RDONLY);
  if (file >= 0 && read(file, text, 31) < 0) text[0] = 0;
  if (file >= 0) close(file);
  clock_gettime(CLOCK_REALTIME, &now);
  tv->tv_sec = now.tv_sec + atol(text);
  tv->tv_usec = now.tv_nsec / 1000;
  (void)tz;
  return 0;
}
`;

/**
 * A wall clock for the Sentinels or the data nodes that tests can move backward with `setBack`. It applies to the
 * servers that are prepared inside `ShiftedClock.withClock`.
 */
export class ShiftedClock {
  private readonly binDir: string;
  private readonly offsetFile: string;
  private offsetSeconds = 0;

  constructor(dir: string, kind: "sentinel" | "redis" = "sentinel") {
    this.binDir = join(dir, "bin");
    this.offsetFile = join(dir, "offset");
    mkdirSync(this.binDir, { recursive: true });
    for (const each of [dir, dirname(dir)].filter((path) => path.includes("vedette-")))
      chmodSync(each, 0o755); // root's servers have another user
    const [source, library] = [join(dir, "clock.c"), join(dir, "clock.so")];
    writeFileSync(source, PRELOAD_SOURCE);
    execFileSync("cc", ["-shared", "-fPIC", "-o", library, source]);
    const server = execFileSync("sh", ["-c", "command -v redis-server"], { encoding: "utf8" }).trim();
    const preloadSnippet = `case "$*" in */${kind}.conf*) export LD_PRELOAD='${library}' CLOCK_OFFSET='${this.offsetFile}' ;; esac`;
    writeFileSync(join(this.binDir, "redis-server"), `#!/bin/sh\n${preloadSnippet}\nexec ${server} "$@"\n`);
    chmodSync(join(this.binDir, "redis-server"), 0o755);
    // A Valkey node looks for this program next to its server.
    symlinkSync(join(dirname(server), "redis-check-rdb"), join(this.binDir, "redis-check-rdb"));
    this.setBack(0);
  }

  setBack(seconds: number): void {
    this.offsetSeconds -= seconds;
    // Replace the file atomically. A Sentinel that read it during a write would find it empty and use the
    // unshifted time.
    writeFileSync(`${this.offsetFile}.new`, String(this.offsetSeconds));
    renameSync(`${this.offsetFile}.new`, this.offsetFile);
  }

  /** Runs `work` with a `redis-server` wrapper on PATH that starts those servers with this clock. */
  async withClock<T>(work: () => Promise<T>): Promise<T> {
    const path = process.env["PATH"];
    process.env["PATH"] = `${this.binDir}:${path}`;
    try {
      return await work();
    } finally {
      process.env["PATH"] = path;
    }
  }
}
