import { createHash } from "node:crypto";
import { Document } from "yaml";
import { encodeBase64, hashSync } from "bcryptjs";
import { isLoopback } from "../../config/names-and-addresses.ts";
import type { AlertmanagerSettings } from "../../config/settings/monitoring-settings.ts";
import { buildAlertmanagerInhibitRules } from "./inhibit-rules.ts";
import { ALERTMANAGER_USER } from "./monitoring-args.ts";
import { formatPromDuration } from "./rule-timing.ts";

/**
 * Maps a secret file from the configuration to the path at which Alertmanager reads it. The two differ in a
 * container.
 */
export type AlertSecretPathResolver = (file: string) => string;

/**
 * Returns the Alertmanager setting for a secret URL that is stored in a file. Alertmanager supports
 * `url_file` since 0.26; older versions need the URL inline.
 */
export type AlertSecretUrlResolver = (file: string) => { url: string } | { url_file: string };

/**
 * Returns a receiver's `http_config` with the HTTP proxy for its URL, if one applies. A secret URL is given
 * as the file that contains it.
 */
export type HttpProxyResolver = (target: { url: string } | { file: string }) => {
  http_config?: { proxy_url: string };
};

/**
 * The alert that `vedette alerts --test` sends. Its receiver notifies every configured destination when it
 * fires, but not when it resolves.
 */
export const TEST_ALERT_NAME = "VedetteTest";
export const TEST_ALERT_RECEIVER = "test";

/**
 * Renders Alertmanager's web configuration, which enables basic authentication. Without it, any local user
 * who can reach the port could silence alerts and read their destinations.
 */
export function renderAlertmanagerWebConfig(password: string): string {
  const salt = createHash("sha256").update(`salt ${password}`).digest().subarray(0, 16);
  return new Document({
    basic_auth_users: { [ALERTMANAGER_USER]: hashWithBcrypt(password, salt) },
  }).toString();
}

/**
 * Renders `alertmanager.yml`. All alerts except `info` go to every configured destination. Critical alerts
 * repeat hourly and the others every 12 hours. Secrets are referenced by file where Alertmanager supports it.
 */
export function renderAlertmanagerConfig(
  settings: AlertmanagerSettings,
  timeScale: number,
  {
    resolveSecretPath,
    resolveSecretUrl,
    resolveHttpProxy,
  }: {
    resolveSecretPath: AlertSecretPathResolver;
    resolveSecretUrl: AlertSecretUrlResolver;
    resolveHttpProxy: HttpProxyResolver;
  },
): string {
  const webhooks = [
    ...(settings.webhook === null
      ? []
      : [{ url: settings.webhook, ...resolveHttpProxy({ url: settings.webhook }) }]),
    ...(settings.webhookFile === null
      ? []
      : [{ ...resolveSecretUrl(settings.webhookFile), ...resolveHttpProxy({ file: settings.webhookFile }) }]),
  ];
  // Keep the integrations in the order of `listAlertChannels`.
  const createReceiver = (name: string, notifyOptions: { send_resolved: boolean }) => ({
    name,
    ...(webhooks.length > 0 && {
      webhook_configs: webhooks.map((webhook) => ({ ...webhook, ...notifyOptions })),
    }),
    ...(settings.email !== null && {
      email_configs: [{ ...createEmailConfig(settings.email, resolveSecretPath), ...notifyOptions }],
    }),
    ...(settings.slack !== null && {
      slack_configs: [
        {
          ...createSlackConfig(settings.slack, resolveSecretPath),
          ...resolveHttpProxy({ file: settings.slack.urlFile }),
          ...notifyOptions,
        },
      ],
    }),
  });
  const doc = new Document({
    route: {
      receiver: "operators",
      group_by: ["cluster", "alertname"],
      group_wait: formatPromDuration(10_000 * timeScale),
      group_interval: formatPromDuration(60_000 * timeScale),
      repeat_interval: "12h",
      routes: [
        {
          receiver: TEST_ALERT_RECEIVER,
          matchers: [`alertname="${TEST_ALERT_NAME}"`],
          group_by: ["..."],
          group_wait: "0s",
          group_interval: "10s",
        },
        // Informational alerts report requested actions or recoveries. They send no notification and appear
        // only in `vedette alerts`.
        { receiver: "discard", matchers: ['severity="info"'] },
        // `group_wait` collects similar alerts and lets inhibition take effect. A write outage needs neither.
        {
          receiver: "operators",
          matchers: ['alertname="RedisWritesFailing"'],
          group_wait: "0s",
          repeat_interval: "1h",
        },
        { receiver: "operators", matchers: ['severity="critical"'], repeat_interval: "1h" },
      ],
    },
    inhibit_rules: buildAlertmanagerInhibitRules(),
    receivers: [
      { name: "discard" },
      createReceiver("operators", { send_resolved: true }),
      createReceiver(TEST_ALERT_RECEIVER, { send_resolved: false }),
    ],
  });
  doc.commentBefore = " Generated from vedette.yaml. Edit that file instead of this one.";
  return doc.toString({ lineWidth: 0 });
}

function createEmailConfig(
  { to, from, smarthost, username, passwordFile }: NonNullable<AlertmanagerSettings["email"]>,
  resolveSecretPath: AlertSecretPathResolver,
) {
  return {
    to,
    from,
    smarthost,
    // A local mail relay has no certificate, and loopback traffic cannot be intercepted on the network.
    ...(isLoopback(smarthost.replace(/:\d+$/, "")) && { require_tls: false }),
    ...(username !== null && { auth_username: username }),
    ...(passwordFile !== null && { auth_password_file: resolveSecretPath(passwordFile) }),
  };
}

function createSlackConfig(
  { channel, urlFile }: NonNullable<AlertmanagerSettings["slack"]>,
  resolveSecretPath: AlertSecretPathResolver,
) {
  return {
    channel,
    api_url_file: resolveSecretPath(urlFile),
    title: "{{ .CommonLabels.alertname }} ({{ .CommonLabels.cluster }}, {{ .Status }})",
    text: "{{ range .Alerts }}{{ .Annotations.summary }}\n{{ .Annotations.runbook_url }}\n{{ end }}",
  };
}

/**
 * The bcrypt cost (16 rounds). Sufficient for long generated passwords, but too low for passwords that people
 * choose.
 */
const BCRYPT_COST = "04";

/**
 * Hashes a password with bcrypt, as the web configurations of Prometheus and Alertmanager require. The caller
 * supplies the 16-byte salt, so the same password always produces the same file.
 */
export function hashWithBcrypt(password: string, salt: Uint8Array): string {
  return hashSync(password, `$2b$${BCRYPT_COST}$${encodeBase64([...salt], salt.length)}`);
}
