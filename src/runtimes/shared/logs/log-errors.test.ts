import { expect, it } from "vitest";
import {
  findAofWriteError,
  findAuxServiceError,
  findCorruptFilesInAuxServiceLog,
  findExitError,
  findReplicationError,
  findRdbSaveError,
} from "./log-errors.ts";
import { parseLogLine } from "./log-lines.ts";

const logLine = (text: string, role = "M") => `77:${role} 19 Dec 2026 19:05:57.413 ${text}`;
const START = logLine("# oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo", "C");
const SCRIPT = "19 Dec 2026 19:05:57 vedette[redis-master]: [starting] starts as master (config epoch 3)";
const MODE = logLine("* Running mode=standalone, port=7498.");
const FULL = logLine("# Error writing to the AOF file: No space left on device");
const WARNED = logLine("# WARNING Memory overcommit must be enabled! Without it, a background save may fail");
const BAD = "Bad file format reading the append only file appendonly.aof.2.incr.aof";
const READY = logLine("* Ready to accept connections");
const BYE = logLine("# Redis is now ready to exit, bye bye...");

const parseLines = (lines: readonly string[]) => lines.map((line) => parseLogLine("a", line, null));
const describeExit = (...lines: string[]) => findExitError(parseLines(lines))?.message ?? null;

// Messages captured from Redis 7.0.15.
it.each([
  [
    [START, MODE, WARNED, logLine(`# ${BAD}: make a backup of your AOF file, then use ./redis-check-aof`)],
    BAD,
  ],
  [
    [
      START,
      MODE,
      logLine("# Short read or OOM loading DB. Unrecoverable error, aborting now."),
      logLine(
        "# Internal error in RDB reading offset 0, function at rdb.c:3241 -> Unexpected EOF reading RDB file",
      ),
      "[offset 0] Checking RDB file appendonly.aof.2.base.rdb",
      "[info] 0 expires",
    ],
    "Internal error in RDB reading offset 0, function at rdb.c:3241 -> Unexpected EOF reading RDB file",
  ],
  [
    [START, MODE, logLine("# >>> 'nonsense'"), "", logLine("# Invalid AOF manifest file format"), ""],
    "Invalid AOF manifest file format",
  ],
  [
    [
      START,
      MODE,
      logLine("# Wrong signature trying to load DB from file"),
      logLine("# Fatal error loading the DB: Invalid argument. Exiting."),
    ],
    "Wrong signature trying to load DB from file",
  ],
  [
    [
      START,
      MODE,
      logLine("* Reading RDB base file on AOF loading..."),
      logLine("# Can't handle RDB format version 12"),
      logLine("# Error reading the RDB base file appendonly.aof.2.base.rdb, AOF loading aborted"),
      logLine(
        "# Unrecoverable error reading the append only file appendonly.aof.2.base.rdb: Invalid argument",
      ),
    ],
    "Can't handle RDB format version 12",
  ],
  // With `loglevel warning`.
  [
    [
      START,
      WARNED,
      logLine("# Unknown command 'HPEXPIREAT' reading the append only file appendonly.aof.2.incr.aof"),
    ],
    "Unknown command 'HPEXPIREAT' reading the append only file appendonly.aof.2.incr.aof",
  ],
  [
    [START, MODE, logLine("# Fatal error loading the DB: Permission denied. Exiting.")],
    "Fatal error loading the DB: Permission denied. Exiting.",
  ],
  [
    [
      START,
      logLine("* monotonic clock: POSIX clock_gettime"),
      logLine(
        "# Warning: Could not create server TCP listening socket 127.0.0.1:7498: bind: Address already in use",
      ),
      logLine("# Failed listening on port 7498 (TCP), aborting."),
    ],
    "Could not create server TCP listening socket 127.0.0.1:7498: bind: Address already in use",
  ],
  [
    [
      START,
      MODE,
      logLine("# Module /x.so failed to load: /x.so: cannot open shared object file"),
      logLine("# Can't load module from /x.so: server aborting"),
    ],
    "Module /x.so failed to load: /x.so: cannot open shared object file",
  ],
  [
    [
      READY,
      SCRIPT,
      "",
      "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***",
      "Reading the configuration file, at line 9",
      ">>> 'maxmemory lots'",
      "argument must be a memory value",
    ],
    "'maxmemory lots': argument must be a memory value",
  ],
  [
    [START, READY, SCRIPT, "/x/node-start.sh: 590: exec: /x/redis-server: Permission denied"],
    "/x/node-start.sh: 590: exec: /x/redis-server: Permission denied",
  ],
  [
    [
      START,
      READY,
      "19 Dec 2026 19:05:57 vedette[redis-master]: [fatal] cannot write /x/redis.conf: No space left on device",
    ],
    "cannot write /x/redis.conf: No space left on device",
  ],
  [
    [
      START,
      logLine("# +monitor master"),
      logLine("# Sentinel config file /x is not writable: Permission denied. Exiting..."),
    ],
    "Sentinel config file /x is not writable: Permission denied. Exiting...",
  ],
  [
    [
      START,
      READY,
      "=== REDIS BUG REPORT START",
      logLine("# Redis 7.0.15 crashed by signal: 11, si_code: 0"),
      "Backtrace:",
    ],
    "Redis 7.0.15 crashed by signal: 11, si_code: 0",
  ],
  // With `loglevel warning`.
  [[START, WARNED, logLine(`# ${BAD}`)], BAD],
  [
    [
      START,
      WARNED,
      logLine(
        "# Internal error in RDB reading offset 0, function at rdb.c -> Unexpected EOF reading RDB file",
      ),
    ],
    "Internal error in RDB reading offset 0, function at rdb.c -> Unexpected EOF reading RDB file",
  ],
  // The server's start is not among the lines.
  [
    [
      "",
      logLine("# === ASSERTION FAILED ==="),
      logLine("# ==> t_zset.c:1 'a > b' is not true"),
      "Backtrace:",
    ],
    "==> t_zset.c:1 'a > b' is not true",
  ],
  [
    [logLine("# Guru Meditation: Unknown type #object.c:1"), "Backtrace:"],
    "Guru Meditation: Unknown type #object.c:1",
  ],
])("extracts the exit reason from %j", (lines, expected) => {
  expect(describeExit(...lines)).toBe(expected);
});

it.each([
  ["was killed while loading data", [START, WARNED]],
  ["was killed after loading part of its data", [START, WARNED, logLine("* RDB is base AOF")]],
  ["was killed before it wrote a line", [START, READY, SCRIPT]],
  [
    "was killed after truncating an incomplete AOF",
    [
      START,
      MODE,
      logLine("# AOF appendonly.aof.1.incr.aof loaded anyway because aof-load-truncated is enabled"),
    ],
  ],
  [
    "exited after it became ready",
    [START, READY, logLine("# Error moving temp append only file: disk full")],
  ],
  [
    "failed to start earlier but has restarted since",
    [START, MODE, logLine(`# ${BAD}`), START, MODE, WARNED],
  ],
  ["started before the first available line", [MODE, FULL]],
  ["does not log readiness at its log level", [START, WARNED, FULL]],
  ["was shut down on request", [START, READY, logLine("# User requested shutdown..."), BYE]],
  ["has no log", []],
])("finds no exit reason for a server that %s", (_, lines) => {
  expect(describeExit(...lines)).toBeNull();
});

it.each([
  [[START, MODE, logLine(`# ${BAD}`)], "corrupt data"],
  [
    [SCRIPT, "*** FATAL CONFIG FILE ERROR", "at line 9", ">>> 'dbfilename RDB'", "invalid"],
    "wrong configuration",
  ],
  [
    [SCRIPT, "*** FATAL CONFIG FILE ERROR", "at line 9", ">>> 'dir /x'", "Permission denied"],
    "permission denied",
  ],
  [["19 Dec 2026 19:05:57 vedette[a]: [fatal] cannot write /AOF/redis.conf"], null],
])("finds the cause of the exit in %j", (lines, cause) => {
  expect(findExitError(parseLines(lines))?.cause).toBe(cause);
});

it("reports a replication error only until the next resync or restart", () => {
  const refused = logLine("# MASTER aborted replication with an error: NOAUTH Authentication required.", "S");
  const lost = logLine("# Connection with master lost.", "S");
  const synced = logLine("* MASTER <-> REPLICA sync: Finished with success", "S");
  expect(findReplicationError(parseLines([synced, lost, refused, WARNED]))).toContain("NOAUTH");
  expect(findReplicationError(parseLines([refused, synced, lost]))).toBeNull();
  expect(
    findReplicationError(parseLines([refused, logLine("* Full resync from master: 1", "S")])),
  ).toBeNull();
  expect(
    findReplicationError(parseLines([refused, START, WARNED.replace("save", "replication")])),
  ).toBeNull();
});

it.each([
  [
    'ts=2026-12-19T22:04:19Z caller=main.go:613 level=error msg="Opening storage failed" err="lock DB: in use"',
    "Opening storage failed: lock DB: in use",
  ],
  [
    'time="2026-12-19T22:04:19Z" level=fatal msg="listen tcp 127.0.0.1:9121: in use"',
    "listen tcp 127.0.0.1:9121: in use",
  ],
  ["panic: Unable to create mmap-ed active query log", "panic: Unable to create mmap-ed active query log"],
])("extracts the error of an auxiliary service from %s", (line, expected) => {
  const after = ["panic: gave up", "", "goroutine 1 [running]:", "main.main()"].slice(
    /err=/.test(line) ? 0 : 1,
  );
  expect(findAuxServiceError(parseLines(["level=info msg=hello", line, ...after]))).toBe(expected);
  expect(findAuxServiceError(parseLines(["level=info msg=hello"]))).toBeNull();
  const undelivered =
    'level=error component=dispatcher msg="Notify for alerts failed" err="Post http://x/secret"';
  expect(findAuxServiceError(parseLines([undelivered]))).toBeNull();
});

it("extracts the causes of RDB and AOF write failures", () => {
  const child = logLine("# Write error saving DB on disk: No space left on device", "C");
  const parent = logLine("# Background saving error");
  expect(findRdbSaveError(parseLines([child, parent, FULL]))).toContain("No space left");
  expect(findAofWriteError(parseLines([FULL, child, parent]))).toBe(
    "Error writing to the AOF file: No space left on device",
  );
  expect(findAofWriteError(parseLines([child, parent]))).toBeNull();
});

it.each([
  [
    'ts=2026-12-21T02:51:45.363Z caller=main.go:1127 level=error err="opening storage failed: reloadBlocks: corrupted block 01ARZ3NDEKTSV4RRFFQ69G5FAV: mmap, size 0: invalid argument"',
    ["01ARZ3NDEKTSV4RRFFQ69G5FAV"],
  ],
  [
    'ts=2026-12-21T02:51:58.459Z caller=main.go:1127 level=error err="opening storage failed: data/chunks_head/000001: invalid magic number 62e466ad"',
    ["chunks_head"],
  ],
  [
    'ts=2026-12-21T02:52:04.280Z caller=main.go:293 level=error err="proto: wrong wireType = 7 for field Entry"',
    ["nflog", "silences"],
  ],
  ['ts=2026-12-21T02:52:04.469Z caller=main.go:312 level=error err="unexpected EOF"', ["nflog", "silences"]],
  // Unrelated to data files: a receiver that closes the connection, and a port in use.
  ['ts=2026-12-21T02:52:04.469Z caller=notify.go:745 level=error err="unexpected EOF"', []],
  [
    'ts=2026-12-21T02:52:04.469Z caller=main.go:1 level=error err="listen tcp: bind: address already in use"',
    [],
  ],
  [
    'ts=2026-12-21T02:51:48.012Z caller=main.go:823 level=warn msg="Received SIGTERM, exiting gracefully..."',
    [],
  ],
])("lists the corrupt data files, if any, for the log line %s", (line, expected) => {
  expect(findCorruptFilesInAuxServiceLog(parseLines([line, ""]))).toEqual(expected);
});
