import { join } from "node:path";
import { installFakeNextVersion } from "../../support/servers/fake-next-version.ts";
import { reserveTestPorts } from "../../support/live-cluster.ts";
import { openConnection, type Credentials, type Server } from "../../workload/cluster-access.ts";
import { queryInfoField } from "../checker/inspect-servers.ts";
import { ADOPTION_SCENARIOS } from "./adoption-scenarios.ts";
import { BACKUP_SCENARIOS } from "./backup-scenarios.ts";
import type { LoopbackCluster } from "./loopback-cluster.ts";
import { hasFinding, REPLICA, runCommand, startLoad, type Scenario, type Stage } from "./scenario.ts";

const listServers = ({ cluster }: Stage) => [...cluster.dataNodes, ...cluster.sentinels];

/** Creates a scenario whose success means that an `INFO` field has changed on the selected servers. */
function createScenario(name: string, args: string[], field: string, node?: string): Scenario {
  return {
    name,
    async prepare(stage) {
      await startLoad(stage);
      const servers = listServers(stage).filter(({ id }) => node === undefined || id === node);
      const query = () => Promise.all(servers.map((server) => queryInfoField(stage.cluster, server, field)));
      const before = await query();
      return {
        args,
        async listFalseClaims({ code }) {
          const after = code === 0 ? await query() : [];
          return servers
            .filter((_, index) => after[index] === before[index])
            .map(({ id }) => `${args.join(" ")} succeeded, but ${id} has the same ${field}`);
        },
      };
    },
  };
}

/** Valkey 9 uses the coordinated switchover, and Redis the paused one. */
const SWITCHOVER = createScenario("switchover", ["switchover", "--to", REPLICA], "master_replid", REPLICA);

const UPGRADE: Scenario = {
  name: "upgrade",
  needsInstalledServer: true,
  prepare(stage) {
    const dir = join(stage.cluster.dir, "next-version");
    installFakeNextVersion(dir);
    return createScenario("upgrade", ["upgrade", "--target", dir], "redis_version").prepare(stage);
  },
};

const ROTATE_ALL = ["rotate", "password", "--user", "app,operator,replication,sentinel"];

function createRotationScenario(name: string, args: string[]): Scenario {
  const accepts = (server: Server, credentials: Credentials) =>
    openConnection(server, credentials)
      .then((redis) => redis.ping().finally(() => redis.disconnect()))
      .then(
        () => true,
        () => false,
      );
  return {
    name,
    getYaml: async () => "security: { auth: acl }\n",
    async prepare(stage) {
      const old = stage.cluster.getCredentials("application");
      await startLoad(stage);
      if (args.includes("--commit")) await runCommand(stage, ...ROTATE_ALL);
      return {
        args,
        async complete() {
          if (await hasFinding(stage, "ROTATION_UNFINISHED"))
            await runCommand(stage, "rotate", "--commit", "--force");
        },
        async listFalseClaims({ code }) {
          const current = stage.cluster.getCredentials("application");
          const isRotated = code === 0 || current.password !== old.password;
          const claims = listServers(stage).map(async (server) => [
            ...((await accepts(server, current)) ? [] : [`${server.id} rejects the current password`]),
            ...(isRotated && (await accepts(server, old))
              ? [`${server.id} accepts the revoked password`]
              : []),
          ]);
          return (await Promise.all(claims)).flat();
        },
      };
    },
  };
}

const REPLACE_HOST: Scenario = {
  name: "replace-host",
  isOnHosts: true,
  async prepare(stage) {
    const cluster = stage.cluster as LoopbackCluster;
    await startLoad(stage);
    await cluster.replaceLastHost();
    return {
      args: ["up"],
      // A Sentinel that still counts the old host needs more votes for a failover.
      async listFalseClaims() {
        const lines = await Promise.all(
          cluster.sentinels.map((each) => queryInfoField(cluster, each, "master0")),
        );
        return lines
          .filter((line) => !line?.includes("sentinels=3"))
          .map((line) => `a Sentinel reports ${line}`);
      },
    };
  },
};

export const SCENARIOS: readonly Scenario[] = [
  SWITCHOVER,
  {
    ...SWITCHOVER,
    name: "switchover-proxy",
    getYaml: () =>
      reserveTestPorts(2).then((port) => `proxy: { writePort: ${port}, readPort: ${port + 1} }\n`),
  },
  createScenario("restart", ["restart"], "run_id"),
  createScenario("restart-all", ["restart", "--all-at-once"], "run_id"),
  createScenario("reinit", ["reinit", REPLICA], "run_id", REPLICA),
  UPGRADE,
  createRotationScenario("rotate", ROTATE_ALL),
  createRotationScenario("rotate-commit", ["rotate", "--commit", "--force"]),
  ...BACKUP_SCENARIOS,
  ...ADOPTION_SCENARIOS,
  REPLACE_HOST,
  { ...BACKUP_SCENARIOS.find(({ name }) => name === "restore")!, name: "restore-hosts", isOnHosts: true },
];
