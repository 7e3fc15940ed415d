import * as z from "zod";
import type { StateRecord } from "./cluster-store.ts";

/**
 * The access that was granted on an external server so that the managed nodes and Sentinels can authenticate.
 * Exactly this access is revoked later.
 */
const grantedAccessSchema = z.object({
  /** The users that were created on the server. */
  users: z.array(z.string()).default([]),
  /** The server's existing users that were given Vedette's password in addition to their own. */
  shared: z.array(z.string()).default([]),
});
export type AccessGrantedOnExternalServer = z.infer<typeof grantedAccessSchema>;

const errorCountersSchema = z.object({
  runId: z.string(),
  /** `unexpected_error_replies`: commands from a master that the server could not run. */
  rejected: z.number(),
  /** A call count that only CONFIG RESETSTAT lowers. */
  markerCalls: z.number(),
});
export type ReplicationErrorCounters = z.infer<typeof errorCountersSchema>;

/** A Sentinel or replica of the external master, as specified by the operator. */
const PEER_FIELDS = {
  host: z.string(),
  port: z.number(),
  /** The uid of its process, if it runs on this host. */
  owner: z.number().nullish(),
};

const externalMasterSchema = grantedAccessSchema.extend({
  host: z.string(),
  port: z.number(),
  /** When the adoption began (Unix ms). */
  since: z.number(),
  /** The external master's original `replica-priority`. */
  priority: z.string(),
  /**
   * The uid of the local user that runs the server, or null for a remote server. It is recorded because any
   * user can take over the port after the server exits.
   */
  owner: z.number().nullable(),
  /**
   * True once all nodes have completed a full resync from the external master. Until then, nothing has
   * changed for clients.
   */
  isSynced: z.boolean(),
  /**
   * True once `adopt --rollback` has started to restore the server's original state. The managed users may no
   * longer exist on it.
   */
  isRollingBack: z.boolean().optional(),
  /** True from the write pause of `adopt --rollback` until it has promoted the server. */
  isPromoting: z.boolean().optional(),
  /** The external master's original Sentinels, which now vote together with the managed ones. */
  sentinels: z.array(grantedAccessSchema.extend(PEER_FIELDS)).default([]),
  /** The external master's own replicas, with their original `replica-priority` (null if unknown). */
  replicas: z.array(z.object({ ...PEER_FIELDS, priority: z.number().nullable() })).optional(),
  /** The external master's error counters when it was last the master. */
  errorBaseline: errorCountersSchema.nullish(),
  /** The CAs of the old deployment other than the cluster's own, in PEM format. */
  ca: z.string().nullish(),
});
export type ExternalMaster = z.infer<typeof externalMasterSchema>;

/** The server that is being adopted. The record is written before the server is changed. */
export const EXTERNAL_MASTER_RECORD: StateRecord<ExternalMaster> = {
  name: "external-master",
  scope: "cluster",
  ifDamaged: {
    description: "the adoption of an external server",
    next: "restore that file from a copy; if you delete it, Vedette forgets the server, which keeps the users and passwords that the adoption gave it",
  },
  schema: externalMasterSchema,
};

const externalMasterLoginSchema = z.object({
  /** The user that the server originally used for replication, or "" if it had none. */
  masteruser: z.string(),
  masterauth: z.string(),
  /**
   * The credentials that its original Sentinels will use for it again. They are those that the operator
   * supplied for the adoption.
   */
  username: z.string().nullable(),
  password: z.string().nullable(),
  /** The original replication login of each replica and the access that it was granted, by `HOST:PORT`. */
  replicas: z
    .record(z.string(), grantedAccessSchema.extend({ masteruser: z.string(), masterauth: z.string() }))
    .optional(),
});

/**
 * The external master's original credentials, which must be restored later. They are stored with the secrets,
 * because the other state records are not confidential.
 */
export const EXTERNAL_MASTER_LOGIN_RECORD: StateRecord<z.infer<typeof externalMasterLoginSchema>> = {
  name: "secrets/external-master-login",
  scope: "cluster",
  ifDamaged: {
    description: "the original credentials of an adopted server",
    next: "restore that file from a copy; if you delete it, set masteruser and masterauth on that server yourself after a rollback",
  },
  schema: externalMasterLoginSchema,
};

/**
 * The ACL users of each node that existed before the adoption and are not defined in the topology. Stored as
 * a secret because it contains password hashes.
 */
export const SAVED_USERS_RECORD: StateRecord<Record<string, string[][]>> = {
  name: "secrets/users-before-adoption",
  scope: "cluster",
  ifDamaged: {
    description: "the ACL users from before an adoption",
    next: "restore that file from a copy; if you delete it, the end of the adoption removes the users that you created manually",
  },
  schema: z.record(z.string(), z.array(z.array(z.string()))),
};
