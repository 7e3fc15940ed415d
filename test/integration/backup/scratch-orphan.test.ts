import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { NO_SECRETS } from "../../../src/runtimes/interface/credentials.ts";
import { buildLocalBinaryInvocation } from "../../../src/runtimes/local/local-binaries.ts";
import { buildDefaultCluster } from "../../support/fixtures/cluster-builder.ts";
import { reserveTestPorts } from "../../support/live-cluster.ts";

it("ends a temporary server whose command has died, even after the hangup of its terminal", async () => {
  const { topology } = buildDefaultCluster();
  const { path, args } = buildLocalBinaryInvocation(topology, NO_SECRETS, "redis-server", {
    expendable: true,
  });
  const options = ["--port", String(await reserveTestPorts(1)), "--bind", "127.0.0.1", "--save", ""];
  const server = spawn(path, [...args, ...options], { detached: true });
  onTestFinished(() => void server.kill("SIGKILL"));
  const exited = once(server, "exit");
  await new Promise((resolve) =>
    server.stdout.on("data", (chunk) => String(chunk).includes("Ready to accept") && resolve(null)),
  );
  process.kill(-server.pid!, "SIGHUP");
  server.stdin.end();
  expect(await exited).toEqual([null, "SIGKILL"]);
});
