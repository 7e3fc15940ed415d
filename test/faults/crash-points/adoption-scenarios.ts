import { StandaloneServer } from "../../support/servers/standalone-server.ts";
import { findMaster } from "../../workload/cluster-access.ts";
import { hasFinding, INITIAL_KEYS, REPLICA, runCommand, type Scenario } from "./scenario.ts";

type Phase = "start" | "switchover" | "rollback" | "commit";

/** With a fixed target, the crash points name the same nodes in every trial. */
const SWITCHOVER = ["switchover", "--to", REPLICA];

/** Creates a scenario for one command of a migration. Every trial then completes the migration. */
function createAdoptionScenario(phase: Phase): Scenario {
  return {
    name: `adopt-${phase}`,
    needsInstalledServer: true,
    async prepare(stage) {
      const { cluster, checker } = stage;
      // The old server runs on another host, so it survives a crash of the cluster's host.
      const old = await StandaloneServer.start();
      stage.onCleanup(() => old.stop());
      const server = { id: "old-server", host: "127.0.0.1", port: old.port };
      cluster.otherServers.push(server);
      await checker.clients.writeBatch(server, INITIAL_KEYS, 0);
      await checker.clients.fillServer(server, 0);
      checker.clients.start(server);

      const isOldMaster = async () => (await findMaster(cluster))?.port === old.port;
      const adopt = async () => {
        if (!(await hasFinding(stage, "ADOPTING"))) {
          // A rollback leaves a copy of the data, and only an empty cluster can adopt a server.
          if (checker.operator.commands.some(({ args }) => args.includes("--rollback")))
            await runCommand(stage, "flush-all");
          await runCommand(stage, "adopt", old.name);
        }
        await checker.clients.stop();
        checker.clients.start();
      };
      if (phase !== "start") await adopt();
      if (phase === "rollback" || phase === "commit") await runCommand(stage, ...SWITCHOVER);
      if (phase === "rollback") checker.clients.start(server); // a forgotten client is a common reason to roll back
      if (phase === "commit") await old.killServer();
      const commands = {
        start: ["adopt", old.name],
        switchover: SWITCHOVER,
        rollback: ["adopt", "--rollback"],
        commit: ["adopt", "--commit"],
      };
      return {
        args: commands[phase],
        async complete() {
          if (phase !== "commit") await adopt();
          if (await isOldMaster()) await runCommand(stage, "switchover");
          await old.killServer();
          if (await hasFinding(stage, "ADOPTING")) await runCommand(stage, ...commands.commit);
        },
      };
    },
  };
}

export const ADOPTION_SCENARIOS = (["start", "switchover", "rollback", "commit"] as const).map(
  createAdoptionScenario,
);
