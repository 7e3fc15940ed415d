import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse, stringify } from "yaml";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { loadTopology } from "../../../src/config/load-topology.ts";
import { readSecrets } from "../../../src/runtimes/control-plane/secrets/cluster-secrets.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";
import { createRunner, prepareLostCluster } from "../../support/recovery/lost-cluster.ts";
import { readBlocks } from "../../support/recovery/recovery-guides.ts";
import { digestStore } from "../../support/recovery/store-digest.ts";

/** Runs the commands of a section, with the cluster name that its `backup list` has shown. Returns all output. */
async function runSection(heading: string, dir: string, name = ""): Promise<string> {
  let output = "";
  for (const line of readBlocks(heading, "sh").flatMap((block) => block.trim().split("\n"))) {
    const listed = name || (/\((\S+), other cluster\)/.exec(output)?.[1] ?? "");
    const [, ...args] = line.replaceAll("shop-1a2b3c4d", listed).split(" ");
    output += `${await createRunner(dir)("--yes", ...args)}\n`;
  }
  return output;
}

it(
  "rehearses, copies and recovers a cluster with the commands of the guide",
  { timeout: 480_000 },
  async () => {
    const root = mkdtempSync(join(tmpdir(), "vedette-guide-"));
    const sites: { dir: string; file: string }[] = [];
    onTestFinished(async () => {
      for (const { dir, file } of sites) await runVedetteAsync(dir, "-f", file, "down", "--force");
      rmSync(root, { recursive: true, force: true });
    });
    const identity = await generateIdentity();
    const store = join(root, "store");
    const { s3: _, ...prepared } = parse(readBlocks("Prepare for the loss of a site", "yaml")[0]!).backup;
    const backup = { ...prepared, dir: store, recipients: [await identityToRecipient(identity)] };
    /** Writes a configuration file. Other ports take the place of other hosts. */
    const createSite = async (
      settings: object,
      dir = mkdtempSync(join(root, "site-")),
      file = "vedette.yaml",
    ) => {
      const port = await reserveTestPorts(10);
      const nodes = { redis: { port, replicas: 1 }, sentinel: { port: port + 5, count: 1 } };
      const common = {
        name: "shop",
        monitoring: "off",
        console: "off",
        security: { auth: "acl", tls: "on" },
      };
      writeFileSync(join(dir, file), stringify({ ...common, ...nodes, ...settings }));
      writeFileSync(join(dir, "backup-identity"), `${identity}\n`, { mode: 0o600 });
      sites.push({ dir, file });
      return dir;
    };

    const productionDir = await createSite({ backup });
    const runInProduction = createRunner(productionDir);
    await runInProduction("up");
    await prepareLostCluster(runInProduction);
    await runSection("Test a restore", productionDir);
    const production = LiveCluster.open(productionDir);
    const application = production.ctx.getAccess("application");
    const { name } = JSON.parse(await runInProduction("backup", "list", "--json")).archive.spans[0];

    // Without its supervisor, production itself writes nothing to the store.
    await production.runtime.supervisor.stop(5_000);
    await runInProduction("backup", "archive"); // waits for the worker's last run
    const before = digestStore(store);
    const { schedule: _schedule, pointInTime: _pointInTime, drill: _drill, ...readOnly } = backup;
    expect(await runSection("Rehearse the recovery", await createSite({ backup: readOnly }))).toMatch(
      /restored .*: 1 key/,
    );
    await createSite({ name: "staging" }, productionDir, "staging.yaml");
    expect(await runSection("Make a staging copy", productionDir)).toMatch(/restored .*: 1 key/);
    expect(digestStore(store)).toEqual(before);
    const staging = loadTopology("staging.yaml", productionDir).topology;
    expect(readSecrets(staging).passwords?.application).not.toBe(application.password);
    await runInProduction("-f", "staging.yaml", "down");

    await runInProduction("clean", "--yes");
    const replacementDir = await createSite({ backup });
    await runSection("Recover a lost site", replacementDir);
    const { ctx, topology } = LiveCluster.open(replacementDir);
    const asOldClient = { ...ctx, access: application };
    expect(
      await withNodeConnection(asOldClient, topology.redis.nodes[0], (redis) => redis.call("GET", "order")),
    ).toBe("archived");
    await runSection("Import a lost cluster's backups", replacementDir, name);
  },
);
