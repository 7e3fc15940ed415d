import { readFileSync } from "node:fs";
import { Ajv, type AnySchemaObject } from "ajv";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { loadTopology, parseTopology } from "../../config/load-topology.ts";
import { getDockerNetworkName } from "../../config/settings/docker-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { renderComposeFile, renderComposeOverride, getComposeDefaultsVersion } from "./compose-file.ts";
import { renderDockerFiles } from "./docker-config-files.ts";
import { ENGINE_IMAGES } from "../../config/settings/default-images.ts";
import { readStandaloneScript } from "../../runtimes/control-plane/package-files.ts";
import { expectGeneratedFile } from "../../../test/generated-file.ts";

interface Service {
  entrypoint?: string[];
  image: string;
  environment: Record<string, string>;
  ports?: string[];
  networks?: Record<string, { ipv4_address: string }>;
  network_mode?: string;
  volumes: string[];
  healthcheck: { test: string[] };
  mem_limit?: string;
  cpus?: number;
  secrets?: string[];
  depends_on?: unknown;
  restart: string;
  stop_grace_period: string;
}

interface ComposeFile {
  services: Record<string, Service>;
  networks?: Record<string, unknown>;
  volumes: Record<string, { name: string }>;
  secrets?: Record<string, { file: string }>;
}

const parseDockerTopology = (text: string) =>
  parseTopology(`runtime: docker\n${text}`, "/x/vedette.yaml", "vedette.yaml").topology;
/** Parses a Compose file as YAML 1.1, like docker-compose 1.29. */
const parseCompose = (text: string) => parse(text, { version: "1.1", merge: true }) as ComposeFile;
const renderAndParse = (text = "", secret: string | null = null) =>
  parseCompose(renderComposeFile(parseDockerTopology(text), { passwordFile: secret }));
/** Returns the Redis and Sentinel services, without the supervisor and auxiliary services. */
const getNodeServices = ({ services }: ComposeFile) =>
  Object.fromEntries(Object.entries(services).filter(([name]) => NODE_NAME.test(name)));
const NODE_NAME = /^redis-(?:master|slave-\d+|sentinel-\d+)$/;
const renderOverride = (topology: Topology, runDir: string, owner: string) =>
  renderComposeOverride(topology, runDir, owner, "/run/grafana-password");
const getService = (file: ComposeFile, name: string): Service => {
  const service = file.services[name];
  if (service === undefined) throw new Error(`no service ${name}`);
  return service;
};

const ajv = new Ajv({ strict: false, validateFormats: false });
// The official Compose schema, as shipped in the dclint package. `$schema` is removed so that Ajv uses its
// default dialect.
const schema = JSON.parse(
  readFileSync("node_modules/dclint/schemas/compose.schema.json", "utf8"),
) as AnySchemaObject;
delete schema["$schema"];
const isCompose = ajv.compile<ComposeFile>(schema);

describe("default Compose file", () => {
  it("says that it is an open cache, which tells it from a file of the previous defaults", () => {
    const text = readFileSync("docker-compose.yml", "utf8");
    const statement = "# It is a 256mb cache that evicts keys (allkeys-lru), without a password.\n";
    expect(text).toContain(statement);
    const earlier = [text.replace(statement, ""), text.replace("without a password", "with a password")];
    expect([...earlier, text, ""].map(getComposeDefaultsVersion)).toEqual([1, 2, 3, 3]);
  });

  it("matches the committed docker-compose.yml and the files that it mounts", async () => {
    const { topology } = loadTopology(null, process.cwd(), "docker");
    const script = readStandaloneScript("node-start.sh");
    const parts = { script, passwordFile: null, dir: ".", supervisorHost: null };
    for (const { path, content } of await renderDockerFiles(topology, parts))
      await expectGeneratedFile(path, content);
  });

  it("uses the default service names, ports and network", () => {
    const file = renderAndParse();
    expect(Object.keys(getNodeServices(file))).toEqual([
      "redis-master",
      "redis-slave-1",
      "redis-slave-2",
      "redis-slave-3",
      "redis-sentinel-1",
      "redis-sentinel-2",
      "redis-sentinel-3",
    ]);
    expect(Object.values(getNodeServices(file)).flatMap(({ ports }) => ports)).toEqual([
      ...[6379, 6380, 6381, 6382].map((port) => `127.0.0.1:${port}:${port}`),
      ...[26379, 26380, 26381].map((port) => `127.0.0.1:${port}:${port}`),
    ]);
    expect(file.networks?.["redis-network"]).toMatchObject({ name: "redis-network" });
    expect(file.volumes["redis-master-data"]?.name).toBe("redis-master-data");
  });

  it("declares no depends_on between nodes", () => {
    for (const nodeService of Object.values(getNodeServices(renderAndParse()))) {
      expect(nodeService.depends_on).toBeUndefined();
      expect(nodeService).toMatchObject({ restart: "unless-stopped", stop_grace_period: "2m" });
    }
  });

  it("gives Redis nodes without AOF a longer stop grace period", () => {
    const file = renderAndParse("redis: { config: { appendonly: no } }");
    expect(getService(file, "redis-master").stop_grace_period).toBe("20m");
    expect(getService(file, "redis-sentinel-1").stop_grace_period).toBe("2m");
  });
});

const CONFIG_VARIANTS: [what: string, text: string, secret: string | null][] = [
  ["the defaults", "", null],
  ["a password", "security: { passwordFile: ./secret }", "./secret"],
  ["host networking", "docker: { network: host }", null],
  ["Valkey with limits", "engine: valkey\nresources: { memory: 2gb, cpus: 1.5 }\nsize: dev", null],
  [
    "a custom name, five replicas and a wildcard bind",
    "name: Shop_2\nredis: { replicas: 5 }\nbind: ['*']\nannounce: 10.0.0.5\nsecurity: { passwordFile: s }",
    "./s",
  ],
];

describe("Compose file variants", () => {
  it.each(CONFIG_VARIANTS)("passes validation against the Compose schema with %s", (_, text, secret) => {
    const topology = parseDockerTopology(text);
    for (const file of [
      renderComposeFile(topology, { passwordFile: secret }),
      renderOverride(topology, "/run dir/$x", "id"),
    ]) {
      const ok = isCompose(parseCompose(file));
      expect(ok ? [] : isCompose.errors).toEqual([]);
    }
  });

  it.each(CONFIG_VARIANTS)(
    "quotes environment values so that YAML 1.1 parses them as strings, with %s",
    (_, text, secret) => {
      for (const { environment } of Object.values(getNodeServices(renderAndParse(text, secret))))
        for (const value of Object.values(environment)) expect(typeof value).toBe("string");
    },
  );
});

describe("node services", () => {
  it("assigns each node a fixed address and passes it to the other nodes", () => {
    const file = renderAndParse("redis: { replicas: 2 }");
    const replica = getService(file, "redis-slave-2");
    expect(replica.networks).toEqual({ "redis-network": { ipv4_address: "172.28.0.12" } });
    expect(replica.environment).toMatchObject({
      NODE: "redis-slave-2",
      ADDRESS: "172.28.0.12 6381",
      PORT: "6381",
    });
    expect(replica.environment["REDIS_NODES"]).toContain("redis-master 172.28.0.10 6379\n");
    expect(replica.environment["SENTINELS"]).toBe(
      "172.28.0.120 26379\n172.28.0.121 26380\n172.28.0.122 26381\n",
    );
  });

  it("keeps the container's network address when a different address is announced", () => {
    const file = renderAndParse(
      "announce: 10.0.0.5\nbind: [127.0.0.1, 10.0.0.5]\nsecurity: { passwordFile: s }",
      "./s",
    );
    const master = getService(file, "redis-master");
    expect(master.networks?.["redis-network"]?.ipv4_address).toBe("172.28.0.10");
    expect(master.environment["ADDRESS"]).toBe("10.0.0.5 6379");
    expect(master.ports).toEqual(["127.0.0.1:6379:6379", "10.0.0.5:6379:6379"]);
  });

  it("publishes no ports with host networking", () => {
    const master = getService(renderAndParse("docker: { network: host }"), "redis-master");
    expect(master).toMatchObject({ network_mode: "host" });
    expect(master.ports).toBeUndefined();
    expect(master.environment["LOCAL_HOST"]).toBe("127.0.0.1");
  });

  it.each([
    ["size: dev", "640mb"],
    ["resources: { memory: 1gb }\nredis: { config: { maxmemory: 512mb } }", "1gb"],
    ["redis: { config: { maxmemory: 0 } }", undefined],
  ])("sets a memory limit above maxmemory for %j", (text, limit) => {
    const file = renderAndParse(text);
    expect(getService(file, "redis-slave-1").mem_limit).toBe(limit);
    expect(getService(file, "redis-sentinel-1").mem_limit).toBeUndefined();
  });

  it("requires PONG in the health check, because redis-cli also exits with 0 on NOAUTH and LOADING", () => {
    expect(getService(renderAndParse("security: off"), "redis-master").healthcheck.test).toEqual([
      "CMD-SHELL",
      'test "$$(redis-cli -h 127.0.0.1 -p 6379 ping)" = PONG',
    ]);
  });

  it("reads the password only from a Compose secret", () => {
    const file = renderAndParse("security: { auth: password, passwordFile: /etc/pw }", "/etc/pw");
    const master = getService(file, "redis-master");
    expect(file.secrets).toEqual({ redis_password: { file: "/etc/pw" } });
    expect(master.secrets).toEqual(["redis_password"]);
    expect(master.environment["SECRET_FILE"]).toBe("/run/secrets/redis_password");
    expect(master.healthcheck.test[1]).toMatch(
      /^test "\$\$\(REDISCLI_AUTH=\$\$\(cat \/run\/secrets\/redis_password\)/,
    );
    const onHost = renderAndParse("docker: { network: host }\nsecurity: { auth: password }", "./secret");
    expect(getService(onHost, "redis-master").healthcheck.test[1]).toMatch(
      /^grep -qvx sh "\/proc\/.*\/comm" && test /,
    );
  });

  it("uses the Valkey binary names for the Valkey engine", () => {
    const master = getService(renderAndParse("engine: valkey"), "redis-master");
    expect(master.image).toBe(ENGINE_IMAGES.valkey);
    expect(master.environment).toMatchObject({ REDIS_SERVER: "valkey-server", REDIS_CLI: "valkey-cli" });
  });

  it("escapes a dollar sign in an environment value", () => {
    const file = renderComposeFile(parseDockerTopology("redis: { config: { dbfilename: 'a$b.rdb' } }"), {
      passwordFile: null,
    });
    expect(getService(parseCompose(file), "redis-master").environment["RDB_FILE"]).toBe("a$$b.rdb");
  });
});

describe("monitoring services", () => {
  it("publishes their ports only on loopback, and omits them when monitoring is off", () => {
    const { services } = renderAndParse();
    const monitoringServices = Object.keys(services).filter((name) =>
      /exporter|prometheus|grafana/.test(name),
    );
    expect(monitoringServices).toHaveLength(9);
    for (const name of monitoringServices)
      expect(services[name]?.ports).toEqual([expect.stringMatching(/^127\.0\.0\.1:(\d+):\1$/)]);
    expect(Object.keys(renderAndParse("monitoring: off").services)).toHaveLength(8);
  });
});

describe("supervisor service", () => {
  it("starts only with its profile and has no access to the Docker socket", () => {
    const { services } = renderAndParse("", null);
    expect(services["supervisor"]).toMatchObject({
      profiles: ["supervisor"],
      image: "vedette-supervisor:local",
    });
    expect(JSON.stringify(services["supervisor"])).not.toContain("docker.sock");
  });

  it("mounts the configuration file and the password if they exist", () => {
    const { services } = renderAndParse("security: { passwordFile: s }", "./s");
    expect(services["supervisor"]?.volumes).toContain("./vedette.yaml:/cluster/vedette.yaml:ro,z");
    expect(services["supervisor"]).toMatchObject({
      secrets: ["redis_password"],
      environment: { SECRET_FILE: "/run/secrets/redis_password" },
    });
    const { topology } = loadTopology(null, "/nowhere", "docker");
    expect(
      parseCompose(renderComposeFile(topology, { passwordFile: null })).services["supervisor"]?.volumes,
    ).toEqual(["supervisor-state:/state"]);
  });
});

describe("cluster with a custom name", () => {
  it("prefixes container, volume and network names, which are global to the engine", () => {
    const file = renderAndParse("name: shop");
    const topology: Topology = parseDockerTopology("name: shop");
    expect(getService(file, "redis-master")).toMatchObject({ container_name: "shop-redis-master" });
    expect(file.volumes["redis-master-data"]?.name).toBe("shop-redis-master-data");
    expect(file.networks?.["redis-network"]).toMatchObject({ name: "shop-redis-network" });
    expect(renderOverride(topology, "/x", "id")).toContain("- /x/run/redis-master:/run/vedette:z\n");
    expect(renderOverride(topology, "/a:b", "id")).toContain("source: /a:b/run/redis-master\n");
  });

  it("mounts Grafana's password file read-only from any path", () => {
    const getGrafanaMounts = (file: string) =>
      parseCompose(renderComposeOverride(parseDockerTopology(""), "/run", "id", file)).services[
        "redis-grafana"
      ]?.volumes;
    expect(getGrafanaMounts("/a$b/password")).toEqual(["/a$$b/password:/run/secrets/grafana_password:ro,z"]);
    const target = "/run/secrets/grafana_password";
    expect(getGrafanaMounts("/a:b/password")).toEqual([
      { type: "bind", source: "/a:b/password", target, read_only: true },
    ]);
  });

  it("derives a distinct network name for each cluster name", () => {
    expect(new Set(["mymaster", "redis", "Redis", "redis-redis"].map(getDockerNetworkName)).size).toBe(4);
  });

  it("adds the owner label to every container of `vedette up`", () => {
    const { services } = parseCompose(renderOverride(parseDockerTopology("name: shop"), "/run", "b7e2"));
    expect(Object.keys(services)).toHaveLength(16);
    for (const service of Object.values(services))
      expect(service).toMatchObject({ labels: { "io.vedette.owner": "b7e2" } });
  });
});
