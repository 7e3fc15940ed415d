import { describe, expect, it } from "vitest";
import { renderAlertmanagerConfig } from "../render/monitoring/alertmanager-config.ts";
import { parseTopology } from "./load-topology.ts";
import { listAuxServices, hasNodeOrAuxService } from "./aux-services.ts";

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
