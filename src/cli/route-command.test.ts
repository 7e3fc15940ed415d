import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { loadTopology, POD_FILES, POD_NAMESPACE_ENV } from "../config/load-topology.ts";
import { getProgramName, PROGRAM_VARIABLE } from "../base/program-name.ts";
import { runCli } from "./main.ts";
import { COMMANDS } from "./commands.ts";
import type { CommandRoute, CommandRouting } from "../terminal/command.ts";
import { preloadTopology, selectTopology } from "../terminal/select-topology.ts";
import { LOCAL_HOST_FILE } from "../config/settings/host-settings.ts";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

function simulatePod(): void {
  const { existsSync } = fs;
  vi.stubEnv(POD_NAMESPACE_ENV, "data");
  vi.spyOn(fs, "existsSync").mockImplementation(
    (path) => POD_FILES.includes(String(path)) || existsSync(path),
  );
  syncBuiltinESMExports();
}

const CONFIGS = {
  local: "runtime: local",
  docker: "runtime: docker",
  hosts: "hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]",
  kubernetes: "runtime: kubernetes",
};

function writeConfig(text: string, localHost?: string): string {
  const dir = fs.mkdtempSync(join(tmpdir(), "vedette-route-"));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(join(dir, "vedette.yaml"), text);
  if (localHost !== undefined) fs.writeFileSync(join(dir, LOCAL_HOST_FILE), localHost);
  return join(dir, "vedette.yaml");
}

function listRoutes({ hosts, kubernetes, withOption = {} }: CommandRouting): CommandRoute[] {
  return [hosts, kubernetes, ...Object.values(withOption).flatMap((routes) => Object.values(routes))];
}

type LoadingRoute = Extract<CommandRoute, { load: unknown }>;
const LOADING_ROUTES = new Set(
  COMMANDS.flatMap(({ runs }) => listRoutes(runs)).filter((route): route is LoadingRoute => "load" in route),
);
const HANDLER_NAMES = new Map<LoadingRoute, string>();
for (const each of LOADING_ROUTES) HANDLER_NAMES.set(each, (await each.load()).name);

/** Runs a command line with all handlers replaced. Returns `here`, the name of the workstation's handler, or `refused`. */
async function route(
  line: string,
): Promise<{ handler: string; argv: string; error: string; program: string }> {
  const result = { handler: "refused", argv: "", error: "", program: "" };
  for (const spec of COMMANDS)
    vi.spyOn(spec, "load").mockResolvedValue(async () => {
      Object.assign(result, { handler: "here", program: getProgramName() });
      return 0;
    });
  for (const [each, handler] of HANDLER_NAMES)
    vi.spyOn(each, "load").mockResolvedValue(async (_, argv) => {
      Object.assign(result, { handler, argv: argv.join(" "), program: getProgramName() });
      return 0;
    });
  const code = await runCli(line.split(" "), { ...createSilentIo(), log: (text) => (result.error ||= text) });
  expect(code, result.error).toBe(result.handler === "refused" ? 2 : 0);
  return result;
}

it.each([
  // The command, and its handler: on a workstation for hosts, on a host, on a workstation for Kubernetes, in a pod.
  ["up", "runHostsUpCommand", "here", "runKubernetesUpCommand", "refused"],
  ["down", "forwardToHost", "here", "runKubernetesDownCommand", "refused"],
  ["restart", "runHostsRestartCommand", "here", "runKubernetesRestartCommand", "here"],
  ["restart --all-at-once", "runHostsRestartCommand", "here", "refused", "refused"],
  ["restart --reboot", "runRollingRebootCommand", "refused", "refused", "here"],
  ["upgrade", "runHostsUpgradeCommand", "here", "runKubernetesUpgradeCommand", "refused"],
  ["clean", "runHostsCleanCommand", "refused", "runKubernetesCleanCommand", "refused"],
  ["adopt db:6379", "forwardAdoptToHost", "here", "forwardAdoptToPod", "here"],
  ["console", "serveConsoleOverSsh", "here", "serveConsoleViaPortForward", "here"],
  ["status", "forwardToHost", "here", "forwardToAnyPod", "here"],
  ["switchover --to redis-1", "forwardToHost", "here", "forwardToPod", "here"],
  ["backup", "forwardLoadingCommandToHost", "here", "forwardToPod", "here"],
  ["backup list", "forwardBackupCommandToHost", "here", "forwardToPod", "here"],
  ["restore latest", "forwardRestoreToHost", "here", "forwardToPod", "here"],
  ["restore latest --into other.yaml", "here", "here", "here", "here"],
  ["drill kill", "forwardToHost", "here", "forwardToPod", "here"],
  ["drill --list", "here", "here", "here", "here"],
  ["service install", "refused", "refused", "here", "refused"],
  ["service uninstall", "refused", "refused", "here", "refused"],
  ["init", "here", "here", "here", "refused"],
  ["render", "here", "here", "here", "refused"],
  ["validate", "here", "here", "here", "here"],
])("routes `%s` for each runtime and location", async (command, ...expected) => {
  const getHandler = async (...config: Parameters<typeof writeConfig>) =>
    (await route(`-f ${writeConfig(...config)} ${command}`)).handler;
  expect([await getHandler(CONFIGS.local), await getHandler(CONFIGS.docker)]).toEqual(["here", "here"]);
  const [hosts, kubernetes] = [await getHandler(CONFIGS.hosts), await getHandler(CONFIGS.kubernetes)];
  const onHost = await getHandler(CONFIGS.hosts, "10.0.0.1");
  simulatePod();
  expect([hosts, onHost, kubernetes, await getHandler(CONFIGS.kubernetes)]).toEqual(expected);
});

it("names the option in a refusal, and refuses inside a pod without reading the configuration", async () => {
  simulatePod();
  expect((await route("-f /nonexistent/cache.yaml restart --all-at-once")).error).toBe(
    "vedette: `vedette restart --all-at-once` cannot run inside a pod; nothing was changed",
  );
});

it("takes the namespace from the environment only in a pod", () => {
  const file = writeConfig(CONFIGS.kubernetes);
  const loadNamespace = () => loadTopology(file, process.cwd()).topology.kubernetes.namespace;
  vi.stubEnv(POD_NAMESPACE_ENV, "data");
  expect(loadNamespace()).toBeNull();
  simulatePod();
  expect(loadNamespace()).toBe("data");
});

it("does not treat a process as a pod because of its environment alone", async () => {
  vi.stubEnv(POD_NAMESPACE_ENV, "data");
  expect((await route(`-f ${writeConfig(CONFIGS.kubernetes)} up`)).handler).toBe("runKubernetesUpCommand");
});

it.each(["init", "validate", "version", "drill --list"])(
  "runs `%s` with an unreadable configuration",
  async (line) => {
    expect((await route(`-f /nonexistent/cache.yaml ${line}`)).handler).toBe("here");
  },
);

it.each([
  ["-f FILE status --runtime hosts --json", "status --json"],
  ["status --file=FILE", "status"],
  ["status -yfFILE", "status -y"],
  ["connect-master -f FILE -- GET -f", "connect-master -- GET -f"],
])("forwards `%s` without the options that select the cluster", async (line, expected) => {
  expect((await route(line.replaceAll("FILE", writeConfig(CONFIGS.hosts)))).argv).toBe(expected);
});

it("never lets a command that keeps root reach a cluster", () => {
  const kinds = COMMANDS.filter(({ runs }) => runs.keepsRoot).flatMap(({ runs }) =>
    listRoutes(runs).map(({ kind }) => kind),
  );
  expect(new Set(kinds)).toEqual(new Set(["refused", "workstation"]));
});

it("gives the handler the topology that routing has loaded, and reads the file again afterward", () => {
  const options = { file: writeConfig("name: first") };
  preloadTopology(options);
  fs.writeFileSync(options.file, "name: second");
  expect([1, 2].map(() => selectTopology(options, () => {}).name)).toEqual(["first", "second"]);
});

it("refuses to open a remote cluster on the workstation", () => {
  expect(() => selectTopology({ file: writeConfig(CONFIGS.hosts) }, () => {})).toThrow(
    "does not run on this host",
  );
});

it("suggests commands for the cluster that the command line selects", async () => {
  const getProgram = async (line: string) => (await route(line)).program;
  const [file, other] = [writeConfig(CONFIGS.local), writeConfig(CONFIGS.local)];
  expect(await getProgram(`-f ${file} status`)).toBe(`vedette -f ${file}`);
  expect(await getProgram(`-f ${file} restore latest --into ${other}`)).toBe(`vedette -f ${other}`);
  const remote = `-f ${file} --runtime kubernetes`;
  expect(await getProgram(`${remote} status`)).toBe(`vedette ${remote}`);
  expect(await getProgram(`-f ${writeConfig(CONFIGS.hosts, "10.0.0.1")} status`)).toBe("vedette");

  vi.spyOn(process, "cwd").mockReturnValue(join(file, ".."));
  expect(await getProgram(`-f ${file} status`)).toBe("vedette");
  vi.stubEnv(PROGRAM_VARIABLE, "kubectl\tvedette");
  expect(await getProgram(`${remote} status`)).toBe("kubectl vedette");
});
