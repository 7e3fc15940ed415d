import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { runConfigDryRun } from "../../../src/features/configuration/dry-run/config-dry-run.ts";
import { createLocalValidationSandbox } from "../../../src/runtimes/local/local-binaries.ts";
import type { ConfigValidationSandbox } from "../../../src/runtimes/interface/validation-sandbox.ts";
import { requireRedisBinaries } from "../../../src/runtimes/control-plane/processes/binaries.ts";
import { NO_SECRETS } from "../../../src/runtimes/interface/credentials.ts";
import { parseTopology } from "../../../src/config/load-topology.ts";
import { readAllTypes, writeAllTypes, type CommandClient } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { CURRENT_SERVERS, REDIS_8, VALKEY_9 } from "../../support/servers/current-servers.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

const DUAL_CHANNEL = "dual-channel-replication-enabled: yes, repl-diskless-load: swapdb";

/** Returns the application permissions that `docs/guides/security.md` lists for arrays and vector sets. */
function readDocumentedCommands(): string {
  return (
    /commands:\s*(\[\s*"\+@default",\s*"\+@array"[^\]]*\])/.exec(
      readFileSync("docs/guides/security.md", "utf8"),
    )?.[1] ?? ""
  );
}

for (const server of CURRENT_SERVERS)
  describe(`security: on with ${server.name}`, () => {
    let cluster: LiveCluster;

    beforeAll(async () => {
      const commands = readDocumentedCommands().replaceAll(/\s+/g, " ");
      const yaml =
        server === REDIS_8
          ? `security: { auth: acl, tls: on, application: { commands: ${commands} } }`
          : "security: on";
      cluster = await LiveCluster.createAndStart(server.yaml + yaml, { supervisor: true });
    });
    afterAll(() => cluster?.destroy());

    const run = async (...args: string[]) => {
      const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
      expect(code, out + err).toBe(0);
      return out;
    };

    const asApplication = <T>(node: string, use: (client: CommandClient) => Promise<T>) =>
      withNodeConnection({ ...cluster.ctx, access: cluster.ctx.getAccess("application") }, node, use, 10_000);

    /** Writes every type on the master, and returns the content once all replicas have it. */
    const writeAndReplicate = async (prefix: string) => {
      await cluster.waitForConvergence();
      return asApplication(await cluster.getMaster(), async (client) => {
        expect(await writeAllTypes(client, "one", prefix)).toContain(`${prefix}hash-field-ttl`);
        expect(await client.call("WAIT", 2, 8_000)).toBe(2);
        return readAllTypes(client, prefix);
      });
    };

    const expectOnAllNodes = async (prefix: string, content: unknown) => {
      await cluster.waitForConvergence();
      for (const node of cluster.listDataNodeIds())
        expect(await asApplication(node, (client) => readAllTypes(client, prefix)), node).toEqual(content);
    };

    const expectNoAclDenials = async () => {
      for (const node of [...cluster.listDataNodeIds(), ...cluster.listSentinelIds()])
        expect(await cluster.call(node, "ACL", "LOG"), node).toEqual([]);
    };

    it("replicates every data type that the application writes, and passes the security checks", async () => {
      await expectOnAllNodes("replicated:", await writeAndReplicate("replicated:"));
      await run("health");
      const { out } = await runVedetteInProcess(cluster.dir, "doctor", "--production", "--json");
      expect(JSON.parse(out).items).toEqual(
        expect.arrayContaining(
          ["authentication", "encryption"].map((item) => expect.objectContaining({ item, result: "pass" })),
        ),
      );
      await expectNoAclDenials();
    });

    it("keeps every data type through a switchover", async () => {
      const content = await writeAndReplicate("switchover:");
      const before = await cluster.getMaster();
      await run("switchover", "--yes");
      expect(await cluster.getMaster()).not.toBe(before);
      await expectOnAllNodes("switchover:", content);
      await expectNoAclDenials();
    });

    it("keeps every data type through a failover, and the old master rejoins", async () => {
      const content = await writeAndReplicate("failover:");
      const before = await cluster.getMaster();
      await cluster.kill(before);
      await cluster.waitForNewMaster(before);
      await expectOnAllNodes("failover:", content);
      await expectNoAclDenials();
    });

    it("backs up and restores every data type", async () => {
      const content = await writeAndReplicate("backup:");
      await run("backup");
      await expectNoAclDenials();
      await asApplication(await cluster.getMaster(), (client) => writeAllTypes(client, "two", "backup:"));
      await run("restore", "latest", "--yes");
      await expectOnAllNodes("backup:", content);
    });
  });

it("Valkey replicas sync with security: on and dual-channel replication", async () => {
  const redis = `redis: { port: BASE, replicas: 1, config: { ${DUAL_CHANNEL} } }`;
  const cluster = await LiveCluster.createAndStart(
    `${VALKEY_9.yaml}${ONE_SENTINEL_YAML}security: on\n${redis}`,
  );
  onTestFinished(() => cluster.destroy());
  const { nodes } = await cluster.waitForConvergence();
  expect(nodes.filter(({ link }) => link === "up")).toHaveLength(1);
});

it("the config dry run fails when a replica cannot sync", async () => {
  const yaml = `${VALKEY_9.yaml}security: { auth: acl }\nredis: { config: { ${DUAL_CHANNEL} } }`;
  const { topology } = parseTopology(yaml, join(process.cwd(), "vedette.yaml"), "vedette.yaml");
  const sandbox = {
    ...createLocalValidationSandbox(topology, requireRedisBinaries(topology)),
    readCache: () => null,
    writeCache: () => {},
  };
  expect(await runConfigDryRun({ topology, secrets: NO_SECRETS }, sandbox)).toEqual([]);

  const runWithoutSync: ConfigValidationSandbox["run"] = (files) =>
    sandbox.run(new Map([...files].map(([name, text]) => [name, text.replaceAll(" +sync", "")])));
  expect(
    await runConfigDryRun({ topology, secrets: NO_SECRETS }, { ...sandbox, run: runWithoutSync }),
  ).toMatchObject([
    {
      level: "error",
      key: "redis.config.dual-channel-replication-enabled",
      message: expect.stringMatching(/a replica cannot sync.*NOPERM/),
    },
  ]);
});
