import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import { STATE_FORMAT_VERSION } from "../../../src/state/state-format.ts";
import { queryInfoField } from "../../faults/checker/inspect-servers.ts";
import { LocalCluster } from "../../faults/crash-points/local-cluster.ts";
import { LoopbackCluster } from "../../faults/crash-points/loopback-cluster.ts";
import type { ProcessCluster } from "../../faults/crash-points/process-cluster.ts";
import { requireSuccess } from "../../support/hosts/test-hosts.ts";

const YAML = `redis: { config: {} }
sentinel: { downAfter: 20s, failoverTimeout: 10s }
`;

async function start(type: typeof LocalCluster | typeof LoopbackCluster, yaml = YAML) {
  const cluster: ProcessCluster = await type.create(yaml);
  onTestFinished(async () => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-migration-"));
    await cluster.destroy(dir);
    rmSync(dir, { recursive: true });
  });
  await cluster.start();
  const getFile = (name: string) => join(cluster.topology.stateDir, `${name}.json`);
  const read = (name: string) => JSON.parse(readFileSync(getFile(name), "utf8")) as Record<string, unknown>;
  return {
    cluster,
    read,
    edit: (name: string, fields: object) =>
      writeFileSync(getFile(name), JSON.stringify({ ...read(name), ...fields })),
    vedette: async (...args: string[]) => requireSuccess(args.join(" "), await cluster.run(args)),
  };
}

it.each([
  ["a local cluster", LocalCluster],
  ["plain hosts", LoopbackCluster],
])(
  "completes a migration of %s that was killed at any step",
  async (_, type) => {
    const { cluster, read, edit, vedette } = await start(type);
    await vedette("backup");
    await vedette("restore", "latest", "--yes");
    const restore = read("restore");
    const listRunIds = () =>
      Promise.all(cluster.dataNodes.map((node) => queryInfoField(cluster, node, "run_id")));
    const runIds = await listRunIds();
    const useFormat2 = () => {
      edit("cluster", { schema: 2, build: undefined });
      // On hosts, the agents would restore the record.
      if (type === LocalCluster) edit("restore", { rolledBackData: undefined });
    };
    const isMigrated = () =>
      read("cluster")["schema"] === STATE_FORMAT_VERSION && !("migratingFrom" in read("cluster"));

    useFormat2();
    const effects: string[] = [];
    const undisturbed = await cluster.runWithHook(
      ["up", "--yes"],
      null,
      async (name) => void effects.push(name),
    );
    expect(undisturbed.err).toContain(`migrated the state from format 2 to ${STATE_FORMAT_VERSION}`);
    // The migration starts with the supervisor, and ends with the second write of the marker.
    const first = effects.findIndex((name) => /SIGTERM|supervisor\/start/.test(name));
    const points = effects.slice(first, effects.indexOf("rename cluster.json #2") + 1);
    expect(points.length, effects.join("\n")).toBeGreaterThanOrEqual(2);

    let interruptedCount = 0;
    for (const point of points) {
      useFormat2();
      await cluster.runWithHook(["up", "--yes"], point, async (name, command) => {
        if (name === point) command.kill("SIGKILL");
      });
      if ("migratingFrom" in read("cluster")) interruptedCount++;
      await vedette("up", "--yes");
      expect([isMigrated(), read("restore")], `after a kill at ${point}`).toEqual([true, restore]);
    }
    expect(interruptedCount, points.join("\n")).toBeGreaterThan(0);
    expect(await listRunIds()).toEqual(runIds);
    await vedette("restore", "--rollback", "--yes");
  },
  600_000,
);

it("leaves the earlier format until the file states the changed defaults, and names a downgrade", async () => {
  const { cluster, read, edit, vedette } = await start(LocalCluster);
  edit("cluster", { schema: 2, defaults: undefined });
  const marker = read("cluster");
  await vedette("status");
  expect((await cluster.run(["pause", "--for", "1m", "--dry-run"])).err).toContain(
    "migrates its state from format 2",
  );
  const refusal = await cluster.run(["pause", "--for", "1m", "--yes"]);
  expect([refusal.code, refusal.err]).toEqual([2, expect.stringContaining("the defaults have changed")]);
  await vedette("down");
  expect(read("cluster")).toEqual(marker);

  // Deleting a damaged marker must not apply the new defaults either.
  const file = join(cluster.topology.stateDir, "cluster.json");
  rmSync(file);
  expect((await cluster.run(["up"])).err).toContain("the defaults have changed");
  writeFileSync(file, JSON.stringify(marker));

  edit("cluster", { schema: STATE_FORMAT_VERSION, defaults: 2, build: "99.0.0+abc" });
  expect((await cluster.run(["up"])).err).toContain("this downgrades Vedette from 99.0.0+abc");
});

it("advises the changed defaults instead of a restart if the file was not edited", async () => {
  const previousDefaults = "security: off\nprofile: cache\ndurability: async\n";
  const { cluster, edit, vedette } = await start(LocalCluster, YAML + previousDefaults);
  const file = cluster.topology.file!;
  const text = readFileSync(file, "utf8").replace(previousDefaults, "");
  edit("cluster", { schema: 2, defaults: undefined });
  writeFileSync(file, text);
  for (const command of ["status", "doctor", "connect-info", "acl", "switchover --yes", "backup"]) {
    const { out, err } = await cluster.run(command.split(" "));
    expect(out + err, command).not.toMatch(/all-at-once|undo the edit/);
  }
  const { findings } = JSON.parse((await cluster.run(["status", "--json"])).out) as StatusJson;
  const action = findings.find(({ code }) => code === "CONFIG_NOT_APPLIED")?.action ?? "";
  const lines = [...(await cluster.run(["up", "--dry-run"])).err.matchAll(/to keep .*: +(\w+: \w+)$/gm)].map(
    ([, line]) => line!,
  );
  expect(lines).toContain("security: off");
  for (const line of lines) expect(action).toContain(line);

  writeFileSync(file, `${text}${lines.join("\n")}\n`);
  await vedette("up", "--yes");
  expect(await vedette("status")).not.toContain("CONFIG_NOT_APPLIED");
});
