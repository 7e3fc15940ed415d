import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { connect } from "../../../src/redis/connection.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../src/state/adoption-records.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { CURRENT_SERVERS } from "../../support/servers/current-servers.ts";
import { ExternalServer, waitForText } from "../../support/servers/external-deployment.ts";
import {
  LiveCluster,
  NO_AUTH_YAML,
  ONE_SENTINEL_YAML,
  reserveTestPorts,
} from "../../support/live-cluster.ts";

const DEFAULT_SERVER = { name: "the Redis on PATH", binDir: "", yaml: "" };

for (const server of [DEFAULT_SERVER, ...CURRENT_SERVERS])
  describe(`the adoption preflight on ${server.name}`, () => {
    let cluster: LiveCluster;

    beforeAll(async () => {
      const redis = "redis: { port: BASE, replicas: 1 }\n";
      cluster = await LiveCluster.createAndStart(server.yaml + redis + ONE_SENTINEL_YAML + NO_AUTH_YAML);
    }, 60_000);

    afterAll(() => cluster?.destroy());

    const startSource = (...lines: string[]) => {
      const memory = ["maxmemory 256mb", "maxmemory-policy allkeys-lru"];
      return ExternalServer.start(null, [...memory, ...lines], [], join(server.binDir, "redis-server"));
    };
    const dryRun = (...args: string[]) => runVedetteInProcess(cluster.dir, "adopt", ...args, "--dry-run");
    const getRefusal = async (...args: string[]) => {
      const { code, err } = await dryRun(...args);
      expect(code, err).toBe(1);
      expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
      return err.replaceAll(/\s+/g, " ");
    };

    it.each(["REPLICAOF", "SLAVEOF", "CONFIG", "CLIENT", "PSYNC", "SUBSCRIBE", "MULTI", "EXEC"])(
      "names a renamed %s, and executes none of the probed commands",
      async (command) => {
        const source = await startSource(`rename-command ${command} hidden`);
        expect(await getRefusal(source.name)).toContain(`has disabled or renamed ${command},`);
        expect(await source.call("INFO", "commandstats")).not.toMatch(
          /(replicaof|pause|rewrite):calls=[1-9]/,
        );
      },
    );

    it("names the commands that the ACL denies, and passes after the suggested ACL SETUSER", async () => {
      const source = await startSource();
      await source.call(
        "ACL",
        "SETUSER",
        "default",
        "resetchannels",
        "-replicaof",
        "-slaveof",
        "-client|pause",
      );
      const refusal = await getRefusal(source.name);
      expect(refusal).toContain("PUBLISH, SLAVEOF, REPLICAOF, CLIENT PAUSE and SUBSCRIBE");
      await source.call("ACL", ...(/run ACL (.*), then retry/.exec(refusal)?.[1]?.split(" ") ?? []));
      expect(await dryRun(source.name)).toMatchObject({ code: 0 });
    });

    it("names an old replica that a rollback could not restore", async () => {
      const source = await startSource("repl-diskless-sync-delay 0");
      const replica = await startSource(
        `replicaof ${source.host} ${source.port}`,
        'rename-command CONFIG ""',
      );
      await waitForText(() => source.call("INFO", "replication"), "state=online");
      expect(await getRefusal(source.name, "--replicas", replica.name)).toContain(
        `${replica.name} has disabled or renamed CONFIG`,
      );
    });

    it("refuses a server with a silent subscriber, which may be a hung Sentinel", async () => {
      const source = await startSource();
      const subscriber = await connect({ host: source.host, port: source.port, timeoutMs: 3_000 });
      onTestFinished(() => subscriber.close());
      await subscriber.subscribe("__sentinel__:hello", () => {});
      expect(await getRefusal(source.name)).toContain("may have more Sentinels");
    });

    it.each(["TLSv1.2", "TLSv1.3"])("names a %s port and TLS replication", async (protocol) => {
      const [key, certificate] = [join(cluster.dir, "old.key"), join(cluster.dir, "old.crt")];
      const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=old".split(" ");
      execFileSync("openssl", [...request, "-keyout", key, "-out", certificate], { stdio: "ignore" });
      const tlsPort = await reserveTestPorts(1);
      const source = await startSource(
        `tls-port ${tlsPort}`,
        `tls-protocols ${protocol}`,
        `tls-key-file ${key}`,
        `tls-cert-file ${certificate}`,
        `tls-ca-cert-file ${certificate}`,
        "tls-replication yes",
      );
      expect(await getRefusal(`${source.host}:${tlsPort}`)).toContain("accepts only TLS connections");
      expect(await getRefusal(source.name)).toContain("CONFIG SET tls-replication no");
      await source.call("CONFIG", "SET", "tls-replication", "no");
      expect(await dryRun(source.name)).toMatchObject({ code: 0 });
    });
  });
