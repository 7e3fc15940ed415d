import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { DURABLE_RECORDS } from "../../../src/engine/damaged-records.ts";
import { replaceFile } from "../../../src/state/state-files.ts";
import { AVAILABILITY_HEARTBEAT_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteInProcess, waitForHealthSuccess } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import { useHealthySharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
useHealthySharedCluster({ supervisor: true }, (shared) => (cluster = shared));

const vedette = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

function damage(name: string, text = '{"password": hunter2'): string {
  const file = join(cluster.topology.stateDir, `${name}.json`);
  replaceFile(file, text);
  onTestFinished(() => rmSync(file, { force: true }));
  return file;
}

it.each(DURABLE_RECORDS.map(({ name }) => name))(
  "names a damaged %s, refuses operations, and keeps observing",
  async (name) => {
    const [file, master, damagedAt] = [damage(name), await cluster.getMaster(), Date.now()];
    const status = await vedette("status", "--json");
    expect((JSON.parse(status.out) as { findings: unknown[] }).findings).toContainEqual(
      expect.objectContaining({
        code: "STATE_RECORD_DAMAGED",
        message: expect.stringContaining(file) as string,
      }),
    );
    expect(status.out).not.toMatch(/RESTORE_UNFINISHED|ROTATION_UNFINISHED/);
    const refusal = await vedette("switchover", "--yes");
    expect(refusal.code).toBe(1);
    expect(status.out + refusal.err).not.toContain("hunter2");
    expect([await cluster.getMaster(), readFileSync(file, "utf8")]).toEqual([master, '{"password": hunter2']);
    const hasObserved = async () =>
      ((await cluster.runtime.store.read(AVAILABILITY_HEARTBEAT_RECORD))?.at ?? 0) > damagedAt + 1_500;
    await waitFor("the supervisor's next observation", hasObserved, { timeoutMs: 30_000 });
    rmSync(file);
    await vedette("up");
  },
);

it("does not take a pause with a damaged record for none, and recovers with the advice", async () => {
  expect((await vedette("pause", "--for", "10m", "--yes")).code).toBe(0);
  const file = damage("run/pause", '{"until": "soon"}');
  expect((await cluster.observe()).pause).not.toBeNull();
  const { code, err } = await vedette("resume");
  expect([code, err]).toEqual([1, expect.stringContaining(file)]);
  expect(err).toContain("doctor --fix");
  rmSync(file);
  await vedette("doctor", "--fix", "--yes");
  await waitForHealthSuccess(cluster.dir);
});

it("rebuilds a record that is only a cache", async () => {
  damage("run/key-census");
  await waitForHealthSuccess(cluster.dir);
  expect((await vedette("up")).code).toBe(0);
});
