import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { VedetteError } from "../base/errors.ts";
import { formatAdvice, PROGRAM_VARIABLE } from "../base/program-name.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, START_PROCESSES, vedette } from "../base/remedy.ts";
import { COMMANDS } from "./commands.ts";
import type { Invocation } from "../terminal/command.ts";
import { confirmAction, printJson, type Io } from "../terminal/io.ts";
import { parseJobLog } from "../console/job-output.ts";
import { runCli } from "./main.ts";

let stdout: string;
let stderr: string;
let io: Io;
beforeEach(() => {
  stdout = "";
  stderr = "";
  io = {
    ...createSilentIo(),
    out: (text) => void (stdout += text.endsWith("\n") ? text : `${text}\n`),
    log: (text) => void (stderr += `${text}\n`),
  };
});
afterEach(() => vi.restoreAllMocks());

/** Replaces a command's handler and returns the list that records its invocations. */
function stubCommand(
  usage: string,
  run: (invocation: Invocation) => Promise<number> = async () => 0,
): Invocation[] {
  const calls: Invocation[] = [];
  const spec = COMMANDS.find((command) => command.usage === usage);
  if (spec === undefined) throw new Error(`no command ${usage}`);
  vi.spyOn(spec, "load").mockResolvedValue(async (invocation) => {
    calls.push(invocation);
    return run(invocation);
  });
  return calls;
}

describe("advice outside an error's remedy", () => {
  const applySetting = advise`set ${setting("sentinel.count", 3)}, then run ${APPLY_CONFIG} and ${vedette`status`}`;
  const helmConfig = "runtime: kubernetes\nkubernetes: { helmRelease: shop }";

  function writeConfig(text: string): string {
    const dir = mkdtempSync(join(tmpdir(), "vedette-advice-"));
    vi.stubEnv(PROGRAM_VARIABLE, "./vedette");
    onTestFinished(() => {
      vi.unstubAllEnvs();
      rmSync(dir, { recursive: true });
    });
    writeFileSync(join(dir, "vedette.yaml"), text);
    return join(dir, "vedette.yaml");
  }

  it("adapts progress lines and the lines of an error to the program and the runtime of the command", async () => {
    const route = COMMANDS.find(({ usage }) => usage === "status")?.runs.kubernetes;
    if (route === undefined || !("load" in route)) throw new Error("status is not forwarded");
    vi.spyOn(route, "load").mockResolvedValue(async () => {
      io.log(formatAdvice(applySetting));
      throw new VedetteError("checking", { cause: new VedetteError(advise`failed\n  fix: ${applySetting}`) });
    });
    const file = writeConfig(helmConfig);
    expect(await runCli(["status", "-f", file], io)).toBe(1);
    const forHelm = `set sentinel.replicas: 3, then run \`helm upgrade shop CHART\` and \`./vedette -f ${file} status\``;
    expect(stderr).toBe(`${forHelm}\nvedette: checking: failed\n  fix: ${forHelm}\n`);
    expect(formatAdvice(APPLY_CONFIG)).toBe("`./vedette up`");
  });

  it("uses the program name in the problems of an invalid configuration", async () => {
    expect(await runCli(["status", "-f", writeConfig("backup: { dir: .vedette/mymaster }")], io)).toBe(2);
    expect(stderr).toContain("`./vedette clean`");
  });
});

it("escapes terminal control characters in all output and keeps an error on one line", async () => {
  const untrusted = "\u001b[2J\u202e\u009b1m";
  const escaped = String.raw`\u001b[2J\u202e\u009b1m`;
  stubCommand("sentinel-status", async ({ io: commandIo }) => {
    commandIo.out(untrusted);
    commandIo.log(untrusted);
    printJson(commandIo, { theirs: untrusted });
    throw new VedetteError("querying the node", {
      cause: new Error(`no${untrusted}\nmymaster is up`),
      next: untrusted,
    });
  });
  expect(await runCli(["sentinel-status"], io)).toBe(1);
  expect(stdout).toBe(`${escaped}\n{\n  "theirs": "${escaped}"\n}\n`);
  expect(stderr).toBe(`${escaped}\nvedette: querying the node: no${escaped} mymaster is up\n  ${escaped}\n`);
  stderr = "";
  expect(await runCli([`${untrusted}x`], io)).toBe(2);
  expect(stderr).toContain(escaped);
});

describe("exit codes", () => {
  it("returns the exit code of the command", async () => {
    stubCommand("health", async () => 1);
    expect(await runCli(["health"], io)).toBe(1);
    expect(stderr).toBe("");
  });

  it.each([
    [["nonsense"], /unknown command 'nonsense'/],
    [["statsu"], /did you mean status/i],
    [["status", "--nonsense"], /unknown option '--nonsense'/],
    [["start"], /specify a node: redis-master, redis-slave-1, /],
    [["config", "nonsense"], /unknown command 'nonsense'/],
    [["logs", "-n"], /argument missing/],
    [
      ["health", "--may-stop", "a", "--may-stop", "b"],
      /'--may-stop <name>' takes one value, but got "a" and "b"/,
    ],
    [["-f", "a.yaml", "status", "--file=b.yaml"], /'-f, --file <file>' takes one value/],
  ])("returns 2 and explains the problem on stderr for the invalid command line %j", async (argv, text) => {
    expect(await runCli(argv, io)).toBe(2);
    expect(stderr).toMatch(text);
    expect(stderr).toMatch(/run `vedette (?:up|(?:\w+ )?--help)/);
    expect(stdout).toBe("");
  });

  it.each([
    [["history", "--failovers", "--events"], /--failovers cannot be combined/],
    [["history", "--failovers", "--follow"], /--failovers cannot be combined/],
    [["rotate"], /requires the subcommand `password` or --commit/],
    [["rotate", "password", "--commit"], /does not accept --commit/],
  ])("returns 2 for the invalid combination of options %j", async (argv, text) => {
    expect(await runCli(argv, io)).toBe(2);
    expect(stderr).toMatch(text);
  });

  it("accepts an internal flag but omits it from the help", async () => {
    const [command, flag] = ["resume", "expired"];
    const calls = stubCommand(command);
    expect(await runCli([command, `--${flag}`], io)).toBe(0);
    expect(calls[0]?.options).toMatchObject({ [flag]: true });
    expect(await runCli([command, "--help"], io)).toBe(0);
    expect(stdout).not.toContain(`--${flag}`);
  });

  it("returns 2 and prints the help when no command is given", async () => {
    expect(await runCli([], io)).toBe(2);
    expect(stdout).toContain("Usage: vedette");
  });

  it("lists the common commands with --help and all commands with --help --all", async () => {
    const all = COMMANDS.map(({ usage }) => usage);
    const listShownCommands = () => all.filter((usage) => stdout.includes(`\n  ${usage}  `));
    expect(await runCli(["--help"], io)).toBe(0);
    expect(listShownCommands()).toHaveLength(10);
    expect(listShownCommands()).toEqual(expect.arrayContaining(["restore [id...]", "connect-info"]));
    expect(stdout).toContain("vedette --help --all");
    stdout = "";
    expect(await runCli(["--help", "--all"], io)).toBe(0);
    expect(listShownCommands()).toEqual(all);
    expect(stdout).toContain("--runtime <name>");
  });

  it.each([[["--help"]], [["up", "--help"]], [["--version"]], [["-V"]]])(
    "returns 0 and prints to stdout for %j",
    async (argv) => {
      expect(await runCli(argv, io)).toBe(0);
      expect(stdout).not.toBe("");
      expect(stderr).toBe("");
    },
  );

  it("returns 2 for a missing or invalid configuration file", async () => {
    const file = join(mkdtempSync(join(tmpdir(), "vedette-cli-")), "it's.yaml");
    expect(await runCli(["status", "-f", file], io)).toBe(2);
    writeFileSync(file, "redis: { prot: 1 }\n");
    expect(await runCli(["-f", file, "status"], io)).toBe(2);
    expect(stderr).toContain("prot");
  });
});

describe("error output", () => {
  const stubFailure = (error: Error) =>
    stubCommand("sentinel-status", async () => {
      throw error;
    });

  it("prints the error and the next step to stderr, and with --json also to stdout", async () => {
    stubFailure(new VedetteError("starting a: it failed", { cause: new Error("no disk"), next: "buy one" }));
    expect(await runCli(["sentinel-status", "--json"], io)).toBe(1);
    expect(stderr).toBe("vedette: starting a: it failed: no disk\n  buy one\n");
    expect(JSON.parse(stdout)).toEqual({
      schema: 1,
      error: {
        code: "FAILED",
        message: "starting a: it failed: no disk",
        action: "buy one",
        remedy: ["buy one"],
      },
    });
  });

  it("prints an invalid command line as JSON with --json", async () => {
    expect(await runCli(["sentinel-status", "--json", "--nonsense"], io)).toBe(2);
    expect(JSON.parse(stdout)).toMatchObject({ error: { code: "USAGE" } });
  });

  it("prints no second JSON document if a command fails after its result", async () => {
    stubCommand("sentinel-status", async (invocation) => {
      printJson(invocation.io, { ok: false });
      throw new VedetteError("it failed");
    });
    expect(await runCli(["sentinel-status", "--json"], io)).toBe(1);
    expect(JSON.parse(stdout)).toEqual({ ok: false });
  });

  it("reports an unexpected error as a bug, but not a system error", async () => {
    stubFailure(new TypeError("x is not a function"));
    expect(await runCli(["sentinel-status"], io)).toBe(1);
    expect(stderr).toContain("this is a bug in vedette");
    stderr = "";
    stubFailure(Object.assign(new Error("EACCES: permission denied"), { code: "EACCES" }));
    expect(await runCli(["sentinel-status"], io)).toBe(1);
    expect(stderr).toBe("vedette: EACCES: permission denied\n");
  });

  it("prints the stack trace only with --debug", async () => {
    stubFailure(new VedetteError("it failed"));
    await runCli(["sentinel-status"], io);
    expect(stderr).not.toContain("main.test.ts");
    await runCli(["sentinel-status", "--debug"], io);
    expect(stderr).toContain("main.test.ts");
  });
});

describe("argument parsing", () => {
  it("accepts global options before and after the command", async () => {
    const calls = stubCommand("down");
    await runCli(["--runtime", "local", "down", "--yes", "--json"], io);
    expect(calls[0]?.options).toMatchObject({ runtime: "local", yes: true, json: true });
  });

  it("passes the arguments after `--` through unchanged", async () => {
    const calls = stubCommand("connect [node]");
    await runCli(["connect", "redis-slave-1", "--", "SET", "--json", "connect-slave-1"], io);
    expect(calls[0]).toMatchObject({
      args: ["redis-slave-1"],
      passthroughArgs: ["SET", "--json", "connect-slave-1"],
    });
    expect(calls[0]?.options.json).toBeUndefined();
  });

  it.each([
    ["connect-slave-12", "redis-slave-12"],
    ["connect-sentinel-1", "redis-sentinel-1"],
  ])("expands the alias %s", async (alias, node) => {
    const calls = stubCommand("connect [node]");
    await runCli([alias, "--", "PING"], io);
    expect(calls[0]).toMatchObject({ args: [node], passthroughArgs: ["PING"] });
  });

  it("accepts several node arguments and two-word commands", async () => {
    const logs = stubCommand("logs [nodes...]");
    await runCli(["logs", "redis-master", "redis-slave-1", "-F"], io);
    expect(logs[0]).toMatchObject({ args: ["redis-master", "redis-slave-1"], options: { follow: true } });
    const show = stubCommand("config show");
    await runCli(["config", "show", "--json"], io);
    expect(show).toHaveLength(1);
  });
});

describe("confirmation prompts", () => {
  const yesNoQuestion = { text: "Sure?", answer: "yes" } as const;
  const nameQuestion = { text: "All data will be deleted.", answer: "name" } as const;
  const terminalOnlyQuestion = { text: "It serves clients.", answer: "name-interactive" } as const;

  it("skips the prompt with --yes where allowed, and otherwise fails without a terminal", async () => {
    expect(await confirmAction(io, true, yesNoQuestion, "mymaster")).toBe(true);
    expect(await confirmAction(io, true, nameQuestion, "mymaster")).toBe(true);
    await expect(confirmAction(io, false, yesNoQuestion, "mymaster")).rejects.toMatchObject({ exitCode: 2 });
    await expect(confirmAction(io, false, nameQuestion, "mymaster")).rejects.toThrow(
      /cannot ask for confirmation without a terminal/,
    );
    await expect(confirmAction(io, true, terminalOnlyQuestion, "mymaster")).rejects.toThrow(
      /cannot ask for confirmation without a terminal/,
    );
  });

  it("confirms only if the user types the exact cluster name", async () => {
    const answers = ["mymaster", "MYMASTER", null, "no"];
    vi.doMock("../terminal/prompts.ts", () => ({
      promptYesNo: async () => false,
      promptText: async () => answers.shift(),
    }));
    const interactiveIo = { ...io, interactive: true };
    expect(await confirmAction(interactiveIo, false, nameQuestion, "mymaster")).toBe(true);
    expect(await confirmAction(interactiveIo, false, nameQuestion, "mymaster")).toBe(false);
    expect(await confirmAction(interactiveIo, false, nameQuestion, "mymaster")).toBe(false);
    expect(await confirmAction(interactiveIo, true, terminalOnlyQuestion, "mymaster")).toBe(false);
    expect(await confirmAction(interactiveIo, false, yesNoQuestion, "mymaster")).toBe(false);
    vi.doUnmock("../terminal/prompts.ts");
  });
});

it("prints JSON to stdout as one valid document", () => {
  printJson(io, { schema: 1, text: "a\nb" });
  expect(JSON.parse(stdout)).toEqual({ schema: 1, text: "a\nb" });
});

describe("the remedy of an error", () => {
  const originalCwd = process.cwd();
  let dir: string;
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "vedette-advice-"));
    process.chdir(dir);
    stubCommand("sentinel-status", async () => {
      throw new VedetteError("failed", {
        next: advise`set ${setting("profile", "store")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
      });
    });
  });
  afterEach(() => {
    process.chdir(originalCwd);
    rmSync(dir, { recursive: true });
  });

  it("says how to create the file if it does not exist", async () => {
    await runCli(["sentinel-status", "--runtime", "local"], io);
    expect(stderr).toContain(
      "vedette: failed\n  set profile: store in vedette.yaml, then run `vedette up`; `vedette init` creates vedette.yaml\n",
    );
  });

  it("names the selected file if it has another name", async () => {
    writeFileSync("shop.yaml", "");
    await runCli(["sentinel-status", "-f", "shop.yaml"], io);
    expect(stderr).toContain("in shop.yaml, then");
  });

  it("names the chart value and helm for a Helm release", async () => {
    writeFileSync("vedette.yaml", "runtime: kubernetes\nkubernetes: { helmRelease: shop }");
    stubCommand("version", () =>
      Promise.reject(
        new VedetteError("failed", {
          next: advise`set ${setting("redis.replicas", 2)}, then run ${APPLY_CONFIG}`,
        }),
      ),
    );
    await runCli(["version"], io);
    expect(stderr).toContain("set replica.replicas: 2, then run `helm upgrade shop CHART`");
  });

  it("is data for a console job", async () => {
    stubCommand("resume", () => Promise.reject(new VedetteError("failed", { next: START_PROCESSES })));
    await runCli(["resume", "--json", "--progress"], io);
    expect(parseJobLog(stderr).failure).toEqual({ message: "failed", next: vedette`up` });
  });

  it("does not suggest creating the file if it exists", async () => {
    writeFileSync("vedette.yaml", "");
    await runCli(["sentinel-status"], io);
    expect(stderr).not.toContain("vedette init");
  });

  it("adds no note to the help or to output without such advice", async () => {
    stubCommand("version");
    await runCli(["init", "--help"], io);
    await runCli(["version"], io);
    expect(stderr).toBe("");
  });
});

it("warns which offset local times have if Node.js cannot interpret TZ, except with --json", async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3");
  stubCommand("version");
  await runCli(["version", "--json"], io);
  expect(stderr).toBe("");
  expect(await runCli(["version"], io)).toBe(0);
  expect(stderr).toMatch(/^warning: Node.js cannot interpret TZ=CET-1CEST.* use UTC[+-]\d\d:\d\d; unset TZ/);
});
