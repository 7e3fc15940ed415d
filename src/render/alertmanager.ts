import { createHash } from "node:crypto";
import { Document } from "yaml";
import { encodeBase64, hashSync } from "bcryptjs";
import { isLoopback } from "../topology/names.ts";
import type { AlertmanagerSettings } from "../topology/monitoring.ts";
import { formatPromDuration } from "./rule-spans.ts";

/** Where Alertmanager finds files with secrets: on this machine where the topology says, elsewhere in a container. */
export type SecretPathResolver = (file: string) => string;

/** A link that is a secret. Alertmanager reads one from a file since 0.26; older ones must have it in their configuration. */
export type SecretUrlResolver = (file: string) => { url: string } | { url_file: string };

/** The proxy on the way to a link, which is in a file where it is a secret: `http_config` of who is told there. */
export type HttpProxyResolver = (target: { url: string } | { file: string }) => {
  http_config?: { proxy_url: string };
};

/** As whom people and Prometheus come to Alertmanager. */
export const ALERTMANAGER_USER = "vedette";

/** The alert of `vedette alerts --test`, and the receiver that it goes to: all people, of its beginning alone. */
export const TEST_ALERT_NAME = "VedetteTest";
export const TEST_RECEIVER = "test";

/**
 * The web configuration of Alertmanager. Whoever may ask it may silence every alert, and reads in its configuration where alerts
 * go: on a machine with other users that is not for all who can reach the port.
 */
export function renderAlertmanagerWebConfig(password: string): string {
  const salt = createHash("sha256").update(`salt ${password}`).digest().subarray(0, 16);
  return new Document({
    basic_auth_users: { [ALERTMANAGER_USER]: hashWithBcrypt(password, salt) },
  }).toString();
}

/**
 * alertmanager.yml: everything but information goes to everybody that the topology names; what is grave is repeated every hour,
 * the rest twice a day. Secrets stay in their files.
 */
export function renderAlertmanagerConfig(
  settings: AlertmanagerSettings,
  timeScale: number,
  {
    resolveSecretPath,
    resolveSecretUrl,
    resolveHttpProxy,
  }: {
    resolveSecretPath: SecretPathResolver;
    resolveSecretUrl: SecretUrlResolver;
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
  // In the order of `waysOf`.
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
      receiver: "people",
      group_by: ["cluster", "alertname"],
      group_wait: formatPromDuration(10_000 * timeScale),
      group_interval: formatPromDuration(60_000 * timeScale),
      repeat_interval: "12h",
      routes: [
        {
          receiver: TEST_RECEIVER,
          matchers: [`alertname="${TEST_ALERT_NAME}"`],
          group_by: ["..."],
          group_wait: "0s",
          group_interval: "10s",
        },
        // An alert about something that somebody asked for, or that is well again: `vedette alerts` shows it to those who look.
        { receiver: "nobody", matchers: ['severity="info"'] },
        { receiver: "people", matchers: ['severity="critical"'], repeat_interval: "1h" },
      ],
    },
    // A node that is down explains why it has no replicas and no link.
    inhibit_rules: [
      {
        source_matchers: ['alertname="RedisNoMaster"'],
        target_matchers: ['alertname=~"RedisReplicaLinkDown|RedisNodeDown|VedetteFindingError"'],
        equal: ["cluster"],
      },
    ],
    receivers: [
      { name: "nobody" },
      createReceiver("people", { send_resolved: true }),
      createReceiver(TEST_RECEIVER, { send_resolved: false }),
    ],
  });
  doc.commentBefore = " Rendered from the topology file: changes are made there.";
  return doc.toString({ lineWidth: 0 });
}

function createEmailConfig(
  { to, from, smarthost, username, passwordFile }: NonNullable<AlertmanagerSettings["email"]>,
  resolveSecretPath: SecretPathResolver,
) {
  return {
    to,
    from,
    smarthost,
    // A relay of this machine has no certificate, and nobody listens on the way to it.
    ...(isLoopback(smarthost.replace(/:\d+$/, "")) && { require_tls: false }),
    ...(username !== null && { auth_username: username }),
    ...(passwordFile !== null && { auth_password_file: resolveSecretPath(passwordFile) }),
  };
}

function createSlackConfig(
  { channel, urlFile }: NonNullable<AlertmanagerSettings["slack"]>,
  resolveSecretPath: SecretPathResolver,
) {
  return {
    channel,
    api_url_file: resolveSecretPath(urlFile),
    title: "{{ .CommonLabels.alertname }} ({{ .CommonLabels.cluster }}, {{ .Status }})",
    text: "{{ range .Alerts }}{{ .Annotations.summary }}\n{{ .Annotations.runbook_url }}\n{{ end }}",
  };
}

/** 16 rounds, for long passwords that are generated: too little for one that a person has thought of. */
const BCRYPT_COST = "04";

/**
 * A password as Prometheus' programs want it in their web configuration. The salt (16 bytes) comes from the caller, so that the same
 * password gives the same file.
 */
export function hashWithBcrypt(password: string, salt: Uint8Array): string {
  return hashSync(password, `$2b$${BCRYPT_COST}$${encodeBase64([...salt], salt.length)}`);
}
