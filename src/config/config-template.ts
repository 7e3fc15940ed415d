import { stringify } from "yaml";
import type { NAMING_SCHEMES } from "./names-and-addresses.ts";
import { deriveDistinctHostNames } from "./settings/host-settings.ts";
import type { RuntimeKind } from "./topology.ts";

type ProfileChoice = "default" | "cache" | "store";

interface TemplateOptions {
  /** The path of the JSON Schema for editors, relative to the configuration file; null if there is no portable one. */
  schemaPath: string | null;
  naming: (typeof NAMING_SCHEMES)[number];
  security: "default" | "on" | "off";
  profile?: ProfileChoice;
  runtime?: RuntimeKind | undefined;
}

/**
 * Returns the configuration file that `vedette init` writes.
 *
 * YAML forbids repeating a key, so the file sets as few keys as possible and a guide's snippet can be appended. Each
 * example is one line, so that it is valid when uncommented on its own.
 */
export function renderConfigTemplate({
  schemaPath,
  naming,
  security,
  profile = "default",
  runtime,
}: TemplateOptions): string {
  return `${renderHeader(schemaPath)}
# The data nodes' names: redis-1, redis-2 (numbered), or redis-master, redis-slave-1 (roles). A node keeps its name
# after a failover. Choose this before the first start.
naming: ${naming}

${NAME_EXAMPLE}

# By default, clients need a generated password. on adds TLS, and off lets every local user in. See docs/guides/security.md.
${security === "on" ? SECURITY_SECTION : security === "off" ? "security: off" : "# security: on"}

${renderDataSettings(profile)}

# The number of replicas, the first port, and any redis.conf directives.
# redis: { replicas: 3, port: 6379, config: { appendfsync: everysec } }
# The number of Sentinels, and the first port.
# sentinel: { count: 3, port: 26379 }

${runtime === undefined ? RUNTIME_EXAMPLE : `# Where the nodes run.\nruntime: ${runtime}`}

# By default, a cluster that is not a cache creates a backup every night. See docs/guides/backups.md.
# backup: { schedule: "0 */6 * * *" }

# Send alerts to a receiver. See docs/guides/monitoring.md.
# monitoring: { alertmanager: { webhook: "https://example.com/alerts" } }
`;
}

/** Returns the configuration file that `vedette init --runtime hosts` writes. */
export function renderHostsConfigTemplate(
  schemaPath: string | null,
  profile: ProfileChoice = "default",
): string {
  return `${renderHeader(schemaPath)}
${NAME_EXAMPLE}

# The SSH destinations of at least three hosts. Each runs one Sentinel and one data node, with authentication and TLS.
# See docs/guides/hosts.md.
hosts:
  - redis-a.example.com
  - redis-b.example.com
  - redis-c.example.com
# The SSH configuration file for reaching the hosts. By default, ssh reads ~/.ssh/config.
# sshConfig: ssh_config

${renderDataSettings(profile)}
`;
}

/** The values in the file of `vedette init --production`. Each runtime ignores those of the other one. */
export interface ProductionSettings {
  runtime: Extract<RuntimeKind, "hosts" | "kubernetes">;
  name: string;
  size: string;
  /** The base URL of the runbooks. */
  runbooks: string;
  /** SSH destinations. */
  hosts: readonly string[];
  /** The path of the file with the webhook's URL, which may be a secret. */
  webhookFile: string;
  /** The Vedette image for Kubernetes. */
  image: string;
  /** The S3 URL of the backup store. */
  store: string | null;
  /** The age public key for which backups are encrypted. */
  recipient: string | null;
  /** The path of the file with the URL of a dead man's switch, which may be a secret. */
  heartbeatFile: string | null;
}

/** Returns the configuration file that `vedette init --production` writes. It does not validate the settings. */
export function renderProductionConfig(settings: ProductionSettings, schemaPath: string | null): string {
  const { placement, decryption, alerting } = PRODUCTION_SECTIONS[settings.runtime](settings);
  return `${renderHeader(schemaPath)}
# Choose the name and the engine before the first start.
name: ${toYamlScalar(settings.name)}
# engine: valkey
production: true # a drill on this cluster requires you to type its name

${placement}

security: on # ACL users and TLS, with generated passwords and certificates
size: ${toYamlScalar(settings.size)} # the maxmemory of each node: dev (256mb), small (1gb), medium (4gb) or large (16gb)
profile: store # never evict keys
durability: fenced # a master without replicas rejects writes

backup:
  schedule: "0 2 * * *" # every night
  drill: "0 4 * * 0" # test a restore of the real data every week
  pointInTime: true # also archive every write
${renderBackupStore(settings.store)}
${settings.recipient === null ? NO_RECIPIENT_COMMENT : `  recipients:\n    - ${toYamlScalar(settings.recipient)}\n${decryption}`}

monitoring:
  runbooks: ${toYamlScalar(settings.runbooks)}
${alerting}
`;
}

const NO_RECIPIENT_COMMENT =
  "  # To encrypt the backups, list an age public key under `recipients`. See docs/guides/backups.md.";

function renderBackupStore(url: string | null): string {
  if (url === null)
    return `  # To survive the loss of the whole cluster, store the backups in S3. See docs/guides/backups.md.
  # s3: { url: "s3://my-backups/redis", region: eu-central-1 }`;
  return `  s3:
    url: ${toYamlScalar(url)} # keep this bucket at another site
    # region: eu-central-1
    # endpoint: https://s3.example.com # for a server other than Amazon S3`;
}

const PRODUCTION_SECTIONS: Record<
  ProductionSettings["runtime"],
  (settings: ProductionSettings) => { placement: string; decryption: string; alerting: string }
> = {
  hosts: ({ hosts, webhookFile, heartbeatFile }) => ({
    placement: `# Each host runs one data node and one Sentinel, on the address that accepts SSH. For another address, write
# { ssh: DESTINATION, address: 10.0.0.1 }. See docs/guides/hosts.md.
hosts:${formatHostEntries(hosts)}
# sshConfig: ssh_config`,
    decryption: `  # The weekly restore test needs the private key, which this line copies to every host. Without it, run
  # \`vedette test-restore --identity FILE\` yourself.
  # identityFile: ./backup.key`,
    alerting: `  prometheus: on # every host runs Prometheus and Alertmanager
  alertmanager:
    webhookFile: ${toYamlScalar(webhookFile)} # keep this file out of version control
    ${heartbeatFile === null ? "# heartbeatFile: ./heartbeat-url" : `heartbeatFile: ${toYamlScalar(heartbeatFile)}`} # the URL of a dead man's switch, which notices the loss of all hosts`,
  }),
  kubernetes: ({ image }) => ({
    placement: `# By default, Vedette uses kubectl's current context and namespace. See docs/guides/kubernetes.md.
runtime: kubernetes
kubernetes:
  vedetteImage: ${toYamlScalar(image)}
  # context: production
  # namespace: data
  # environmentSecret: backup-credentials # the credentials for backup.s3
  values: { podAntiAffinity: hard } # needs three Kubernetes nodes`,
    decryption:
      "  # The pods have no private key, so run the restore test yourself: `vedette test-restore --identity FILE`.",
    alerting: `  # Your Prometheus Operator must select the PodMonitor and the rules that Vedette creates.`,
  }),
};

function formatHostEntries(hosts: readonly string[]): string {
  const names = deriveDistinctHostNames(hosts);
  const entries = hosts.map((host, index) =>
    names === null
      ? toYamlScalar(host)
      : `{ ssh: ${JSON.stringify(host)}, name: ${JSON.stringify(names[index])} }`,
  );
  return entries.map((entry) => `\n  - ${entry}`).join("") || " []";
}

/** Formats a string as a YAML value on one line, with quotes if it needs them. */
function toYamlScalar(value: string): string {
  const text = stringify(value, { lineWidth: 0 }).trimEnd();
  return text === value && !value.includes("\n") ? text : JSON.stringify(value);
}

function renderHeader(schemaPath: string | null): string {
  const schemaComment = schemaPath === null ? "" : `# yaml-language-server: $schema=${schemaPath}\n`;
  return `${schemaComment}# The configuration of one Redis cluster. Uncomment or add keys, and run \`vedette up\` to apply them.
# All keys: docs/reference/configuration.md. The JSON Schema for editors: schema/vedette.schema.json. Both are
# installed with Vedette. \`vedette config show\` lists the effective values.
`;
}

const NAME_EXAMPLE = `# The cluster's name, for which clients ask the Sentinels. Choose this before the first start.
# name: mymaster`;

const RUNTIME_EXAMPLE = `# Run the nodes in containers instead of local processes. See docs/guides/docker.md.
# runtime: docker`;

const SECURITY_SECTION = `# Add further security keys to this section, because a key can appear only once.
security:
  auth: acl
  tls: on
  # clientCertificates: required`;

const renderDataSettings = (
  profile: ProfileChoice,
) => `# The maxmemory of each node: dev (256mb, the default), small (1gb), medium (4gb) or large (16gb).
# size: small
# By default, a full cluster rejects writes. A cache evicts the least recently used keys instead.
${profile === "default" ? "# profile: cache" : `profile: ${profile}`}`;
