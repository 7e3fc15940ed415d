/** @module-tag extended */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { vedette } from "../kit/cli.ts";
import { Guest, hasCelery } from "../kit/guest.ts";
import { codeFor, guides } from "../kit/guides.ts";
import { BULLMQ, celery } from "../kit/frameworks.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { lacks } from "../kit/watched-cluster.ts";

/** An application: who does its tasks, and who sends them. */
interface Application {
  name: string;
  worker: Guest;
  sender: Guest;
  /** How many tasks it may lose each time the master moves. */
  loses: number;
}

describe.skipIf(lacks("proxy") || !hasCelery())("the frameworks of docs/clients.md", () => {
  let cluster: LiveCluster;
  const applications: Application[] = [];
  let moves = 0;

  beforeAll(async () => {
    const port = await freePorts(2);
    const proxy = `proxy: { writePort: ${port}, readPort: ${port + 1} }`;
    cluster = await LiveCluster.started(`${guide("channels")}\nprofile: store\n${proxy}\n`, {
      steward: true,
    });
    await cluster.settled();
    const password = readFileSync(join(cluster.topology.stateDir, "secrets", "app"), "utf8").trim();
    const env = { REDIS_PASSWORD: password };

    const { name, sentinel } = cluster.topology;
    const ports = sentinel.nodes.map((node) => node.port);
    const code = codeFor(guide("celery"), name, ports);
    const proxied = guide("celery-proxy").replace("6400", String(port));
    const startCelery = (called: string, code: string) => {
      const soon = instead(code, /"visibility_timeout": \d+/, '"visibility_timeout": 5');
      const guest = (role: "worker" | "sender") =>
        Guest.start("redis-py", `${soon}\napp.conf.task_default_queue = "${called}"\n${celery(role)}`, {
          name: `the ${role} of ${called}`,
          env,
        });
      applications.push({
        name: called,
        worker: guest("worker"),
        sender: guest("sender"),
        // The server has handed a task out before Celery writes down who has it.
        loses: 1,
      });
    };
    startCelery("celery", code);
    startCelery("celery-proxy", instead(code, /^sentinels = [^]*?^}$/m, proxied));

    const { out: ioredis } = vedette(cluster.dir, "connect-info", "--client", "ioredis");
    const bullmq = `${ioredis}\n${guide("bullmq")}\n${BULLMQ}`;
    const startBullmq = (called: string, code: string) => {
      const guest = Guest.start("ioredis", code.replaceAll('"orders"', `"${called}"`), {
        name: called,
        env,
      });
      applications.push({ name: called, worker: guest, sender: guest, loses: 0 });
    };
    startBullmq("bullmq", bullmq);
    startBullmq(
      "bullmq-proxy",
      instead(bullmq, /^const connection = .*$/m, guide("bullmq-proxy").replace("6400", String(port))),
    );
    await allGoOn();
  }, 120_000);
  afterAll(async () => {
    await Promise.all(applications.flatMap(({ worker, sender }) => [worker.stop(), sender.stop()]));
    await cluster?.destroy();
  });

  /** Waits until each has done further tasks, and all before them; nobody was told of an error. */
  async function allGoOn(): Promise<void> {
    const wanted = applications.map(({ worker }) => Math.max(0, ...worker.acknowledged) + 40);
    const undone = () =>
      applications.map(({ worker }, each) => {
        const done = new Set(worker.acknowledged);
        return Array.from({ length: wanted[each] ?? 0 }, (_, at) => at).filter((at) => !done.has(at));
      });
    const enough = async () =>
      undone().every((left, each) => left.length <= moves * (applications[each]?.loses ?? 0));
    const met = await until(enough, { deadlineMs: 90_000, everyMs: 100 });
    const told = applications.map(({ name, sender, worker }, each) => ({
      name,
      undone: met ? [] : undone()[each],
      errors: [...sender.errors, ...worker.errors],
    }));
    const words = applications.map(({ worker }) => worker.words()).join("\n");
    expect(told, words).toEqual(applications.map(({ name }) => ({ name, undone: [], errors: [] })));
  }

  it("go on after a switchover, with all tasks", async () => {
    const done = vedette(cluster.dir, "switchover", "--yes");
    expect(done.code, done.err).toBe(0);
    moves++;
    await allGoOn();
    await cluster.settled();
  }, 180_000);

  it("go on after kill -9 of the master", async () => {
    const old = await cluster.master();
    await cluster.runtime.fault(old, "kill");
    await cluster.movedFrom(old);
    moves++;
    await allGoOn();
  }, 180_000);

  it("may subscribe to patterns, as those do that are not run here", async () => {
    const master = await cluster.master();
    const { application } = cluster.topology.security;
    for (const pattern of ["socket.io#/#*", "spring:session:event:0:created:*"]) {
      const may = await cluster.call(master, "ACL", "DRYRUN", application.name, "PSUBSCRIBE", pattern);
      expect([pattern, may]).toEqual([pattern, "OK"]);
    }
  });
});

function guide(name: string): string {
  const code = guides().get(name);
  if (code === undefined) throw new Error(`docs/clients.md has no code named ${name}`);
  return code;
}

function instead(code: string, place: RegExp, other: string): string {
  expect(code).toMatch(place);
  return code.replace(place, () => other);
}
