/**
 * The default container images. The Compose file and the configuration template are generated from this
 * definition, and tests check the Helm chart and the Dockerfile against it.
 *
 * Tags are pinned, because a moving tag would replace the servers of a running cluster. Update them together
 * with the minimum versions that `vedette doctor` checks.
 */

export const ENGINE_IMAGES = {
  redis: "redis:8.12.2",
  valkey: "valkey/valkey:9.2.2",
} as const;

/**
 * The default images of the auxiliary services. The alert rules and dashboards were written for these release
 * lines.
 */
export const AUX_SERVICE_IMAGES = {
  proxy: "haproxy:3.4.11",
  exporter: "oliver006/redis_exporter:v1.101.1-alpine",
  prometheus: "prom/prometheus:v3.17.0",
  alertmanager: "prom/alertmanager:v0.35.1",
  grafana: "grafana/grafana:13.4.1",
} as const;

/**
 * The Node.js image that runs Vedette in containers. On a host, Vedette also supports older versions
 * (`engines` in package.json).
 */
export const NODEJS_IMAGE = "node:26.15.1-bookworm-slim";
