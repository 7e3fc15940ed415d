import { describe, expect, it } from "vitest";
import { createCommandTable } from "../../../test/support/fixtures/command-table.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import { InsufficientMemoryError } from "./scratch-memory.ts";
import {
  createScratchExitError,
  withModulePaths,
  IncompatibleSettingsError,
  DataLoadRejectedError,
  restrictToAofCommands,
} from "./scratch-server.ts";

const classifyExit = (code: number | null, output: string, exitSignal: string | null = null) =>
  createScratchExitError("loading the backup", { code, exitSignal, output });

// Log output of Redis 7.0.15.
const MISSING_TYPE_LOG =
  "\n1:S 21 Dec 2026 02:02:49.008 # Internal error in RDB reading offset 0, function at rdb.c:2628 -> The RDB file contains module data I can't load: no matching module type 'ft_index0'";
const MISSING_AUX_LOG =
  "\n1:S 21 Dec 2026 02:02:49.641 # The RDB file contains AUX module data I can't load: no matching module 'scdtype00'";
const MISSING_MODULE_FILE_LOG =
  "1:C 21 Dec 2026 02:02:49.641 # oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo\n1:S 21 Dec 2026 02:02:49.681 # Module /x/y.so failed to load: /x/y.so: cannot open shared object file: No such file or directory\n1:S 21 Dec 2026 02:02:49.681 # Can't load module from /x/y.so: server aborting";

describe("scratch server exit before the data is loaded", () => {
  it.each([
    ["the module of a key type (exit code 0)", 0, MISSING_TYPE_LOG, "ft_index0"],
    ["a module that saved auxiliary data", 1, MISSING_AUX_LOG, "scdtype00"],
  ])("reports a settings error when the server lacks %s", (_, code, output, type) => {
    const error = classifyExit(code, output);
    expect(error).toBeInstanceOf(IncompatibleSettingsError);
    expect(error.message).toContain(`the data requires a module (${type}) that the nodes do not load`);
    expect(error.next).toContain("redis.config.loadmodule");
  });

  it("reports a settings error when no node could start with the configuration", () => {
    const error = classifyExit(1, MISSING_MODULE_FILE_LOG);
    expect(error).toBeInstanceOf(IncompatibleSettingsError);
    expect(error.message).toMatch(/Module \/x\/y\.so failed to load: .*No such file or directory$/);
    const line =
      "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\nReading the configuration file, at line 6\n";
    expect(
      classifyExit(1, `${line}>>> 'search.x 1'\nModule Configuration detected without loadmodule`).message,
    ).toMatch(/with the nodes' settings: 'search.x 1': Module Configuration detected/);
  });

  it("reports rejected data regardless of the exit code of redis-check-rdb", () => {
    for (const [code, output] of [
      [1, "\n1:S # Can't handle RDB format version 99"],
      [
        0,
        "\n1:S # Internal error in RDB reading offset 0, function at rdb.c:2 -> the module is not able to load",
      ],
    ] as const)
      expect(classifyExit(code, output)).toBeInstanceOf(DataLoadRejectedError);
  });

  it("reports insufficient memory when the server is killed with SIGKILL", () => {
    for (const error of [classifyExit(null, "", "SIGKILL"), classifyExit(137, "")])
      expect(error).toBeInstanceOf(InsufficientMemoryError);
  });

  it("blames neither the data nor the settings when the server is stopped externally", () => {
    const shutdown = "\n1:signal-handler (1) Received shutdown signal during loading, exiting now.";
    for (const error of [
      classifyExit(null, ""),
      classifyExit(0, shutdown),
      classifyExit(125, "docker: no space left"),
      classifyExit(1, "1:S # Failed to configure LOCALE for invalid locale name."),
      classifyExit(1, "1:S # Failed opening Unix socket: bind: Operation not permitted"),
    ]) {
      expect(error).not.toBeInstanceOf(DataLoadRejectedError);
      expect(error).not.toBeInstanceOf(IncompatibleSettingsError);
    }
  });
});

it("names the disabled command in an AOF, and ignores the warning of Valkey's Lua module", () => {
  const warning = "1:S # <lua> Unable to determine 'lua-enable-insecure-api': ERR unknown command 'CONFIG'\n";
  const getMessage = (log: string) =>
    createScratchExitError("loading", { code: 1, exitSignal: null, output: warning + log }).message;
  for (const log of [
    "1:S # Unknown command 'EVAL' reading the append only file b",
    "1:S # Error reading the append only file b, error: unknown command 'EVAL', with args beginning with: '0'",
  ])
    expect(getMessage(log)).toContain("contains the command EVAL");
  expect(getMessage("1:S # Bad file format reading the append only file b")).not.toContain(
    "contains the command",
  );
});

it("disables every command that is not a read, a write, part of an AOF, or needed by the caller", () => {
  const settings = restrictToAofCommands([], createCommandTable(), ["INFO"]);
  expect(settings.map(({ args }) => args)).toEqual(
    ["pfdebug", "migrate", "eval", "eval_ro", "acl"].map((command) => [command, ""]),
  );
});

it("disables a command under its configured name too, and keeps the names of writes", () => {
  const configured = parseRedisConf("rename-command EVAL run\nrename-command SET put");
  const settings = restrictToAofCommands(configured, createCommandTable(), []);
  expect(settings.filter(({ args }) => args[1] !== "").map(({ args }) => args)).toEqual([["SET", "put"]]);
});

it("loads each module from the path at which the binary finds it", () => {
  const buildSettings = (module: string) => [
    { name: "loadmodule", args: [module, "/argument"] },
    { name: "a.file", args: ["/a.so"] },
  ];
  const getModulePath = (path: string) => `/copy${path}`;
  expect(withModulePaths(buildSettings("/a.so"), { getModulePath })).toEqual(buildSettings("/copy/a.so"));
  expect(withModulePaths(buildSettings("/a.so"), {})).toEqual(buildSettings("/a.so"));
});
