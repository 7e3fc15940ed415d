import * as z from "zod";
import type { OldDoor, OldWaySeen } from "../cluster/upkeep-seen.ts";
import { formatLine } from "../render/conf-syntax.ts";
import { directiveName } from "../render/merge-conf.ts";
import { describeExposure, hasAnonymousUser } from "../topology/exposure.ts";
import { allNodes, type ClusterNode, type Topology } from "../topology/model.ts";
import { CLIENT_CERTIFICATES } from "../topology/security.ts";
import type { ClusterStore, Note } from "./cluster-store.ts";

/** A user as a configuration has it: its name, then its rules. */
const User = z.array(z.string());

const Tls = z.object({
  clients: z.enum(CLIENT_CERTIFICATES),
  own: z.object({ ca: z.string(), cert: z.string(), key: z.string() }).nullable(),
  dir: z.string(),
});

const Door: z.ZodType<OldDoor> = z.object({
  node: z.string(),
  host: z.string(),
  port: z.number(),
  plain: z.boolean(),
  tls: Tls.optional(),
});

const OldWayShape = z.object({
  /** Wall clock ms. */
  since: z.number(),
  doors: z.array(Door),
  /** `describeExposure` of the topology for which the legacy access was checked. */
  exposure: z.string().optional(),
  /** Users that may come in as before, whatever the topology says of them. */
  users: z.object({ redis: z.array(User), sentinel: z.array(User) }),
  /** Nobody is to come that way any more; nodes may still have its users, until each has been told. */
  over: z.boolean().optional(),
});
export type OldWay = z.infer<typeof OldWayShape>;

/**
 * How clients came in before addresses, users or TLS were changed under a running cluster, as far as that goes on. Written before the
 * first node changes.
 */
export const OLD_WAY: Note<OldWay> = { name: "old-way", shape: OldWayShape };

/**
 * A running cluster is on its way from the old one to the new one (`to`, as `wayOf` has it): Sentinels may be down, and nodes have either.
 * Somebody who undid the edit then had a master in each of two places.
 */
export const BETWEEN_WAYS: Note<{ to: string }> = {
  name: "run/between-ways",
  shape: z.object({ to: z.string() }),
};

/** Where the nodes are to be, and how they let in. */
export function wayOf(topology: Topology): string {
  const places = allNodes(topology).map(({ id, host, port }) => `${id} ${host}:${port}`);
  return `${places.join(", ")}; ${describeExposure(topology)}`;
}

/** The clients that come the old way, and when somebody was last seen to (wall clock ms), as the steward has seen it. */
export const OLD_CLIENTS: Note<Pick<OldWaySeen, "clients" | "last">> = {
  name: "run/old-clients",
  shape: z.object({ clients: z.array(z.string()), last: z.number() }),
};

/** The old way once it ends, with only the work that is left to do. */
export function closed(way: OldWay | null): OldWay | null {
  return way === null ? null : { ...way, doors: [], over: true };
}

/** Whether its clients speak TLS where the nodes do not, or the other way round. */
export function translates({ plain, tls }: OldDoor): boolean {
  return plain || tls !== undefined;
}

/** The users that may come in as before. */
export function usersLetIn(way: OldWay | null, kind: ClusterNode["kind"]): string[][] {
  return way === null || way.over ? [] : way.users[kind];
}

export async function readOldWay(store: Pick<ClusterStore, "read">): Promise<OldWaySeen | null> {
  const way = await store.read(OLD_WAY);
  if (way === null) return null;
  const { since, doors } = way;
  return {
    since,
    doors,
    hasUsers: way.users.redis.length + way.users.sentinel.length > 0,
    hasAnonymousUser: hasAnonymousUser(way.users.redis),
    isClosing: way.over === true,
    ...((await store.read(OLD_CLIENTS)) ?? { clients: [], last: since }),
  };
}

/** A node's configuration with the users that may come in as before. */
export function withOldUsers(conf: string, { kind }: Pick<ClusterNode, "kind">, way: OldWay | null): string {
  const users = usersLetIn(way, kind);
  if (users.length === 0) return conf;
  const names = new Set(users.map(([name]) => `user ${name}`));
  const lines = conf.split("\n").filter((line) => !names.has(directiveName(line) ?? ""));
  while (lines.at(-1) === "") lines.pop();
  return [...lines, ...users.map((args) => formatLine({ name: "user", args })), ""].join("\n");
}
