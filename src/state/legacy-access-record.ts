import * as z from "zod";
import type { ForwardedOldNodeAddress, OldPortsAndUsersKeptOpen } from "../cluster/maintenance-status.ts";
import { formatConfLine } from "../render/redis/conf-syntax.ts";
import { parseDirectiveName } from "../render/redis/conf-merge.ts";
import { describeNetworkExposure, hasAnonymousUser } from "../config/exposure.ts";
import { listAllNodes, type ClusterNode, type Topology } from "../config/topology.ts";
import { CLIENT_CERT_MODES } from "../config/settings/security-settings.ts";
import type { ClusterStore, StateRecord } from "./cluster-store.ts";

/** An ACL user as written in a configuration file: its name, then its rules. */
const aclUserSchema = z.array(z.string());

const tlsSettingsSchema = z.object({
  clients: z.enum(CLIENT_CERT_MODES),
  providedFiles: z.object({ ca: z.string(), cert: z.string(), key: z.string() }).nullable(),
  dir: z.string(),
});

const portForwarderSchema: z.ZodType<ForwardedOldNodeAddress> = z.object({
  node: z.string(),
  host: z.string(),
  port: z.number(),
  isPlaintext: z.boolean(),
  tls: tlsSettingsSchema.optional(),
});

const legacyAccessSchema = z.object({
  /** When the legacy access began (Unix ms). */
  since: z.number(),
  forwarders: z.array(portForwarderSchema),
  /** The result of `describeNetworkExposure` for the topology against which the legacy access was checked. */
  exposure: z.string().optional(),
  /** The users that can still authenticate with their previous settings, regardless of the topology. */
  users: z.object({ redis: z.array(aclUserSchema), sentinel: z.array(aclUserSchema) }),
  /**
   * True once the legacy access is being disabled. A node may keep the legacy users until it has been
   * updated.
   */
  isClosing: z.boolean().optional(),
});
export type LegacyAccess = z.infer<typeof legacyAccessSchema>;

/**
 * The previous addresses, users and TLS settings that clients can still use after an access migration of a
 * running cluster. The record is written before the first node changes.
 */
export const LEGACY_ACCESS_RECORD: StateRecord<LegacyAccess> = {
  name: "legacy-access",
  schema: legacyAccessSchema,
};

/**
 * Exists while a running cluster migrates to the access settings in `to` (see `describeAccessSettings`).
 * Sentinels may be down, and each node may have the old or the new settings. Reverting the configuration at
 * that point would otherwise leave one master at the old address and one at the new address.
 */
export const ACCESS_MIGRATION_RECORD: StateRecord<{ to: string }> = {
  name: "run/access-migration",
  schema: z.object({ to: z.string() }),
};

/** Describes a topology's node addresses and access settings as one string. */
export function describeAccessSettings(topology: Topology): string {
  const addresses = listAllNodes(topology).map(({ id, host, port }) => `${id} ${host}:${port}`);
  return `${addresses.join(", ")}; ${describeNetworkExposure(topology)}`;
}

/**
 * The clients that the supervisor has observed using legacy access, and when it last observed one (Unix ms).
 */
export const LEGACY_ACCESS_CLIENTS_RECORD: StateRecord<
  Pick<OldPortsAndUsersKeptOpen, "clients" | "lastUsedAt">
> = {
  name: "run/legacy-clients",
  schema: z.object({ clients: z.array(z.string()), lastUsedAt: z.number() }),
};

/**
 * Returns the legacy access marked as closing, without its port forwarders. The users stay listed because
 * they still have to be removed.
 */
export function toClosingLegacyAccess(legacyAccess: LegacyAccess | null): LegacyAccess | null {
  return legacyAccess === null ? null : { ...legacyAccess, forwarders: [], isClosing: true };
}

/** Returns true if a port forwarder's clients use TLS while the nodes use plaintext, or the reverse. */
export function needsTlsTranslation({ isPlaintext, tls }: ForwardedOldNodeAddress): boolean {
  return isPlaintext || tls !== undefined;
}

/** Returns the legacy users that can still authenticate on this kind of node. */
export function listLegacyUsers(legacyAccess: LegacyAccess | null, kind: ClusterNode["kind"]): string[][] {
  return legacyAccess === null || legacyAccess.isClosing ? [] : legacyAccess.users[kind];
}

/**
 * Reads the status of the legacy access, including its observed clients. Returns null if there is no legacy
 * access.
 */
export async function readOldPortsAndUsersKeptOpen(
  store: Pick<ClusterStore, "read">,
): Promise<OldPortsAndUsersKeptOpen | null> {
  const legacyAccess = await store.read(LEGACY_ACCESS_RECORD);
  if (legacyAccess === null) return null;
  const { since, forwarders } = legacyAccess;
  return {
    since,
    endpoints: forwarders,
    hasUsers: legacyAccess.users.redis.length + legacyAccess.users.sentinel.length > 0,
    hasAnonymousUser: hasAnonymousUser(legacyAccess.users.redis),
    isClosing: legacyAccess.isClosing === true,
    ...((await store.read(LEGACY_ACCESS_CLIENTS_RECORD)) ?? { clients: [], lastUsedAt: since }),
  };
}

/** Returns a node's configuration with the legacy users added. They replace users with the same name. */
export function addPreMigrationUsersToConf(
  conf: string,
  { kind }: Pick<ClusterNode, "kind">,
  legacyAccess: LegacyAccess | null,
): string {
  const users = listLegacyUsers(legacyAccess, kind);
  if (users.length === 0) return conf;
  const names = new Set(users.map(([name]) => `user ${name}`));
  const lines = conf.split("\n").filter((line) => !names.has(parseDirectiveName(line) ?? ""));
  while (lines.at(-1) === "") lines.pop();
  return [...lines, ...users.map((args) => formatConfLine({ name: "user", args })), ""].join("\n");
}
