import * as z from "zod";
import { ALERT_NAMES, ALERTS, type AlertDefault, type AlertName } from "./alerts.ts";
import { withoutDefault, defaulted, duration, file, key, port, required, size, type Key } from "./keys.ts";
import { maybe, section, shownWhenOn, switchable, type ValuesOf } from "./sections.ts";
import { must, text } from "./shapes.ts";
import { formatDuration } from "./units.ts";

import * as shapes from "./shapes.ts";

/** Between two scrapes where no Prometheus of ours makes them: ms. */
export const SCRAPE_MS = 15_000;

const prometheus = section({
  port: port(9092, "Prometheus' port"),
  /** Between two evaluations of the rules, too. */
  scrapeMs: duration("scrapeInterval", formatDuration(SCRAPE_MS), "Between two scrapes"),
  retentionMs: duration("retention", "15d", "How long figures are kept"),
  maxBytes: size("maxSize", "1gb", "How much disk they may take"),
});

const GRAFANA = {
  port: port(3001, "Grafana's port"),
  passwordFile: file("Holds the administrator's password; one is generated", "generated"),
};
export type GrafanaSettings = ValuesOf<typeof GRAFANA>;

const address = () => text("an e-mail address", /^\S+@\S+$/);
const smarthost = () =>
  text("a host with its port, host:port", /^[^\s:]\S*:\d+$/).refine(
    (host) => Number(host.split(":").at(-1)) <= 65_535,
    must("have a port up to 65535"),
  );
const link = () => {
  const what = "a link that begins with http";
  return text(what, /^https?:\/\/\S+$/).refine((given) => URL.canParse(given), must(`be ${what}`));
};

const ALERTMANAGER = {
  port: port(9093, "Alertmanager's port"),
  webhook: withoutDefault(link, "Where alerts are posted as JSON"),
  webhookFile: file("Holds such a link, where it is a secret"),
  email: maybe(
    section({
      to: required(address, "The recipient of alerts"),
      from: required(address, "The sender of alerts"),
      smarthost: required(smarthost, "The mail server, host:port"),
      username: withoutDefault(() => text("a name", /^.+$/), "For the mail server"),
      passwordFile: file("Holds the mail server's password"),
    }),
  ),
  slack: maybe(
    section({
      channel: required(() => text("a channel such as #redis", /^[#@]\S+$/), "Where alerts are posted"),
      urlFile: required(
        () => shapes.path("a file"),
        "Holds the link of Slack's incoming webhook",
        (written, path, values) => values.path(path, written, ""),
      ),
    }),
  ),
};
export type AlertmanagerSettings = ValuesOf<typeof ALERTMANAGER>;

const alertmanager: Key<AlertmanagerSettings | null> = {
  ...switchable(section(ALERTMANAGER), "off"),
  rows: (value, path) =>
    value === null
      ? [[path, "off"]]
      : [
          [`${path}.port`, String(value.port)],
          [`${path}.webhook`, webhookOf(value)],
        ],
};

/** Such links often end in what is as good as a password. */
function webhookOf({ webhook, webhookFile }: AlertmanagerSettings): string {
  if (webhook === null) return webhookFile === null ? "none" : `in ${webhookFile}`;
  return URL.canParse(webhook) ? `${new URL(webhook).origin}/... (hidden)` : "(hidden)";
}

function alertKey({ forMs, threshold }: AlertDefault) {
  const compared = key<number, number | null>(
    () => z.number(must("be a number")).positive(must("be more than 0")),
    "The threshold that its value is compared with",
    (written, path, values) => (threshold === null ? null : values.pick(path, written, threshold)),
  );
  const hold = key<string, number>(
    shapes.duration,
    "How long its condition must hold",
    (written, path, values) =>
      written === "0s" ? values.pick(path, 0, forMs) : values.duration(path, written, forMs),
    formatDuration,
  );
  return switchable(
    section({
      forMs: { ...hold, name: "for" },
      threshold: threshold === null ? { ...compared, rows: () => [] } : compared,
    }),
    "on",
  );
}

/** A port that stands alone in a section of its own. */
function portOf(name: string, fallback: number, about: string): Key<number> {
  const alone = section({ port: port(fallback, about) });
  return {
    name,
    shape: () => alone.shape(),
    read: (written, path, values) => alone.read(written, path, values).port,
    rows: (value, path) => alone.rows({ port: value }, path),
  };
}

function pace() {
  const message = must("be a number from 0.01 to 10");
  return z.number(message).min(0.01, message).max(10, message);
}

const KEYS = {
  exporterPort: portOf("exporters", 9121, "The first exporter's; the others take the next ones"),
  prometheus: switchable(prometheus, "on"),
  grafana: switchable(section(GRAFANA), "on"),
  alertmanager,
  stewardPort: portOf("steward", 9120, "Where the steward tells its figures"),
  alerts: section(
    Object.fromEntries(ALERT_NAMES.map((name) => [name, alertKey(ALERTS[name])])) as Record<
      AlertName,
      ReturnType<typeof alertKey>
    >,
    "Settings of single alerts",
  ),
  pace: defaulted(
    pace,
    1,
    "Multiplies every span of time in the rules and between scrapes, to try alerts out",
  ),
  runbooks: defaulted(
    () => text("a link or a path without spaces", /^\S+$/),
    "docs/runbooks",
    "Where the pages are that alerts link to, before /AlertName.md",
  ),
};

/** The settings of the monitoring that watches the cluster from beside it. */
export type Monitoring = ValuesOf<typeof KEYS>;

export const MONITORING = shownWhenOn(switchable(section(KEYS), "on", "Monitoring of the cluster; on"));

/** Files with what Alertmanager authenticates with: absolute paths. */
export function secretFiles({ alertmanager }: Monitoring): string[] {
  const { webhookFile = null, email = null, slack = null } = alertmanager ?? {};
  return [webhookFile ?? [], email?.passwordFile ?? [], slack?.urlFile ?? []].flat();
}

/** One way on which Alertmanager tells people. */
export interface Way {
  /** As Alertmanager's log has it: kind and place among those of its kind. */
  id: `${WayKind}[${number}]`;
  kind: WayKind;
  /** For people; never with what is as good as a password. */
  name: string;
}

/** As the label `integration` of Alertmanager's figures has it. */
export type WayKind = "webhook" | "email" | "slack";

/** All ways that a topology has, each kind in the order in which alertmanager.yml has them. */
export function waysOf({ webhook, webhookFile, email, slack }: AlertmanagerSettings): Way[] {
  const webhooks = [
    ...(webhook === null ? [] : [`the webhook at ${new URL(webhook).host}`]),
    ...(webhookFile === null ? [] : [`the webhook in ${webhookFile}`]),
  ];
  return [
    ...webhooks.map((name, at): Way => ({ id: `webhook[${at}]`, kind: "webhook", name })),
    ...(email === null ? [] : [{ id: "email[0]", kind: "email", name: email.to } as const]),
    ...(slack === null
      ? []
      : [{ id: "slack[0]", kind: "slack", name: `${slack.channel} in Slack` } as const]),
  ];
}
