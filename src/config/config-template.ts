import type { NAMING_SCHEMES } from "./names-and-addresses.ts";
import type { RuntimeKind } from "./topology.ts";

interface TemplateOptions {
  /** The path of the JSON Schema for editors, relative to the configuration file; null if there is no portable one. */
  schemaPath: string | null;
  naming: (typeof NAMING_SCHEMES)[number];
  isSecured: boolean;
  /** True sets `profile: store`. A cache needs no key, because it is the default. */
  isStore?: boolean;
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
  isSecured,
  isStore = false,
  runtime,
}: TemplateOptions): string {
  return `${renderHeader(schemaPath)}
# The data nodes' names: redis-1, redis-2 (numbered), or redis-master, redis-slave-1 (roles). A node keeps its name
# after a failover. Choose this before the first start.
naming: ${naming}

${NAME_EXAMPLE}

# ACL users and TLS, with generated passwords and certificates. See docs/guides/security.md.
${isSecured ? SECURITY_SECTION : "# security: on"}

${renderDataSettings(isStore)}

# The number of replicas, the first port, and any redis.conf directives.
# redis: { replicas: 3, port: 6379, config: { appendfsync: everysec } }
# The number of Sentinels, and the first port.
# sentinel: { count: 3, port: 26379 }

${runtime === undefined ? RUNTIME_EXAMPLE : `# Where the nodes run.\nruntime: ${runtime}`}

# Create a backup every night. See docs/guides/backups.md.
# backup: { schedule: "0 2 * * *" }

# Send alerts to a receiver. See docs/guides/monitoring.md.
# monitoring: { alertmanager: { webhook: "https://example.com/alerts" } }
`;
}

/** Returns the configuration file that `vedette init --runtime hosts` writes. */
export function renderHostsConfigTemplate(schemaPath: string | null, isStore = false): string {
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

${renderDataSettings(isStore)}
`;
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
  isStore: boolean,
) => `# The maxmemory of each node: dev (256mb, the default), small (1gb), medium (4gb) or large (16gb).
# size: small
# Never evict keys. By default, the cluster is a cache.
${isStore ? "" : "# "}profile: store`;
