/** The settings with which people run a cluster that matters: ACL users, TLS, no eviction, and no writes without a replica. */
export const PRODUCTION_YAML = "security: on\nprofile: store\ndurability: fenced\n";

/** Returns the same settings with a supplied certificate. */
export function createProductionYaml(certificates: Record<"ca" | "cert" | "key", string>): string {
  const security = JSON.stringify({ auth: "acl", tls: "on", certificates });
  return PRODUCTION_YAML.replace("security: on", `security: ${security}`);
}

/** The same settings as values of the chart, which enables ACL users by default. */
export const PRODUCTION_VALUES = {
  tls: { existingSecret: "cache-tls" },
  config: { profile: "store", durability: "fenced" },
};

/** Equal to the default settings with three replicas. `ManagedCluster.create` would otherwise choose an open cache. */
export const DEFAULTS_YAML = "security: { auth: acl }\nprofile: store\n";
