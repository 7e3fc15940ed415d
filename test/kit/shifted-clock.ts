import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Redis asks gettimeofday for its wall clock; whoever preloads this has it shifted by the seconds in a file. */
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

export function canShiftClocks(): boolean {
  try {
    execFileSync("cc", ["--version"], { stdio: "ignore" });
    return process.platform === "linux";
  } catch {
    return false;
  }
}

/** Has the Sentinels that are prepared while `work` goes on live by a clock that `setBack` sets back. */
export class ShiftedClock {
  private readonly binDir: string;
  private readonly offsetFile: string;
  private offsetSeconds = 0;

  constructor(dir: string) {
    this.binDir = join(dir, "bin");
    this.offsetFile = join(dir, "offset");
    mkdirSync(this.binDir, { recursive: true });
    const [source, library] = [join(dir, "clock.c"), join(dir, "clock.so")];
    writeFileSync(source, PRELOAD_SOURCE);
    execFileSync("cc", ["-shared", "-fPIC", "-o", library, source]);
    const server = execFileSync("sh", ["-c", "command -v redis-server"], { encoding: "utf8" }).trim();
    const preloadSnippet = `case "$*" in *--sentinel*) export LD_PRELOAD='${library}' CLOCK_OFFSET='${this.offsetFile}' ;; esac`;
    writeFileSync(join(this.binDir, "redis-server"), `#!/bin/sh\n${preloadSnippet}\nexec ${server} "$@"\n`);
    chmodSync(join(this.binDir, "redis-server"), 0o755);
    this.setBack(0);
  }

  setBack(seconds: number): void {
    this.offsetSeconds -= seconds;
    // A process that reads a file that is being written finds it empty, and the right time in it.
    writeFileSync(`${this.offsetFile}.new`, String(this.offsetSeconds));
    renameSync(`${this.offsetFile}.new`, this.offsetFile);
  }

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
