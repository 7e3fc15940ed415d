import { Readable } from "node:stream";
import { describe, expect, it } from "vitest";
import {
  parseContainer,
  getContainerProcessStatus,
  describeExitCode,
  type DockerContainer,
} from "./container-status.ts";
import { parseLogLinesAfter } from "../shared/logs/log-mirrors.ts";
import { demultiplex } from "./multiplexed-stream.ts";
import { getComposeProjectName } from "./compose-project.ts";

const INSPECT_RESPONSE = {
  Id: "abc",
  Name: "/redis-master",
  State: {
    Status: "running",
    Pid: 4242,
    StartedAt: "2026-11-26T09:02:05.123456789Z",
    FinishedAt: "0001-01-01T00:00:00Z",
    ExitCode: 0,
    OOMKilled: false,
  },
  Config: {
    Image: "redis:7.4.2",
    Labels: { "io.vedette.node": "redis-master", "com.docker.compose.project.working_dir": "/srv/app" },
  },
  NetworkSettings: { Networks: { "a-redis-network": { NetworkID: "c0ffee" }, none: { NetworkID: "" } } },
};

const createContainer = (overrides: Partial<DockerContainer> = {}): DockerContainer => ({
  ...parseContainer(INSPECT_RESPONSE),
  ...overrides,
});
const createStoppedContainer = (overrides: Partial<DockerContainer> = {}) =>
  createContainer({ state: "exited", pid: null, startedAt: null, exitCode: 137, ...overrides });

describe("container parsing", () => {
  it("parses the engine's inspect response", () => {
    expect(createContainer()).toEqual({
      id: "abc",
      name: "redis-master",
      node: "redis-master",
      state: "running",
      pid: 4242,
      startedAt: Date.UTC(2026, 10, 26, 9, 2, 5, 123),
      exitCode: null,
      oomKilled: false,
      projectDir: "/srv/app",
      owner: null,
      networks: { "a-redis-network": "c0ffee", none: "" },
      image: "redis:7.4.2",
      imageId: null,
    });
  });

  it("reports no node and no project for a container without labels", () => {
    const bare = { ...INSPECT_RESPONSE, Config: { Image: "x", Labels: null } };
    expect(parseContainer(bare)).toMatchObject({ node: "", projectDir: null });
  });

  it.each([
    ["created", 0, null],
    ["exited", 0, null],
    ["restarting", 0, null],
    ["paused", 4242, 4242],
  ])("reports a PID only if a process exists (state %s)", (Status, Pid, pid) => {
    expect(
      parseContainer({ ...INSPECT_RESPONSE, State: { ...INSPECT_RESPONSE.State, Status, Pid } }).pid,
    ).toBe(pid);
  });
});

describe("node process status", () => {
  const facts = { wanted: { n: true }, supervision: {} };
  const getStatus = (
    inspected: DockerContainer | null,
    waitReason: string | null = null,
    exitReason: string | null = null,
  ) => getContainerProcessStatus("n", inspected, waitReason, exitReason, facts);

  it("reports running, or waiting with the start script's reason", () => {
    expect(getStatus(createContainer())).toMatchObject({
      state: "running",
      pid: 4242,
      reason: null,
      shouldRun: true,
    });
    expect(getStatus(createContainer(), "no Sentinel is responding\n")).toMatchObject({
      state: "waiting",
      reason: "no Sentinel is responding",
    });
  });

  it("reports why a container stopped and ignores a stale wait reason", () => {
    expect(getStatus(createStoppedContainer(), "no Sentinel is responding\n")).toMatchObject({
      state: "stopped",
      pid: null,
      reason: "killed by SIGKILL",
    });
    expect(getStatus(createStoppedContainer(), null, "exit code 1").reason).toBe("exit code 1");
    expect(getStatus(createStoppedContainer({ oomKilled: true })).reason).toMatch(/out of memory/);
    expect(getStatus(createStoppedContainer({ state: "restarting", exitCode: 1 })).reason).toMatch(
      /keeps restarting the container: exit code 1/,
    );
    expect(getStatus(createStoppedContainer({ state: "created", exitCode: null })).reason).toBeNull();
    expect(getStatus(null).reason).toBe("the container does not exist");
  });

  it("reports that restarts were given up only while the node is stopped", () => {
    const supervision = { n: { isCrashLooping: true, reason: "it exited 6 times" } };
    expect(
      getContainerProcessStatus("n", createStoppedContainer(), null, null, { wanted: {}, supervision }),
    ).toMatchObject({
      isInBackoff: true,
      reason: "it exited 6 times",
      shouldRun: false,
    });
    expect(
      getContainerProcessStatus("n", createContainer(), null, null, { wanted: {}, supervision }).isInBackoff,
    ).toBe(false);
  });
});

it.each([
  [0, "exit code 0"],
  [1, "exit code 1"],
  [137, "killed by SIGKILL"],
  [139, "killed by SIGSEGV"],
  [143, "killed by SIGTERM"],
  [150, "killed by signal 22"],
  [255, "exit code 255"],
])("describes exit code %i as %s", (code, text) => {
  expect(describeExitCode(code)).toBe(text);
});

describe("multiplexed stream", () => {
  const buildFrame = (stream: number, text: string) => {
    const header = Buffer.from([stream, 0, 0, 0, 0, 0, 0, 0]);
    header.writeUInt32BE(Buffer.byteLength(text), 4);
    return Buffer.concat([header, Buffer.from(text)]);
  };

  const decode = (bytes: Buffer) => demultiplex(Readable.from([bytes]));

  it("concatenates the payloads of all frames", async () => {
    expect(
      await decode(Buffer.concat([buildFrame(1, "out ä\n"), buildFrame(2, "err\n"), buildFrame(1, "")])),
    ).toBe("out ä\nerr\n");
    expect(await decode(Buffer.alloc(0))).toBe("");
  });

  it("keeps only the last complete lines of a text that exceeds the limit", async () => {
    const frames = ["1111\n", "2222\n", "3333\n", "4444\n", "5555\n", "6666\n"].map((text) =>
      buildFrame(1, text),
    );
    expect(await demultiplex(Readable.from(frames), 12)).toBe("5555\n6666\n");
    expect(await demultiplex(Readable.from(frames), 10)).toBe("5555\n6666\n");
    expect(await demultiplex(Readable.from(frames), 3)).toBe("");
  });

  it("returns the partial content of a stream that ends within a frame", async () => {
    expect(await decode(Buffer.concat([buildFrame(1, "a\n"), buildFrame(1, "bcd\n").subarray(0, 10)]))).toBe(
      "a\nbc",
    );
    expect(await decode(Buffer.from([1, 0, 0]))).toBe("");
  });
});

describe("container log", () => {
  const log = [
    "2026-11-26T09:02:05.100000000Z 7:M 26 Nov 2026 09:02:05.100 * Ready",
    "2026-11-26T09:02:06.200000000Z 26 Nov 2026 09:02:06 vedette[redis-master]: [waiting] x",
    "2026-11-26T09:02:06.200000001Z === REDIS BUG REPORT START",
    "",
  ].join("\n");
  const local = new Date(Date.UTC(2026, 10, 26, 9, 2, 5, 100));
  const padTwoDigits = (n: number) => String(n).padStart(2, "0");

  it("converts timestamps to the host's time zone", () => {
    const [redis, script, report] = parseLogLinesAfter(log, "");
    const clock = `${padTwoDigits(local.getHours())}:${padTwoDigits(local.getMinutes())}`;
    expect(redis?.text).toBe(`7:M ${padTwoDigits(local.getDate())} Nov 2026 ${clock}:05.100 * Ready`);
    expect(script?.text).toBe(
      `${padTwoDigits(local.getDate())} Nov 2026 ${clock}:06 vedette[redis-master]: [waiting] x`,
    );
    expect(report?.text).toBe("=== REDIS BUG REPORT START");
  });

  it("continues after the last line that was read", () => {
    expect(parseLogLinesAfter(log, "2026-11-26T09:02:06.200000000Z").map(({ text }) => text)).toEqual([
      "=== REDIS BUG REPORT START",
    ]);
    expect(parseLogLinesAfter("", "")).toEqual([]);
  });
});

it.each([
  ["mymaster", "mymaster"],
  ["shop-eu_2", "shop-eu_2"],
  ["Shop.EU_2", "cshop-eu_2-fa0787dd"],
])("maps cluster %s to Compose project %s", (cluster, project) => {
  expect(getComposeProjectName(cluster)).toBe(project);
});

it("gives each cluster a distinct, valid Compose project name", () => {
  const names = ["shop", "Shop", "SHOP", "cshop", "shop.eu", "shop-eu", "_shop", "c_shop"];
  const projects = names.map(getComposeProjectName);
  expect(new Set(projects).size).toBe(names.length);
  for (const project of projects) expect(project).toMatch(/^[a-z0-9][a-z0-9_-]*$/);
});
