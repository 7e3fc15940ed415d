import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { runVedetteInProcess } from "../../../test/support/cli.ts";
import { parseTopology } from "../../config/load-topology.ts";
import type { Topology } from "../../config/topology.ts";
import { renderSystemdUnit } from "./systemd-unit.ts";
import { uninstallServiceOperation, type SystemdHost } from "./systemd-service.ts";

const createTopology = (file: string) => parseTopology("name: shop\n", file, "vedette.yaml").topology;
const topology = createTopology("/srv/a/vedette.yaml");

let directory: string;
let unitFile: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "vedette-units-"));
  unitFile = join(directory, "vedette-shop.service");
  vi.stubEnv("PATH", [directory, process.env["PATH"]].join(delimiter));
  stubSystemctl('echo "$*" >>"$0.log"');
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(directory, { recursive: true });
});

function stubSystemctl(script: string): void {
  writeFileSync(join(directory, "systemctl"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

function installUnit(owner: Topology): void {
  writeFileSync(
    unitFile,
    renderSystemdUnit(owner, { node: "/node", vedette: "/v.js", path: [], user: "app" }),
  );
}

async function uninstall(overrides: Partial<SystemdHost> = {}) {
  const host = { locations: [{ directory, user: false }], hasSystemd: true, isRoot: true, ...overrides };
  const { plan, question } = await uninstallServiceOperation.propose({ topology }, host, false);
  const result = await uninstallServiceOperation.run({ topology }, host, plan, new AbortController().signal);
  return { question, ...result };
}

const readSystemctlCalls = () => readFileSync(join(directory, "systemctl.log"), "utf8");

it("asks, then disables and deletes the unit without stopping it", async () => {
  installUnit(topology);
  const { question, deleted } = await uninstall();
  expect(question?.text).toContain("keep running");
  expect(deleted).toEqual([unitFile]);
  expect(existsSync(unitFile)).toBe(false);
  expect(readSystemctlCalls()).toBe("disable vedette-shop.service\ndaemon-reload\n");
});

it("removes a user unit without root", async () => {
  installUnit(topology);
  await uninstall({ locations: [{ directory, user: true }], isRoot: false });
  expect(readSystemctlCalls()).toBe("--user disable vedette-shop.service\n--user daemon-reload\n");
});

it("removes a unit that was installed before vedette.yaml was created", async () => {
  installUnit({ ...topology, file: null });
  expect((await uninstall()).deleted).toEqual([unitFile]);
});

it("keeps a unit of the same name that belongs to another configuration file", async () => {
  installUnit(createTopology("/srv/b/vedette.yaml"));
  expect(await uninstall()).toEqual({ question: null, deleted: [] });
  expect(existsSync(unitFile)).toBe(true);
});

it("refuses to remove a system unit without root", async () => {
  installUnit(topology);
  await expect(uninstall({ isRoot: false })).rejects.toThrow("requires root");
  expect(existsSync(unitFile)).toBe(true);
});

it("keeps the unit file if systemd cannot disable the unit", async () => {
  installUnit(topology);
  stubSystemctl("echo 'Access denied' >&2; exit 1");
  await expect(uninstall()).rejects.toThrow("Access denied");
  expect(existsSync(unitFile)).toBe(true);
});

it("says where it looked for the unit if a dry run finds none", async () => {
  writeFileSync(join(directory, "vedette.yaml"), "name: shop\n");
  const { code, out } = await runVedetteInProcess(directory, "service", "uninstall", "--dry-run");
  expect([code, out]).toEqual([
    0,
    expect.stringContaining("shop has no systemd unit in /etc/systemd/system"),
  ]);
});
