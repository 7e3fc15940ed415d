import * as z from "zod";
import { listReceiverFiles, RECEIVERS_KEY } from "./alert-receivers.ts";
import { ALERT_NAMES, ALERT_DEFAULTS, type AlertDefault, type AlertName } from "./alert-defaults.ts";
import {
  defineNullableKey,
  defineOptionalKey,
  keyWithDefault,
  defineDurationKey,
  defineFileKey,
  defineConfigKey,
  definePortKey,
  defineRequiredKey,
  defineSizeKey,
  type ConfigKey,
} from "../config-keys.ts";
import {
  optionalSection,
  defineSection,
  withOnRowInConfigShow,
  onOffConfigSection,
  type ResolvedConfigValues,
} from "./config-sections.ts";
import { zodRequirementError, stringSchema } from "../value-schemas.ts";
import { isIpAddress } from "../names-and-addresses.ts";
import { formatDuration, parseDuration } from "../../base/units.ts";

import * as shapes from "../value-schemas.ts";

/**
 * The default scrape interval in ms. It is also assumed when Vedette does not run Prometheus. A write outage
 * waits for one scrape and one rule evaluation, and must page within 30 s.
 */
export const DEFAULT_SCRAPE_INTERVAL_MS = 5_000;

const prometheusSection = defineSection({
  port: definePortKey(9092, "The Prometheus port"),
  /** The scrape interval, which is also the rule evaluation interval. */
  scrapeMs: defineDurationKey(
    "scrapeInterval",
    formatDuration(DEFAULT_SCRAPE_INTERVAL_MS),
    "The interval between scrapes",
  ),
  retentionMs: defineDurationKey("retention", "15d", "How long metrics are kept"),
  maxBytes: defineSizeKey("maxSize", "1gb", "The maximum disk space for metrics"),
});

const GRAFANA_KEYS = {
  port: definePortKey(3001, "The Grafana port"),
  passwordFile: defineFileKey("A file with the Grafana admin password; default: generated", "generated"),
};
export type GrafanaSettings = ResolvedConfigValues<typeof GRAFANA_KEYS>;

const emailSchema = () => stringSchema("an email address", /^\S+@\S+$/);
const smarthostSchema = () =>
  stringSchema("an address in the form host:port", /^[^\s:]\S*:\d+$/).refine(
    (host) => Number(host.split(":").at(-1)) <= 65_535,
    zodRequirementError("have a port no higher than 65535"),
  );
const httpUrlSchema = () => {
  const description = "an http:// or https:// URL";
  const pattern = /^https?:\/\/\S+$/;
  return stringSchema(description, pattern).refine(
    // A value that does not match the pattern already has this error.
    (url) => !pattern.test(url) || URL.canParse(url),
    zodRequirementError(`be ${description}`),
  );
};

const ALERTMANAGER_KEYS = {
  port: definePortKey(9093, "The Alertmanager port"),
  webhook: defineNullableKey(httpUrlSchema, "The URL to which alerts are posted as JSON"),
  webhookFile: defineFileKey("A file with the webhook URL, for a URL that contains a secret"),
  email: optionalSection(
    defineSection(
      {
        to: defineRequiredKey(emailSchema, "The recipient of alerts"),
        from: defineRequiredKey(emailSchema, "The sender of alerts"),
        smarthost: defineRequiredKey(smarthostSchema, "The SMTP server, as host:port"),
        username: defineNullableKey(() => stringSchema("a user name", /^.+$/), "The SMTP user name"),
        passwordFile: defineFileKey("A file with the SMTP password"),
      },
      "Send alerts by email",
    ),
  ),
  slack: optionalSection(
    defineSection(
      {
        channel: defineRequiredKey(
          () => stringSchema("a channel such as #redis", /^[#@]\S+$/),
          "The Slack channel to which alerts are posted",
        ),
        urlFile: defineRequiredKey(
          () => shapes.pathSchema("a file"),
          "A file with the Slack incoming webhook URL",
          (raw, path, values) => values.resolvePath(path, raw, ""),
        ),
      },
      "Send alerts to Slack",
    ),
  ),
  receivers: RECEIVERS_KEY,
  heartbeatFile: defineFileKey(
    "A file with the URL of a dead man's switch, which receives a POST request every minute",
  ),
};
export type AlertmanagerSettings = ResolvedConfigValues<typeof ALERTMANAGER_KEYS>;

const alertmanagerKey: ConfigKey<AlertmanagerSettings | null> = {
  ...onOffConfigSection(
    defineSection(ALERTMANAGER_KEYS),
    "off",
    "Alertmanager, which delivers alerts to receivers; default: off",
  ),
  toRows: (value, path) =>
    value === null
      ? [[path, "off"]]
      : [
          [`${path}.port`, String(value.port)],
          [`${path}.webhook`, describeWebhook(value)],
        ],
};

/**
 * Describes the webhook for display. Only the URL's origin is shown, because the rest often contains a secret
 * token.
 */
function describeWebhook({ webhook, webhookFile }: AlertmanagerSettings): string {
  if (webhook === null) return webhookFile === null ? "none" : `in ${webhookFile}`;
  return URL.canParse(webhook) ? `${new URL(webhook).origin}/... (hidden)` : "(hidden)";
}

function alertKey({ forMs, threshold }: AlertDefault) {
  const thresholdKey = defineConfigKey<number, number | null>(
    () => z.number(zodRequirementError("be a number")).positive(zodRequirementError("be greater than 0")),
    "The threshold at which the alert fires, if the alert has one; default: depends on the alert",
    (raw, path, values) => (threshold === null ? null : values.resolve(path, raw, threshold)),
  );
  const forKey = defineConfigKey<string, number>(
    shapes.durationSchema,
    "How long the condition must hold before the alert fires; default: depends on the alert",
    (raw, path, values) =>
      parseDuration(raw ?? "") === 0
        ? values.resolve(path, 0, forMs)
        : values.resolveDuration(path, raw, forMs),
    formatDuration,
  );
  const section = onOffConfigSection(
    defineSection({
      forMs: { ...forKey, name: "for" },
      threshold: threshold === null ? { ...thresholdKey, toRows: () => [] } : thresholdKey,
    }),
    "on",
    "Enables, disables or tunes this alert; default: on, except that a cache has no alerts for full memory",
  );
  return {
    ...section,
    read(...args: Parameters<typeof section.read>) {
      const settings = section.read(...args);
      /** `isExplicit` is true if the file names the alert. */
      return settings && { ...settings, isExplicit: args[0] != null };
    },
  };
}

/** Defines a section that contains only `port` and resolves to that number. */
function portSectionKey(name: string, fallback: number, description: string): ConfigKey<number> {
  const portSection = defineSection({ port: definePortKey(fallback, description) });
  return {
    name,
    createSchema: (raw) => portSection.createSchema(raw),
    read: (raw, path, values) => portSection.read(raw, path, values).port,
    toRows: (value, path) => portSection.toRows({ port: value }, path),
  };
}

function timeScaleSchema() {
  const message = zodRequirementError("be a number from 0.01 to 10");
  return z.number(message).min(0.01, message).max(10, message);
}

const KEYS = {
  exporterPort: portSectionKey(
    "exporters",
    9121,
    "The port of the first exporter (the others use the following ports)",
  ),
  prometheus: onOffConfigSection(
    prometheusSection,
    "on",
    "Prometheus, which stores metrics and evaluates alerts; default: on",
  ),
  grafana: onOffConfigSection(
    defineSection(GRAFANA_KEYS),
    "on",
    "Grafana, which shows the dashboards; default: on",
  ),
  alertmanager: alertmanagerKey,
  supervisorPort: portSectionKey("supervisor", 9120, "The port of the supervisor's metrics endpoint"),
  metricsBind: defineNullableKey(
    () => stringSchema("an IP address", isIpAddress),
    "An address on which the supervisor's port serves its own and the exporters' metrics to other hosts, with a bearer token; default: none, or with hosts each host's own",
    (address) => address ?? "none",
  ),
  alerts: defineSection(
    Object.fromEntries(ALERT_NAMES.map((name) => [name, alertKey(ALERT_DEFAULTS[name])])) as Record<
      AlertName,
      ReturnType<typeof alertKey>
    >,
    "Overrides for individual alerts",
  ),
  timeScale: keyWithDefault(
    timeScaleSchema,
    1,
    "Multiplies the scrape interval and every duration in the rules, for testing alerts",
  ),
  runbooks: defineOptionalKey(
    // The URL becomes part of a Prometheus template, and a file name is appended to it.
    () => stringSchema("an http:// or https:// URL without a query", /^https?:\/\/[^\s"{}?#]+$/),
    "served by Prometheus",
    "The URL of runbooks/ in your published copy of docs/ (each alert links to a page under it, such as master-down.md)",
  ),
};

/** The settings of the monitoring stack: exporters, Prometheus, Grafana and Alertmanager. */
export type MonitoringSettings = ResolvedConfigValues<typeof KEYS>;

export const MONITORING_SECTION = withOnRowInConfigShow(
  onOffConfigSection(defineSection(KEYS), "on", "The monitoring services; default: on"),
);

/** Returns the absolute paths of the files that hold Alertmanager's credentials. */
export function listAlertmanagerSecretFiles({ alertmanager }: MonitoringSettings): string[] {
  const {
    webhookFile = null,
    email = null,
    slack = null,
    heartbeatFile = null,
    receivers = [],
  } = alertmanager ?? {};
  const files = [
    webhookFile,
    email?.passwordFile,
    slack?.urlFile,
    heartbeatFile,
    ...listReceiverFiles(receivers),
  ];
  return [...new Set(files.filter((file) => file != null))];
}

/** One channel through which Alertmanager sends notifications. */
export interface AlertChannel {
  /** The integration's name in Alertmanager's log: its kind and its index among those of that kind. */
  id: `${AlertChannelKind}[${number}]`;
  kind: AlertChannelKind;
  /** A display name, which never contains a secret. */
  name: string;
}

/** The value of the `integration` label in Alertmanager's metrics, such as `webhook` or `pagerduty`. */
export type AlertChannelKind = string;

/**
 * The integration that sends the heartbeat; it posts JSON to any URL. Alertmanager counts deliveries only by integration, so
 * the successes of a heartbeat webhook would hide the failures of the other webhooks.
 */
export const HEARTBEAT_KIND = "discord";

/** Returns the configured notification channels. Within each kind, the order matches alertmanager.yml. */
export function listAlertChannels({
  webhook,
  webhookFile,
  email,
  slack,
  receivers,
}: AlertmanagerSettings): AlertChannel[] {
  const channels = [
    ...(webhook === null ? [] : [{ kind: "webhook", name: `the webhook at ${new URL(webhook).host}` }]),
    ...(webhookFile === null ? [] : [{ kind: "webhook", name: `the webhook in ${webhookFile}` }]),
    ...(email === null ? [] : [{ kind: "email", name: email.to }]),
    ...(slack === null ? [] : [{ kind: "slack", name: `the Slack channel ${slack.channel}` }]),
    ...receivers.map(({ kind, key }) => ({ kind, name: key.slice(key.lastIndexOf(".") + 1) })),
  ];
  return channels.map((channel) => {
    const index = channels.filter(({ kind }) => kind === channel.kind).indexOf(channel);
    return { id: `${channel.kind}[${index}]`, ...channel };
  });
}
