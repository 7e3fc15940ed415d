import { execFileSync } from "node:child_process";
import { transformSync } from "esbuild";
import { describe, expect, it } from "vitest";
import {
  CLUSTERS,
  createClientConfig,
  SECURED_YAML,
} from "../../../../test/support/client-examples/client-configs.ts";
import { CLIENT_SNIPPETS } from "./client-snippets.ts";

const getGoldenPath = (name: string) =>
  new URL(`../../../../test/golden/${name}.txt`, import.meta.url).pathname;

describe.each(Object.entries(CLUSTERS))("client snippets for a %s cluster", (variant, cluster) => {
  it("matches the golden file", async () => {
    const text = CLIENT_SNIPPETS.map(({ name, render }) => `=== ${name}\n${render(cluster)}\n`).join("\n");
    await expect(text).toMatchFileSnapshot(getGoldenPath(`clients-${variant}`));
  });

  it.each(CLIENT_SNIPPETS.filter(({ language }) => language === "js"))(
    "renders valid JavaScript for $name",
    ({ render }) => {
      expect(() => transformSync(render(cluster), { format: "esm" })).not.toThrow();
    },
  );

  it.each(CLIENT_SNIPPETS.filter(({ language }) => language === "sh"))(
    "renders valid shell syntax for $name",
    ({ render }) => {
      expect(execFileSync("sh", ["-n"], { input: render(cluster), encoding: "utf8" })).toBe("");
    },
  );
});

describe("client connection settings", () => {
  it("omits authentication, TLS and NAT mapping when none is configured", () => {
    expect(createClientConfig("security: off")).toMatchObject({
      name: "mymaster",
      auth: null,
      tls: null,
      nat: [],
    });
    for (const { render } of CLIENT_SNIPPETS)
      expect(render(createClientConfig("security: off"))).not.toMatch(/password|tls|ssl|nat\b/i);
  });

  it("shows how to fetch the CA certificate from Kubernetes", () => {
    const cluster = createClientConfig(
      "name: cache\nruntime: kubernetes\nsecurity: on\nkubernetes: { namespace: data }",
    );
    const command =
      "kubectl get secret cache-tls -o jsonpath='{.data.ca\\.crt}' --namespace data | base64 -d >ca.crt";
    expect(cluster.tls).toEqual({ ca: "ca.crt", client: null, secret: "cache-tls", command });
    expect(cluster.auth?.command).toContain(" --namespace data | ");
    for (const { name, render } of CLIENT_SNIPPETS)
      expect(render(cluster), name).toContain("kubectl get secret cache-tls -o jsonpath='{.data.ca\\.crt}'");
  });

  it.each([
    [["localhost", "shop-sentinel", "shop-master", "10.0.0.1"], "shop-master"],
    [["localhost", "redis.example.com"], "redis.example.com"],
    [["*.data.svc"], "shop-master.data.svc"],
    [["redis.example.com", "127.0.0.1"], undefined],
    [["10.0.0.1"], undefined],
  ])("selects the TLS server name for a certificate with %j: %s", (hosts, serverName) => {
    expect(createClientConfig(SECURED_YAML, hosts).tls?.serverName).toBe(serverName);
  });

  it("uses the configured password variable and names the password's source", () => {
    expect(
      createClientConfig("security: { auth: acl, passwordEnv: SHOP, application: { name: web } }").auth,
    ).toEqual({
      username: "web",
      variable: "SHOP",
      source: "$SHOP",
      command: null,
    });
    expect(createClientConfig("security: { auth: password }").auth).toEqual({
      username: null,
      variable: "REDIS_PASSWORD",
      source: "/srv/shop/.vedette/mymaster/secrets/password",
      command: "cat /srv/shop/.vedette/mymaster/secrets/password",
    });
  });

  it("includes a client certificate only when the nodes require one", () => {
    expect(createClientConfig("security: { auth: acl, tls: on }").tls?.client).toBeNull();
    expect(createClientConfig(SECURED_YAML).tls?.client?.cert).toBe("/srv/shop/.vedette/shop/tls/client.crt");
  });

  it("derives the reply and failover timeouts from the Sentinels' down-after", () => {
    expect(createClientConfig("security: off").timeouts).toEqual({
      connectMs: 3_000,
      replyMs: 4_000,
      failoverMs: 15_000,
    });
    expect(createClientConfig("failover: { detection: fast }").timeouts).toEqual({
      connectMs: 3_000,
      replyMs: 3_000,
      failoverMs: 11_000,
    });
  });

  it("warns in every example that a retried command may run twice", () => {
    for (const { name, render } of CLIENT_SNIPPETS.filter(({ name }) => name !== "url"))
      expect(render(createClientConfig("security: off")), name).toMatch(
        /(command|job) may run twice|receive it twice/,
      );
  });

  it("puts an IPv6 address in brackets in a URL", () => {
    const cluster = { ...createClientConfig("security: off"), master: { host: "fd00::1", port: 6379 } };
    expect(CLIENT_SNIPPETS.find(({ name }) => name === "url")?.render(cluster)).toContain(
      "redis://[fd00::1]:6379/0",
    );
  });
});
