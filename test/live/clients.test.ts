import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CLIENTS } from "../../src/render/clients/catalog.ts";
import { clientCluster, standpointOf } from "../../src/render/clients/cluster.ts";
import { vedetteInline } from "../kit/cli.ts";
import { Detour } from "../kit/detour.ts";
import { Guest, redisPyVersion } from "../kit/guest.ts";
import { codeFor, driver, guides, RUN, type Guide } from "../kit/guides.ts";
import { LiveCluster, OPEN_DOORS } from "../kit/live-cluster.ts";

/** Of `vedette connect-info --json`. */
interface Told {
  answering: number;
  clients: { name: string; code: string }[];
}

/** Between the writes of one client: a process for each of redis-cli's, on cores that others use, too. */
const EVERY_MS: Record<Guide, number> = { ioredis: 20, "node-redis": 20, "redis-py": 20, cli: 200 };

const runnable = RUN.filter((guide) => guide !== "redis-py" || redisPyVersion() !== null);

describe("the clients of docs/clients.md, as they stand there", () => {
  let cluster: LiveCluster;
  const guests: Guest[] = [];
  let careless: Guest;

  beforeAll(async () => {
    cluster = await LiveCluster.started(OPEN_DOORS);
    await cluster.settled();
    const { name, sentinel } = cluster.topology;
    const ports = sentinel.nodes.map(({ port }) => port);
    const start = (guide: Guide, called: string, change: (code: string) => string = (code) => code) => {
      const code = change(codeFor(guides().get(guide) ?? "", name, ports));
      const guest = Guest.start(guide, `${code}\n${driver(guide, `${called}:`, EVERY_MS[guide])}`, {
        name: called,
      });
      return guest;
    };
    guests.push(...runnable.map((guide) => start(guide, guide)));
    careless = start("ioredis", "without", (code) => {
      const without = code.replace(/^ {2}socketTimeout:.*\n/m, "");
      expect(without).not.toBe(code);
      return without;
    });
    await Promise.all([...guests, careless].map((guest) => guest.wrote(5)));
  });
  afterAll(async () => {
    await Promise.all([...guests, careless].map((guest) => guest?.stop()));
    await cluster?.destroy();
  });

  const allWrite = () => Promise.all(guests.map((guest) => guest.wrote(5)));
  const failMaster = async (fault: "kill" | "hang") => {
    const old = await cluster.master();
    await cluster.eventually("a replica that can take over", ({ nodes }) =>
      nodes.some(({ state, link }) => state === "up" && link === "up"),
    );
    await cluster.runtime.fault(old, fault);
    await cluster.movedFrom(old);
  };

  it("read from replicas", () => {
    const roles = guests.map(({ name, role }) => [name, role]);
    expect(roles).toEqual(runnable.map((guide) => [guide, guide === "cli" ? "none" : "slave"]));
  });

  it("follow a switchover, and lose nothing in it", async () => {
    for (const guest of guests) guest.mark();
    const before = guests.map((guest) => guest.acknowledged.length);
    const done = await vedetteInline(cluster.dir, "switchover", "--yes");
    expect(done.code, done.err).toBe(0);
    await allWrite();
    expect(guests.map(({ name, errors }) => [name, errors])).toEqual(guests.map(({ name }) => [name, []]));
    const lost = await Promise.all(guests.map((guest, at) => lostOf(cluster, guest, before[at] ?? 0)));
    expect(lost).toEqual(guests.map(({ name }) => [name, []]));
    await cluster.settled();
  });

  it("write again after kill -9 of the master", async () => {
    await failMaster("kill");
    await allWrite();
  });

  // The killed one stays away, and so does this: one node is left, which is enough to write.
  it("write again after the master has frozen, which ioredis does not without what its guide sets", async () => {
    await careless.wrote(1);
    await failMaster("hang");
    await allWrite();
    const stuck = careless.acknowledged.length;
    await allWrite();
    expect(careless.acknowledged).toHaveLength(stuck);
  });
});

/** Writes that were acknowledged since the first `from` of them, and that the master does not have. */
async function lostOf(cluster: LiveCluster, guest: Guest, from: number): Promise<[string, string[]]> {
  const keys = guest.acknowledged.slice(from).map((at) => `${guest.name}:${at}`);
  expect(keys.length).toBeGreaterThan(0);
  const master = await cluster.master();
  const values = (await cluster.call(master, "MGET", ...keys)) as unknown[];
  return [guest.name, keys.filter((_, at) => values[at] === null)];
}

it("the code that connect-info prints gets into a cluster with users, TLS and client certificates", async () => {
  const cluster = await LiveCluster.create(
    "redis: { port: BASE, replicas: 1 }\nsecurity: { auth: acl, tls: on, clientCertificates: required, application: { name: shop } }",
  );
  const guests: Guest[] = [];
  const detours: Detour[] = [];
  try {
    await cluster.up();
    await cluster.settled();
    const { stateDir, sentinel, redis } = cluster.topology;
    const password = readFileSync(join(stateDir, "secrets", "shop"), "utf8").trim();
    const told = await vedetteInline(cluster.dir, "connect-info", "--json");
    expect([told.code, told.err]).toEqual([0, ""]);
    expect(told.out).not.toContain(password);
    const { clients, answering } = JSON.parse(told.out) as Told;
    expect(answering).toBe(3);
    for (const guide of runnable) {
      const code = clients.find(({ name }) => name === guide)?.code ?? "";
      const driven = `${code}\n${driver(guide, `${guide}:`, EVERY_MS[guide])}`;
      guests.push(Guest.start(guide, driven, { env: { REDIS_PASSWORD: password } }));
    }
    // The same where addresses are translated.
    for (const guide of runnable) {
      const nat = [];
      for (const { host, port } of redis.nodes) {
        const detour = await Detour.open({ host, port });
        detours.push(detour);
        nat.push({ told: { host, port }, use: detour.address });
      }
      const translated = clientCluster(cluster.topology, { ...standpointOf(cluster.topology), nat });
      const code = CLIENTS.find(({ name }) => name === guide)?.render(translated) ?? "";
      const driven = `${code}\n${driver(guide, `${guide}-translated:`, EVERY_MS[guide])}`;
      guests.push(Guest.start(guide, driven, { env: { REDIS_PASSWORD: password } }));
    }
    await Promise.all(guests.map((guest) => guest.wrote(3)));
    const replicas = guests.filter(({ name }) => name !== "cli").map(({ role }) => role);
    expect(new Set(replicas)).toEqual(new Set(["slave"]));
    // The first node is the master; redis-cli has no business with the other one.
    const used = detours.map(({ connections }) => connections > 0);
    expect(used).toEqual(runnable.flatMap((guide) => [true, guide !== "cli"]));
    // The patterns that node-redis and Lettuce listen to; refused, they would not say so, and never hear of a failover.
    const listens = ["ACL", "DRYRUN", "shop", "PSUBSCRIBE", "[-+]sdown", "*"] as const;
    expect(await cluster.call(sentinel.nodes[0].id, ...listens)).toBe("OK");
    await cluster.killAll();
    const down = await vedetteInline(cluster.dir, "connect-info", "--client", "ioredis");
    expect([down.code, down.err]).toEqual([0, expect.stringContaining("no Sentinel of")]);
    expect(down.out).toContain(`{ host: "127.0.0.1", port: ${sentinel.nodes[0].port} }`);
  } finally {
    await Promise.all(guests.map((guest) => guest.stop()));
    for (const detour of detours) detour.close();
    await cluster.destroy();
  }
});
