import { describe, expect, it } from "vitest";
import { listEffectiveSettings } from "./effective-config.ts";
import { loadTopology, parseTopology } from "./load-topology.ts";

describe("config show", () => {
  const text = `name: shop
profile: store
security: { passwordFile: pw, auth: password }
redis:
  port: 7000
  config:
    user: app on #0123 ~*
    save: [900 1, 60 10]
  nodes:
    redis-slave-1: { config: { maxmemory: 1gb } }
sentinel:
  config: { notification-script: /bin/page }
durability: fenced
`;
  const rows = listEffectiveSettings(parseTopology(text, "/srv/vedette.yaml", "vedette.yaml"));
  const findRows = (key: string) =>
    rows.filter((candidate) => candidate.key === key).map((r) => `${r.value} | ${r.origin}`);

  it.each([
    ["name", "shop | vedette.yaml:1:1"],
    ["sentinel.quorum", "2 | derived: a majority of 3"],
    ["sentinel.downAfter", "5s | default"],
    ["redis.config.maxmemory-policy", "noeviction | profile store"],
    ["durability", "fenced | vedette.yaml:13:1"],
    ["redis.config.min-replicas-max-lag", "3 | durability fenced"],
    ["redis.config.save", "900 1, 60 10 | vedette.yaml:8:5"],
    ["redis.nodes.redis-slave-1.config.maxmemory", "1gb | vedette.yaml:10:32"],
    ["redis.nodes.redis-master.config.maxmemory", "256mb | default"],
    ["redis.nodes.redis-slave-1.port", "7001 | vedette.yaml:5:3"],
    ["redis.nodes.redis-master.bind", "127.0.0.1 | derived: inherited from bind"],
    ["sentinel.config.notification-script", "/bin/page | vedette.yaml:12:13"],
    ["security.passwordFile", "/srv/pw | vedette.yaml:3:13"],
  ])("shows the value and origin of %s", (key, expected) => expect(findRows(key)).toEqual([expected]));

  it("shows disabled settings and zero durations with their position in the file", () => {
    const file = "monitoring: { grafana: off, alerts: { RedisNodeDown: off, RedisEvicting: { for: 0s } } }";
    const settings = listEffectiveSettings(parseTopology(file, "/srv/vedette.yaml", "vedette.yaml"));
    expect(settings.filter(({ origin }) => origin.startsWith("vedette.yaml"))).toEqual([
      { key: "monitoring", value: "on", origin: "vedette.yaml:1:1" },
      { key: "monitoring.grafana", value: "off", origin: "vedette.yaml:1:15" },
      { key: "monitoring.alerts.RedisNodeDown", value: "off", origin: "vedette.yaml:1:39" },
      { key: "monitoring.alerts.RedisEvicting.for", value: "0ms", origin: "vedette.yaml:1:76" },
    ]);
  });

  it("lists each key once and hides values that may contain a secret", () => {
    expect(new Set(rows.map(({ key }) => key)).size).toBe(rows.length);
    expect(findRows("redis.config.user")).toEqual(["(hidden) | vedette.yaml:7:5"]);
    expect(JSON.stringify(rows)).not.toContain("0123");
  });

  it("reports only default and derived origins when there is no configuration file", () => {
    const origins = new Set(
      listEffectiveSettings(loadTopology(null, "/x")).map((r) => r.origin.split(":")[0]),
    );
    expect(origins).toEqual(new Set(["default", "derived", "durability fenced"]));
  });
});

it("shows only the scheme and host of an alert webhook URL", () => {
  const text =
    "monitoring: { alertmanager: { webhook: 'https://user:pw@chat.example/hooks/T0K3N?key=hush' } }";
  const output = JSON.stringify(
    listEffectiveSettings(parseTopology(text, "/srv/vedette.yaml", "vedette.yaml")),
  );
  expect(output).toContain("https://chat.example/...");
  for (const secret of ["pw@", "T0K3N", "hush"]) expect(output).not.toContain(secret);
});
