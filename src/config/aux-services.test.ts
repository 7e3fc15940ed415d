import { describe, expect, it } from "vitest";
import { renderAlertmanagerConfig } from "../render/monitoring/alertmanager-config.ts";
import { parseTopology } from "./load-topology.ts";
import { listTopologyProblems } from "../../test/support/fixtures/topology-text.ts";
import {
  getAuxServiceUrl,
  hasNodeOrAuxService,
  listAuxServices,
  listLocalAuxServices,
  listMetricsBindAddresses,
} from "./aux-services.ts";

const load = (text: string) => parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml").topology;

describe("auxiliary services", () => {
  it("uses the default names and ports, with Sentinel exporters after data node exporters", () => {
    const services = listAuxServices(load(""));
    expect(services.map(({ id, port }) => `${id} ${port}`)).toEqual([
      "redis-console 6500",
      "redis-exporter-master 9121",
      "redis-exporter-slave-1 9122",
      "redis-exporter-slave-2 9123",
      "redis-exporter-slave-3 9124",
      "redis-exporter-sentinel-1 9125",
      "redis-exporter-sentinel-2 9126",
      "redis-exporter-sentinel-3 9127",
      "redis-prometheus 9092",
      "redis-grafana 3001",
    ]);
    expect(hasNodeOrAuxService(load(""), "redis-prometheus")).toBe(true);
  });

  it("omits the services that are disabled", () => {
    expect(listAuxServices(load("monitoring: off\nconsole: off"))).toEqual([]);
    const kinds = listAuxServices(load("monitoring: { prometheus: off, grafana: off }\nconsole: off")).map(
      ({ kind }) => kind,
    );
    expect(new Set(kinds)).toEqual(new Set(["exporter"]));
  });

  it.each([
    ["monitoring: { exporters: { port: 6379 } }", "use the same port"],
    ["monitoring: { exporters: { port: 65533 } }", "a port above the maximum"],
    ["monitoring: { supervisor: { port: 9092 } }", "use the same port"],
    ["console: { port: 6381 }", "redis-console and redis-slave-2 use the same port"],
    ["console: { bind: 10.0.0.5 }", "passwords would be sent in plaintext"],
    ["monitoring: { prometheus: { scrapeInterval: 5m } }", "must be between 250ms and 1m"],
    ["monitoring: { prometheus: { scrapeInterval: 5ms } }", "must be between 250ms and 1m"],
    ["monitoring: { prometheus: { scrapeInterval: 15 } }", "monitoring.prometheus.scrapeInterval: must be a"],
    ["monitoring: { prometheus: { retention: 400000d } }", "must be at most 3650d"],
    ['monitoring: { prometheus: { port: "9092" } }', "monitoring.prometheus.port: must be an integer"],
    ["monitoring: { prometeus: on }", "monitoring.prometeus: is not a known key in monitoring; did you mean"],
    [
      "monitoring: { alerts: { RedisMemoryHigh: { for: 10 } } }",
      "monitoring.alerts.RedisMemoryHigh.for: must",
    ],
    ["monitoring: { alerts: { RedisMemoryHigh: { threshold: 80 } } }", "a ratio between 0 and 1 (found 80)"],
    [
      "monitoring: { alertmanager: { email: { to: a@b } } }",
      "monitoring.alertmanager.email: requires from: an email",
    ],
    ["monitoring: { alertmanager: { webhook: 'http://[::bad' } }", "must be an http:// or https:// URL"],
    [
      "monitoring: { alertmanager: { email: { to: a@b, from: a@b, smarthost: 'm:99999' } } }",
      "a port no higher than 65535",
    ],
    ["monitoring: { alertmanager: on }", "has no receiver"],
    ["monitoring: { prometheus: off, grafana: on }", "requires Prometheus"],
    ["monitoring: { alerts: { RedisNoMaster: { threshold: 3 } } }", "this alert has no threshold"],
    ["monitoring: { alerts: { RedisNoMastr: off } }", "RedisNoMaster"],
    ["monitoring: { timeScale: 0 }", "from 0.01 to 10"],
    ["monitoring: 5", "must be on, off or a mapping"],
  ])("rejects %s", (text, problem) => {
    expect(() => load(text)).toThrow(problem);
  });

  it("reports a webhook without a scheme once", () => {
    const loadWebhook = () => load("monitoring: { alertmanager: { webhook: '127.0.0.1:25900' } }");
    expect(loadWebhook).toThrow("must be an http://");
    expect(loadWebhook).not.toThrow(/must be an http:.*must be an http:/s);
  });

  it("configures the Slack and email receivers and references their secrets by file path", () => {
    const text = `monitoring: { alertmanager: { slack: { channel: '#r', urlFile: url }, email: { to: a@b, from: c@d, smarthost: 'm:25', passwordFile: pw } } }`;
    const settings = load(text).monitoring?.alertmanager;
    if (settings == null) throw new Error("expected Alertmanager settings");
    const yaml = renderAlertmanagerConfig(settings, 1, {
      resolveSecretPath: (file) => file,
      resolveSecretUrl: (file) => ({ url_file: file }),
      resolveHttpProxy: (to) => ("file" in to ? { http_config: { proxy_url: `http://to.${to.file}` } } : {}),
    });
    expect(yaml).toContain("proxy_url: http://to./srv/app/url");
    expect(yaml).toContain("api_url_file: /srv/app/url");
    expect(yaml).toContain("auth_password_file: /srv/app/pw");
    expect(yaml).not.toContain("require_tls");
  });
});

describe("auxiliary services on plain hosts", () => {
  const HOSTS = `hosts:
  - { ssh: a, address: 10.0.0.1 }
  - { ssh: b, address: 203.0.113.2, bind: 10.0.0.2 }
  - { ssh: c, address: 10.0.0.3, witness: true }
`;

  it("runs only the exporters by default, on the same ports on every host", () => {
    expect(listAuxServices(load(HOSTS)).map(({ id, hostName, port }) => `${hostName} ${id} ${port}`)).toEqual(
      [
        "a redis-exporter-a 9121",
        "b redis-exporter-b 9121",
        "a redis-exporter-sentinel-a 9122",
        "b redis-exporter-sentinel-b 9122",
        "c redis-exporter-sentinel-c 9122",
      ],
    );
  });

  it("runs every other enabled service once on each host", () => {
    const topology = { ...load(`${HOSTS}proxy: on\nmonitoring: { prometheus: on }`), localHost: "c" };
    expect(listLocalAuxServices(topology).map(({ id }) => id)).toEqual([
      "redis-proxy-c",
      "redis-exporter-sentinel-c",
      "redis-prometheus-c",
    ]);
  });

  it("listens on a host's bind address, and gives clients its announced address", () => {
    const topology = { ...load(`${HOSTS}proxy: on`), localHost: "b" };
    expect(listMetricsBindAddresses(topology)).toEqual(["10.0.0.2"]);
    expect(getAuxServiceUrl(topology, listLocalAuxServices(topology)[0]!)).toBe("rediss://203.0.113.2:6400");
  });

  it.each([
    ["proxy: { bind: 10.0.0.1 }", "proxy.bind: applies to every host"],
    ["monitoring: { metricsBind: 10.0.0.1 }", "monitoring.metricsBind: applies to every host"],
    ["monitoring: { metricsBind: 127.0.0.1, prometheus: on }", "prevents each host's Prometheus"],
    [
      "monitoring: { supervisor: { port: 9122 } }",
      "the supervisor and redis-exporter-sentinel-a use the same port",
    ],
    ["console: { bind: 0.0.0.0 }", "console.bind: must be a loopback address"],
    ["proxy: { virtualIp: 10.0.0.2 }", "proxy.virtualIp: is the address of host b"],
    ["proxy: { virtualIp: 224.0.0.18 }", "must be a unicast address"],
    ["proxy: { virtualIp: 10.0.0.100/24 }", "must be an IPv4 address"],
  ])("rejects %s", (text, message) => {
    expect(listTopologyProblems(HOSTS + text)).toEqual([expect.stringContaining(message)]);
  });

  it("rejects a virtual IP without hosts", () => {
    expect(listTopologyProblems("proxy: { virtualIp: 10.0.0.100 }")).toEqual([
      expect.stringContaining("requires hosts"),
    ]);
  });
});
