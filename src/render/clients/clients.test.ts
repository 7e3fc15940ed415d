import { execFileSync, spawnSync } from "node:child_process";
import { transformSync } from "esbuild";
import { describe, expect, it } from "vitest";
import { parseTopology } from "../../topology/load.ts";
import { CLIENT_SNIPPETS } from "./catalog.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
  type ClientConnectionConfig,
} from "./cluster.ts";
import { countRetriesForDuration } from "./code.ts";

function createClientConfig(yaml: string): ClientConnectionConfig {
  const { topology } = parseTopology(yaml, "/srv/shop/vedette.yaml", "vedette.yaml");
  return buildClientConnectionConfig(topology, getInitialClientAddresses(topology));
}

const SECURED_YAML = "security: { auth: acl, tls: on, clientCertificates: required }\nname: shop\n";
const CLUSTERS: Record<string, ClientConnectionConfig> = {
  secured: createClientConfig(SECURED_YAML),
  "password-translated": createClientConfig(
    "runtime: docker\nredis: { replicas: 1 }\nsecurity: { auth: password, passwordEnv: SHOP_REDIS }\n",
  ),
  "secured-translated": createClientConfig(`runtime: docker\nredis: { replicas: 1 }\n${SECURED_YAML}`),
};
const getGoldenPath = (name: string) => new URL(`../../../test/golden/${name}.txt`, import.meta.url).pathname;

describe.each(Object.entries(CLUSTERS))("for a cluster that is %s", (variant, cluster) => {
  it("the code is as it was looked at", async () => {
    const text = CLIENT_SNIPPETS.map(({ name, render }) => `=== ${name}\n${render(cluster)}\n`).join("\n");
    await expect(text).toMatchFileSnapshot(getGoldenPath(`clients-${variant}`));
  });

  it.each(CLIENT_SNIPPETS.filter(({ language }) => language === "js"))(
    "$name has code that parses",
    ({ render }) => {
      expect(() => transformSync(render(cluster), { format: "esm" })).not.toThrow();
    },
  );

  it.each(CLIENT_SNIPPETS.filter(({ language }) => language === "sh"))(
    "$name has code that parses",
    ({ render }) => {
      expect(execFileSync("sh", ["-n"], { input: render(cluster), encoding: "utf8" })).toBe("");
    },
  );

  it.skipIf(spawnSync("python3", ["--version"]).status !== 0)("redis-py has code that parses", () => {
    const python = CLIENT_SNIPPETS.find(({ name }) => name === "redis-py")?.render(cluster) ?? "";
    const parse = "import ast, sys; ast.parse(sys.stdin.read())";
    expect(execFileSync("python3", ["-c", parse], { input: python, encoding: "utf8" })).toBe("");
  });
});

describe("a client is told", () => {
  it("nothing of users, certificates and translation where there are none", () => {
    expect(createClientConfig("")).toMatchObject({ name: "mymaster", auth: null, tls: null, nat: [] });
    for (const { render } of CLIENT_SNIPPETS)
      expect(render(createClientConfig(""))).not.toMatch(/password|tls|ssl|nat\b/i);
  });

  it("how to get the authority's certificate from Kubernetes", () => {
    const cluster = createClientConfig("name: cache\nruntime: kubernetes\nsecurity: on");
    expect(cluster.tls).toEqual({ ca: "ca.crt", client: null, secret: "cache-tls" });
    for (const { name, render } of CLIENT_SNIPPETS)
      expect(render(cluster), name).toContain("kubectl get secret cache-tls -o jsonpath='{.data.ca\\.crt}'");
  });

  it("its own variable where the topology names one, and where the password is", () => {
    expect(
      createClientConfig("security: { auth: acl, passwordEnv: SHOP, application: { name: web } }").auth,
    ).toEqual({
      username: "web",
      variable: "SHOP",
      from: "$SHOP",
      command: null,
    });
    expect(createClientConfig("security: { auth: password }").auth).toEqual({
      username: null,
      variable: "REDIS_PASSWORD",
      from: "/srv/shop/.vedette/mymaster/secrets/password",
      command: "cat /srv/shop/.vedette/mymaster/secrets/password",
    });
  });

  it("a certificate only where nodes ask for one", () => {
    expect(createClientConfig("security: { auth: acl, tls: on }").tls?.client).toBeNull();
    expect(createClientConfig(SECURED_YAML).tls?.client?.cert).toBe("/srv/shop/.vedette/shop/tls/client.crt");
  });

  it("to wait for as long as this cluster's failover takes, and no answer for longer than finding a hang", () => {
    expect(createClientConfig("").timeouts).toEqual({ connect: 1_000, answer: 2_000, failover: 10_000 });
    expect(createClientConfig("failover: fast").timeouts).toEqual({
      connect: 1_000,
      answer: 1_000,
      failover: 6_000,
    });
    expect(countRetriesForDuration(10_000)).toBe(13);
    expect(countRetriesForDuration(1_000)).toBe(4);
  });

  it("addresses with colons in brackets where there is one string for host and port", () => {
    const cluster = { ...createClientConfig(""), master: { host: "fd00::1", port: 6379 } };
    expect(CLIENT_SNIPPETS.find(({ name }) => name === "url")?.render(cluster)).toContain(
      "redis://[fd00::1]:6379/0",
    );
  });
});
