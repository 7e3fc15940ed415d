import { describe, expect, it } from "vitest";
import { findConfigFailures, parseConfigTestOutput, type ConfigTestOutput } from "./config-test-failures.ts";

const PASSING_OUTPUT: ConfigTestOutput = {
  started: "",
  unauthenticated: "PONG",
  replies: 'OK\n1) "master"',
  restarted: "",
  kept: '"kept"',
};
const listFailures = (overrides: ConfigTestOutput, hasPassword = false) =>
  findConfigFailures({ ...PASSING_OUTPUT, ...overrides }, hasPassword).map(
    ({ kind, message }) => `${kind}: ${message}`,
  );

describe("dry run script output", () => {
  it("splits the output by test and phase, even if server output resembles a header", () => {
    const stdout = "0 started\n  1 replies\n  \n  a  b\n0 unauthenticated\n  PONG\n10 started\n";
    expect(parseConfigTestOutput(stdout)).toEqual(
      new Map([
        ["0", { started: "1 replies\n\na  b", unauthenticated: "PONG" }],
        ["10", { started: "" }],
      ]),
    );
    expect(parseConfigTestOutput("")).toEqual(new Map());
  });
});

describe("config test failures", () => {
  it("finds no failures in a passing test", () => {
    expect(listFailures({})).toEqual([]);
    expect(listFailures({ kept: "PONG" })).toEqual([]);
    expect(listFailures({ unauthenticated: "NOAUTH Authentication required." }, true)).toEqual([]);
  });

  it("ignores errors that are unrelated to the configuration", () => {
    const replies =
      "(error) NOTBUSY No scripts in execution right now.\n(error) ERR Unknown subcommand or wrong number of arguments for 'DRYRUN'. Try ACL HELP.";
    expect(listFailures({ replies })).toEqual([]);
  });

  it("quotes the fatal error of a server that did not start, or else its last log line", () => {
    const fatal =
      "\n*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\nReading the configuration file, at line 6\n>>> 'hz \"it's\"'\nargument couldn't be parsed into an integer";
    const { kept: _, replies: __, ...startupOnly } = PASSING_OUTPUT;
    expect(findConfigFailures({ ...startupOnly, started: fatal }, false)).toEqual([
      { kind: "refused", message: "argument couldn't be parsed into an integer", configLine: 'hz "it\'s"' },
    ]);
    const log =
      "12:C 18 Dec 2026 22:22:09.638 # oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo\n12:M 18 Dec 2026 22:22:09.641 * Running mode=standalone, port=0.\n12:M 18 Dec 2026 22:22:09.641 # Server initialized\n12:M 18 Dec 2026 22:22:09.641 # Can't load module from /x.so: server aborting";
    expect(findConfigFailures({ ...startupOnly, started: log }, false)).toMatchObject([
      { kind: "refused", message: "Can't load module from /x.so: server aborting" },
    ]);
    expect(findConfigFailures({}, false)).toMatchObject([
      { kind: "refused", message: "the server exited without output" },
    ]);
  });

  it("detects problems that would only appear after startup", () => {
    expect(listFailures({}, true)).toEqual(["open: clients are accepted without a password"]);
    expect(listFailures({ replies: "OK\n3) (error) NOPERM x\n(error) NOPERM x" })).toEqual([
      "locked: NOPERM x",
    ]);
    const denial = "User default has no permissions to run the 'psync' command";
    expect(listFailures({ replies: `OK\n"${denial}"\n"x"` })).toEqual([`locked: ${denial}`]);
    expect(listFailures({ kept: "(nil)" })).toEqual(["loses-data: a written key was lost after a restart"]);
    const { kept: _, ...unwritable } = PASSING_OUTPUT;
    expect(
      findConfigFailures(
        {
          ...unwritable,
          restarted:
            "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\nReading the configuration file, at line 6\n>>> 'a b'\nBad directive.",
        },
        false,
      ),
    ).toEqual([{ kind: "unwritable", message: "Bad directive", configLine: "a b" }]);
  });
});
