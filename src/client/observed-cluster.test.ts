import { NO_SECRETS } from "../runtimes/interface/credentials.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { Redis } from "ioredis";
import { expect, it } from "vitest";
import { FakeRedis } from "../../test/support/fakes/fake-redis.ts";
import { createContext } from "../engine/context.ts";
import { parseTopology } from "../config/load-topology.ts";
import { ObservedCluster } from "./observed-cluster.ts";

it("returns client options that map a container's internal address to its published address", async () => {
  const node = await FakeRedis.start((command) =>
    command === "ROLE" ? ["master", 0, []] : command === "INFO" ? "role:master\r\n" : "here",
  );
  const { port } = node.address;
  const sentinel = await FakeRedis.start((_, [subcommand]) =>
    subcommand === "REPLICAS" ? [] : ["172.29.255.10", `${port}`],
  );
  const { topology } = parseTopology(
    `runtime: docker
docker: { subnet: 172.29.255.0/24 }
redis: { port: ${port}, replicas: 0 }
sentinel: { port: ${sentinel.address.port}, count: 1 }
`,
    "/srv/vedette.yaml",
    "vedette.yaml",
  );
  const cluster = new ObservedCluster(createContext(topology, {} as Runtime, NO_SECRETS));
  const redis = new Redis({ ...cluster.clientOptions(), protocol: 2 });
  try {
    expect(await redis.get("k")).toBe("here");
  } finally {
    redis.disconnect();
    await Promise.all([node.stop(), sentinel.stop()]);
  }
});
