import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { withNode } from "../../src/operations/context.ts";
import { rehearse } from "../../src/operations/rehearsal/rehearse.ts";
import { localStage } from "../../src/runtimes/local/local-stage.ts";
import type { Stage } from "../../src/runtimes/stage.ts";
import { findBinaries, withPrograms } from "../../src/runtimes/state/binaries.ts";
import { NO_SECRETS } from "../../src/runtimes/secrets.ts";
import { parseTopology } from "../../src/topology/load.ts";
import { readAllTypes, writeAllTypes, type Client } from "../kit/all-types.ts";
import { vedetteInline } from "../kit/cli.ts";
import { CURRENT_SERVERS, REDIS_8, VALKEY_9 } from "../kit/current-servers.ts";
import { LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";

const DUAL_CHANNEL = "dual-channel-replication-enabled: yes";

/** The application permissions that docs/security.md gives for arrays and vector sets. */
function readDocumentedCommands(): string {
  return (
    /commands:\s*(\[\s*"\+@default",\s*"\+@array"[^\]]*\])/.exec(
      readFileSync("docs/security.md", "utf8"),
    )?.[1] ?? ""
  );
}

for (const server of CURRENT_SERVERS)
  describe.skipIf(server.isSkipped)(`security: on with ${server.name}`, () => {
    let cluster: LiveCluster;

    beforeAll(async () => {
      const commands = readDocumentedCommands().replaceAll(/\s+/g, " ");
      const yaml =
        server === REDIS_8
          ? `security: { auth: acl, tls: on, application: { commands: ${commands} } }`
          : "security: on";
      cluster = await LiveCluster.started(server.yaml + yaml, { steward: true });
    });
    afterAll(() => cluster?.destroy());

    const run = async (...args: string[]) => {
      const { code, out, err } = await vedetteInline(cluster.dir, ...args);
      expect(code, out + err).toBe(0);
      return out;
    };

    const asApplication = <T>(node: string, use: (client: Client) => Promise<T>) =>
      withNode({ ...cluster.ctx, access: cluster.ctx.accessOf("application") }, node, use, 10_000);

    /** Writes every type on the master, and returns the content once all replicas have it. */
    const writeAndReplicate = async (prefix: string) => {
      await cluster.settled();
      return asApplication(await cluster.master(), async (client) => {
        expect(await writeAllTypes(client, "one", prefix)).toContain(`${prefix}hash-field-ttl`);
        expect(await client.call("WAIT", 2, 8_000)).toBe(2);
        return readAllTypes(client, prefix);
      });
    };

    const expectOnAllNodes = async (prefix: string, content: unknown) => {
      await cluster.settled();
      for (const node of cluster.redis())
        expect(await asApplication(node, (client) => readAllTypes(client, prefix)), node).toEqual(content);
    };

    const expectNoAclDenials = async () => {
      for (const node of [...cluster.redis(), ...cluster.sentinels()])
        expect(await cluster.call(node, "ACL", "LOG"), node).toEqual([]);
    };

    it("replicates every data type that the application writes, and passes the security checks", async () => {
      await expectOnAllNodes("replicated:", await writeAndReplicate("replicated:"));
      await run("health");
      const { out } = await vedetteInline(cluster.dir, "doctor", "--production", "--json");
      expect(JSON.parse(out).items).toEqual(
        expect.arrayContaining(
          ["authentication", "encryption"].map((item) => expect.objectContaining({ item, result: "pass" })),
        ),
      );
      await expectNoAclDenials();
    });

    it("keeps every data type through a switchover", async () => {
      const content = await writeAndReplicate("switchover:");
      const before = await cluster.master();
      await run("switchover", "--yes");
      expect(await cluster.master()).not.toBe(before);
      await expectOnAllNodes("switchover:", content);
      await expectNoAclDenials();
    });

    it("keeps every data type through a failover, and the old master rejoins", async () => {
      const content = await writeAndReplicate("failover:");
      const before = await cluster.master();
      await cluster.kill(before);
      await cluster.movedFrom(before);
      await expectOnAllNodes("failover:", content);
      await expectNoAclDenials();
    });

    it("backs up and restores every data type", async () => {
      const content = await writeAndReplicate("backup:");
      await run("backup");
      await expectNoAclDenials();
      await asApplication(await cluster.master(), (client) => writeAllTypes(client, "two", "backup:"));
      await run("restore", "latest", "--yes");
      await expectOnAllNodes("backup:", content);
    });
  });

it.skipIf(VALKEY_9.isSkipped)(
  "Valkey replicas sync with security: on and dual-channel replication",
  async () => {
    const redis = `redis: { port: BASE, replicas: 1, config: { ${DUAL_CHANNEL} } }`;
    const cluster = await LiveCluster.started(`${VALKEY_9.yaml}${ONE_SENTINEL}security: on\n${redis}`);
    onTestFinished(() => cluster.destroy());
    const { nodes } = await cluster.settled();
    expect(nodes.filter(({ link }) => link === "up")).toHaveLength(1);
  },
);

it.skipIf(VALKEY_9.isSkipped)("the config dry run fails when a replica cannot sync", async () => {
  const yaml = `${VALKEY_9.yaml}security: { auth: acl }\nredis: { config: { ${DUAL_CHANNEL} } }`;
  const { topology } = parseTopology(yaml, join(process.cwd(), "vedette.yaml"), "vedette.yaml");
  const stage = {
    ...localStage(topology, findBinaries(withPrograms(topology))),
    recall: () => null,
    remember: () => {},
  };
  expect(await rehearse({ topology, secrets: NO_SECRETS }, stage)).toEqual([]);

  const playWithoutSync: Stage["play"] = (files) =>
    stage.play(new Map([...files].map(([name, text]) => [name, text.replaceAll(" +sync", "")])));
  expect(
    await rehearse({ topology, secrets: NO_SECRETS }, { ...stage, play: playWithoutSync }),
  ).toMatchObject([
    {
      level: "error",
      key: "redis.config.dual-channel-replication-enabled",
      message: expect.stringMatching(/a replica cannot sync.*NOPERM/),
    },
  ]);
});
