import * as z from "zod";
import type { LegacyEndpoint, LegacyAccessStatus } from "../cluster/upkeep-seen.ts";
import { formatConfLine } from "../render/conf-syntax.ts";
import { parseDirectiveName } from "../render/merge-conf.ts";
import { describeExposure, hasAnonymousUser } from "../topology/exposure.ts";
import { listAllNodes, type ClusterNode, type Topology } from "../topology/model.ts";
import { CLIENT_CERT_MODES } from "../topology/security.ts";
import type { ClusterStore, StateRecord } from "./cluster-store.ts";

/** A user as a configuration has it: its name, then its rules. */
const aclUserSchema = z.array(z.string());

const tlsSettingsSchema = z.object({
  clients: z.enum(CLIENT_CERT_MODES),
  own: z.object({ ca: z.string(), cert: z.string(), key: z.string() }).nullable(),
  dir: z.string(),
});

const portForwarderSchema: z.ZodType<LegacyEndpoint> = z.object({
  node: z.string(),
  host: z.string(),
  port: z.number(),
  plain: z.boolean(),
  tls: tlsSettingsSchema.optional(),
});

const legacyAccessSchema = z.object({
  /** Wall clock ms. */
  since: z.number(),
  doors: z.array(portForwarderSchema),
  /** `describeExposure` of the topology for which the legacy access was checked. */
  exposure: z.string().optional(),
  /** Users that may come in as before, whatever the topology says of them. */
  users: z.object({ redis: z.array(aclUserSchema), sentinel: z.array(aclUserSchema) }),
  /** Nobody is to come that way any more; nodes may still have its users, until each has been told. */
  over: z.boolean().optional(),
});
export type LegacyAccess = z.infer<typeof legacyAccessSchema>;

/**
 * How clients came in before addresses, users or TLS were changed under a running cluster, as far as that goes on. Written before the
 * first node changes.
 */
export const LEGACY_ACCESS_RECORD: StateRecord<LegacyAccess> = {
  name: "old-way",
  schema: legacyAccessSchema,
};

/**
 * A running cluster is on its way from the old one to the new one (`to`, as `wayOf` has it): Sentinels may be down, and nodes have either.
 * Somebody who undid the edit then had a master in each of two places.
 */
export const ACCESS_MIGRATION_RECORD: StateRecord<{ to: string }> = {
  name: "run/between-ways",
  schema: z.object({ to: z.string() }),
};

/** Where the nodes are to be, and how they let in. */
export function describeAccessSettings(topology: Topology): string {
  const addresses = listAllNodes(topology).map(({ id, host, port }) => `${id} ${host}:${port}`);
  return `${addresses.join(", ")}; ${describeExposure(topology)}`;
}

/** The clients that come the old way, and when somebody was last seen to (wall clock ms), as the steward has seen it. */
export const LEGACY_CLIENTS_RECORD: StateRecord<Pick<LegacyAccessStatus, "clients" | "last">> = {
  name: "run/old-clients",
  schema: z.object({ clients: z.array(z.string()), last: z.number() }),
};

/** The old way once it ends, with only the work that is left to do. */
export function toClosingLegacyAccess(legacyAccess: LegacyAccess | null): LegacyAccess | null {
  return legacyAccess === null ? null : { ...legacyAccess, doors: [], over: true };
}

/** Whether its clients speak TLS where the nodes do not, or the other way round. */
export function needsTlsTranslation({ plain, tls }: LegacyEndpoint): boolean {
  return plain || tls !== undefined;
}

/** The users that may come in as before. */
export function listLegacyUsers(legacyAccess: LegacyAccess | null, kind: ClusterNode["kind"]): string[][] {
  return legacyAccess === null || legacyAccess.over ? [] : legacyAccess.users[kind];
}

export async function readLegacyAccessStatus(
  store: Pick<ClusterStore, "read">,
): Promise<LegacyAccessStatus | null> {
  const legacyAccess = await store.read(LEGACY_ACCESS_RECORD);
  if (legacyAccess === null) return null;
  const { since, doors } = legacyAccess;
  return {
    since,
    doors,
    hasUsers: legacyAccess.users.redis.length + legacyAccess.users.sentinel.length > 0,
    hasAnonymousUser: hasAnonymousUser(legacyAccess.users.redis),
    isClosing: legacyAccess.over === true,
    ...((await store.read(LEGACY_CLIENTS_RECORD)) ?? { clients: [], last: since }),
  };
}

/** A node's configuration with the users that may come in as before. */
export function withLegacyUsers(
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
