import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { describeRemovedProtections, listProtections } from "./protections.ts";

const parse = (yaml: string) => parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml").topology;
const describeEdit = (from: string, to: string) =>
  describeRemovedProtections(listProtections(parse(from)), parse(to));
const ALERTING = "monitoring: { alertmanager: { webhook: 'https://example.com/alerts' } }";

it.each([
  [
    ALERTING,
    "monitoring: { prometheus: off, grafana: off }",
    /: alerting \(\S+\), alert notifications \(\S+\)$/,
  ],
  [ALERTING, "monitoring: off", /: metrics \(\S+\), alerting \(\S+\), alert notifications \(\S+\)$/],
  ["", "monitoring: { alerts: { RedisNoMaster: off } }", /: the alert RedisNoMaster$/],
  [
    "backup: { schedule: '0 2 * * *', pointInTime: true }",
    "backup: { schedule: off }",
    /scheduled backups.*point-in-time recovery/,
  ],
  ["backup: { s3: { url: 's3://bucket' } }", "", /backups in S3/],
  ["security: on", "security: off", /authentication.*TLS/],
  ["", "redis: { replicas: 0 }", /a replica that can be promoted/],
  ["", "redis: { config: { appendonly: no } }", /the AOF/],
  ["", "failover: { onCrash: off }", /failover after a crash/],
])("reports the edit from %j to %j only in production", (from, to, expected) => {
  expect(describeEdit(`production: true\n${from}`, `production: true\n${to}`)).toMatch(expected);
  expect(describeEdit(from, to)).toBeNull();
  expect(describeEdit(`production: true\n${to}`, `production: true\n${from}`)).toBeNull();
});

it("reports an edit that also removes the production flag", () => {
  expect(describeEdit(`production: true\n${ALERTING}`, "")).toMatch(/production: true, alert notifications/);
});
