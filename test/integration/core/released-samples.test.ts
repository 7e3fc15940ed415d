import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { INCIDENTS_RECORD } from "../../../src/state/incident-record.ts";
import { repoRoot } from "../../repo-files.ts";
import { runVedetteAsync, runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";

const SAMPLES_DIR = join(repoRoot, "test/samples");

const RELEASES = readdirSync(SAMPLES_DIR, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);

/** Keys and their string values. */
type Data = Record<string, string>;

/** The `expected.json` that scripts/record-samples.mjs writes. */
interface SampleContents {
  openIncidents: string[];
  acknowledgedIncident: string;
  savedWrites: { id: string; data: Data };
  safetyCopy: { id: string; data: Data };
  pinnedBackup: { id: string; data: Data };
  pointInTime: { time: string; data: Data };
  dataBeforeRestore: Data;
}

/** Returns all keys and values as a JSON object. */
const READ_DATA_SCRIPT = `local data = {}
for _, key in ipairs(redis.call('KEYS', '*')) do data[key] = redis.call('GET', key) end
return cjson.encode(data)`;

/** Replaces the recorded ports, 17380 to 17389, in the configuration and in the state directory, except for the nodes' data. */
function replacePorts(dir: string, firstPort: number): void {
  const files = readdirSync(join(dir, "state"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !/\/data(?:\/|$)/.test(entry.parentPath.slice(dir.length)))
    .map((entry) => join(entry.parentPath, entry.name));
  for (const file of [join(dir, "vedette.yaml"), ...files]) {
    const text = readFileSync(file, "latin1");
    const changed = text.replaceAll(/\b1738(\d)\b/g, (_, offset) => String(firstPort + Number(offset)));
    if (changed !== text) writeFileSync(file, changed, "latin1");
  }
}

/** Copies a sample to a temporary directory and free ports. The cluster stays stopped. */
async function openSample(release: string) {
  const dir = mkdtempSync(join(process.env["TEST_CLUSTERS_IN"] ?? tmpdir(), "vedette-live-"));
  for (const name of readdirSync(join(SAMPLES_DIR, release)))
    cpSync(join(SAMPLES_DIR, release, name), join(dir, name), { recursive: true });
  // A checkout has the modes of its owner's umask.
  execFileSync("chmod", ["-R", "go=", dir]);
  execFileSync("tar", ["--extract", "--no-same-owner", "--file", "state.tar.gz"], { cwd: dir });
  replacePorts(dir, await reserveTestPorts(10));
  const cluster = LiveCluster.open(dir);
  onTestFinished(() => cluster.destroy());
  const run = async (...args: string[]) => {
    const { code, out, err } = await runVedetteAsync(dir, ...args);
    expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
    return out;
  };
  return {
    cluster,
    run,
    expected: JSON.parse(readFileSync(join(dir, "expected.json"), "utf8")) as SampleContents,
    /** Ignores the exit code, which is 1 for several commands while the cluster is stopped. */
    readJson: async (...args: string[]) =>
      JSON.parse((await runVedetteInProcess(dir, ...args, "--json")).out),
    readData: async () =>
      JSON.parse(String(await cluster.call(await cluster.getMaster(), "EVAL", READ_DATA_SCRIPT, "0"))),
    inspectData: async (...source: string[]) =>
      JSON.parse(await run("restore", ...source, "--inspect", "--", "--raw", "EVAL", READ_DATA_SCRIPT, "0")),
  };
}

describe.each(RELEASES)("the sample that %s wrote", (release) => {
  /** Checks everything that the sample has recorded about its past. */
  async function expectRecords({ cluster, expected, readJson }: Awaited<ReturnType<typeof openSample>>) {
    const { openIncidents, acknowledgedIncident, savedWrites, pinnedBackup } = expected;
    const history = await readJson("history", "--lines", "all");
    expect(history.failovers).toMatchObject([{ epoch: 1 }, { epoch: 2 }]);
    expect(history.events).toContainEqual(
      expect.objectContaining({ kind: "acknowledged", incident: acknowledgedIncident }),
    );
    const { incidents } = await readJson("history", "--incidents");
    expect(incidents).toEqual(
      expect.arrayContaining(openIncidents.map((id) => expect.objectContaining({ id }))),
    );
    expect(await cluster.runtime.store.read(INCIDENTS_RECORD)).toContainEqual(
      expect.objectContaining({
        id: acknowledgedIncident,
        acknowledgment: expect.objectContaining({ reason: "the order was placed again" }),
      }),
    );
    expect((await readJson("lost-writes", savedWrites.id, "--values")).lostWrites).toMatchObject([
      { writes: Object.entries(savedWrites.data).map((entry) => ({ command: "SET", arguments: entry })) },
    ]);
    expect((await readJson("backup", "prune")).backups).toContainEqual({
      id: pinnedBackup.id,
      keepReasons: expect.arrayContaining([expect.stringMatching(/^pinned/)]),
    });
    expect(await readJson("backup", "list")).toMatchObject({
      backups: [
        { verified: true, encrypted: true },
        { id: pinnedBackup.id, verified: true, encrypted: true },
      ],
      others: [],
      unreadable: [],
    });
  }

  it("keeps its records and its safety copy through a rollback of the unfinished restore", async () => {
    const sample = await openSample(release);
    const { expected, run, readJson, readData, inspectData } = sample;
    await expectRecords(sample);
    expect((await readJson("status")).findings).toContainEqual(
      expect.objectContaining({ code: "RESTORE_UNFINISHED" }),
    );

    await run("restore", "--rollback", "--yes");
    expect(await readData()).toEqual(expected.dataBeforeRestore);
    expect(await inspectData(expected.safetyCopy.id)).toEqual(expected.safetyCopy.data);
    await expectRecords(sample);

    await run("restore", "--to-time", expected.pointInTime.time, "--yes");
    expect(await readData()).toEqual(expected.pointInTime.data);
  });

  it("resumes the unfinished restore, and restores keys from the pinned backup", async () => {
    const { cluster, expected, run, readData } = await openSample(release);
    const { id, data } = expected.pinnedBackup;
    await run("restore", "--resume", "--yes");
    expect(await readData()).toEqual(data);
    await run("restore", "--commit", "--yes");

    await cluster.call(await cluster.getMaster(), "DEL", ...Object.keys(data));
    await run("restore", id, "--keys", "*", "--yes");
    expect(await readData()).toEqual(data);
  });
});
