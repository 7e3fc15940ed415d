import { expect, it } from "vitest";
import { ConfigProblemCollector, TopologyError } from "../config-problems.ts";
import { parseTopology } from "../load-topology.ts";
import { resolveTopology } from "../resolve-topology.ts";

const KUBERNETES = "name: cache\nruntime: kubernetes\n";
const loadYaml = (text: string) => parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology;

function listErrors(text: string): string[] {
  try {
    loadYaml(text);
    return [];
  } catch (error) {
    if (!(error instanceof TopologyError)) throw error;
    return error.message.split("\n");
  }
}

it("names nodes after their pods and gives all data nodes the same port", () => {
  const { redis, sentinel } = loadYaml(KUBERNETES);
  expect(redis.nodes.map(({ id, host, port }) => [id, host, port])).toEqual(
    [0, 1, 2].map((n) => [`redis-${n}`, `cache-redis-${n}`, 6379]),
  );
  expect(sentinel.nodes.map(({ id }) => id)).toEqual(["sentinel-0", "sentinel-1", "sentinel-2"]);
});

it("uses the Service IPs from a pod's environment instead of DNS", () => {
  const env = Object.fromEntries(
    ["REDIS_0", "REDIS_1", "SENTINEL_0"].map((id, n) => [`CACHE_${id}_SERVICE_HOST`, `10.96.0.${n + 1}`]),
  );
  const raw = { name: "cache", redis: { replicas: 1 }, sentinel: { count: 1 } };
  const sources = { baseDir: "/state", problems: new ConfigProblemCollector("x"), read: () => "" };
  const { resolved, errors } = resolveTopology(raw, null, sources, "kubernetes", env);
  expect(errors).toEqual([]);
  const { redis, sentinel } = resolved.topology;
  expect([...redis.nodes, ...sentinel.nodes].map(({ host }) => host)).toEqual([
    "10.96.0.1",
    "10.96.0.2",
    "10.96.0.3",
  ]);
  expect(sentinel.nodes[0].directives.some(({ args }) => args[0] === "resolve-hostnames")).toBe(false);
});

it("defaults to ACL authentication on Kubernetes unless the file overrides it", () => {
  expect(loadYaml(KUBERNETES).security.auth).toBe("acl");
  expect(loadYaml(`${KUBERNETES}security: off\n`).security.auth).toBe("off");
});

it("reports all inapplicable and unsupported settings together", () => {
  const errors = listErrors(
    `name: My.Cache\nruntime: kubernetes\nbind: 10.0.0.1\nsecurity: { auth: acl, tls: on, certificates: { ca: a, cert: b, key: c } }\nproxy: on\n`,
  );
  expect(errors).toHaveLength(4);
  expect(errors.join("\n")).toMatch(
    /name: .*lowercase[^]*bind: does not apply[^]*security\.certificates: does not apply[^]*proxy: does not apply/,
  );
});

it("accepts fast detection, but no down-after that the isolation fence cannot meet", () => {
  const parse = (text: string) =>
    parseTopology(`${KUBERNETES}${text}\n`, "/srv/vedette.yaml", "vedette.yaml");
  expect(() => parse("failover: { detection: fast }")).not.toThrow();
  expect(() => parse("sentinel: { downAfter: 999ms }")).toThrow(/must be at least 1s/);
});

it("accepts custom labels and chart values, but rejects reserved labels and values that other keys determine", () => {
  const { kubernetes } = loadYaml(
    `${KUBERNETES}kubernetes: { labels: { team: shop }, values: { priorityClassName: high } }\n`,
  );
  expect(kubernetes).toMatchObject({ labels: { team: "shop" }, values: { priorityClassName: "high" } });
  const getErrorText = (text: string) => listErrors(`${KUBERNETES}kubernetes: ${text}\n`).join("\n");
  expect(getErrorText("{ values: { image: { tag: latest } } }")).toMatch(
    /values.image.tag: is derived.*images.redis/,
  );
  expect(getErrorText("{ labels: { vedette.io/role: master } }")).toMatch(
    /labels: .*that Vedette uses in pod selectors/,
  );
});
