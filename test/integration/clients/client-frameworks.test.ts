import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { runVedetteSync } from "../../support/cli.ts";
import { ExampleClient } from "../../support/example-client.ts";
import { adaptExampleToCluster, readGuideExamples } from "../../support/client-guides.ts";
import { BULLMQ_DRIVER, renderCeleryDriver } from "../../support/job-queue-drivers.ts";
import { reserveTestPorts, LiveCluster } from "../../support/live-cluster.ts";

/** A task queue application, with the process that runs its tasks and the process that submits them. */
interface Application {
  name: string;
  worker: ExampleClient;
  sender: ExampleClient;
  /** The number of tasks that the application may lose per master change. */
  allowedLossPerMove: number;
}

/**
 * How long to wait for outstanding tasks, in ms. Kombu looks for tasks whose visibility timeout has expired
 * only every 100 s (`QoS.restore_visible`), so the tasks that a worker had prefetched can take that long.
 */
const REDELIVERY_TIMEOUT_MS = 150_000;

describe("the framework examples in docs/guides/clients.md", () => {
  let cluster: LiveCluster;
  const applications: Application[] = [];
  let masterChanges = 0;

  beforeAll(async () => {
    const port = await reserveTestPorts(2);
    const proxy = `proxy: { writePort: ${port}, readPort: ${port + 1} }`;
    cluster = await LiveCluster.createAndStart(`${getGuideCode("channels")}\nprofile: store\n${proxy}\n`, {
      supervisor: true,
    });
    await cluster.waitForConvergence();
    const password = readFileSync(join(cluster.topology.stateDir, "secrets", "app"), "utf8").trim();
    const env = { REDIS_PASSWORD: password };

    const { name, sentinel } = cluster.topology;
    const ports = sentinel.nodes.map((node) => node.port);
    const code = adaptExampleToCluster(getGuideCode("celery"), name, ports);
    const proxied = getGuideCode("celery-proxy").replace("6400", String(port));
    const startCelery = (queueName: string, code: string) => {
      const withShortTimeout = replaceRequired(code, /"visibility_timeout": \d+/, '"visibility_timeout": 5');
      const startProcess = (role: "worker" | "sender") =>
        ExampleClient.start(
          "redis-py",
          `${withShortTimeout}\napp.conf.task_default_queue = "${queueName}"\n${renderCeleryDriver(role)}`,
          {
            name: `the ${role} of ${queueName}`,
            env,
          },
        );
      applications.push({
        name: queueName,
        worker: startProcess("worker"),
        sender: startProcess("sender"),
        // Redis removes a task from the queue before Celery records which worker has it.
        allowedLossPerMove: 1,
      });
    };
    startCelery("celery", code);
    startCelery("celery-proxy", replaceRequired(code, /^sentinels = [^]*?^}$/m, proxied));

    const { out: ioredis } = runVedetteSync(cluster.dir, "connect-info", "--client", "ioredis");
    const bullmq = `${ioredis}\n${getGuideCode("bullmq")}\n${BULLMQ_DRIVER}`;
    const startBullmq = (queueName: string, code: string) => {
      const client = ExampleClient.start("ioredis", code.replaceAll('"orders"', `"${queueName}"`), {
        name: queueName,
        env,
      });
      applications.push({ name: queueName, worker: client, sender: client, allowedLossPerMove: 0 });
    };
    startBullmq("bullmq", bullmq);
    startBullmq(
      "bullmq-proxy",
      replaceRequired(
        bullmq,
        /^const connection = .*$/m,
        getGuideCode("bullmq-proxy").replace("6400", String(port)),
      ),
    );
    await expectAllToProgress();
  }, 240_000);
  afterAll(async () => {
    await Promise.all(applications.flatMap(({ worker, sender }) => [worker.stop(), sender.stop()]));
    await cluster?.destroy();
  });

  /**
   * Waits until every application has completed 40 more tasks and all earlier ones, apart from the allowed
   * losses. Asserts that none reported an error.
   */
  async function expectAllToProgress(): Promise<void> {
    const targetCounts = applications.map(({ worker }) => Math.max(0, ...worker.acknowledged) + 40);
    const listMissingTasks = () =>
      applications.map(({ worker }, index) => {
        const done = new Set(worker.acknowledged);
        return Array.from({ length: targetCounts[index] ?? 0 }, (_, taskId) => taskId).filter(
          (taskId) => !done.has(taskId),
        );
      });
    const hasProgressed = async () =>
      listMissingTasks().every(
        (missing, index) => missing.length <= masterChanges * (applications[index]?.allowedLossPerMove ?? 0),
      );
    const met = await pollUntil(hasProgressed, { timeoutMs: REDELIVERY_TIMEOUT_MS, intervalMs: 100 });
    const results = applications.map(({ name, sender, worker }, index) => ({
      name,
      undone: met ? [] : listMissingTasks()[index],
      errors: [...sender.errors, ...worker.errors],
    }));
    const workerOutput = applications.map(({ worker }) => worker.formatStderr()).join("\n");
    expect(results, workerOutput).toEqual(applications.map(({ name }) => ({ name, undone: [], errors: [] })));
  }

  it("continues processing tasks after a switchover", async () => {
    const result = runVedetteSync(cluster.dir, "switchover", "--yes");
    expect(result.code, result.err).toBe(0);
    masterChanges++;
    await expectAllToProgress();
    await cluster.waitForConvergence();
  }, 240_000);

  it("continues processing tasks after the master is killed with SIGKILL", async () => {
    const oldMaster = await cluster.getMaster();
    await cluster.runtime.control.injectFault(oldMaster, "kill");
    await cluster.waitForNewMaster(oldMaster);
    masterChanges++;
    await expectAllToProgress();
  }, 240_000);

  it("allows the pattern subscriptions that Socket.IO and Spring Session need", async () => {
    const master = await cluster.getMaster();
    const { application } = cluster.topology.security;
    for (const pattern of ["socket.io#/#*", "spring:session:event:0:created:*"]) {
      const reply = await cluster.call(master, "ACL", "DRYRUN", application.name, "PSUBSCRIBE", pattern);
      expect([pattern, reply]).toEqual([pattern, "OK"]);
    }
  });
});

function getGuideCode(name: string): string {
  const code = readGuideExamples().get(name);
  if (code === undefined) throw new Error(`docs/guides/clients.md has no code named ${name}`);
  return code;
}

function replaceRequired(code: string, pattern: RegExp, replacement: string): string {
  expect(code).toMatch(pattern);
  return code.replace(pattern, () => replacement);
}
