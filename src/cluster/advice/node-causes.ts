/** Why safe start holds a node back, for the reasons that need their own remediation. */
export type WaitCause =
  /** The node has no data, but the cluster has or may have some. */
  | "empty-data"
  /** The node has run before, and its separate data directory is missing or empty, as if its disk is not mounted. */
  | "missing-data-dir"
  /** The node's files may be outdated, and a running node may have newer data. */
  | "outdated-files"
  /** A switchover, a crash failover or a drill keeps the node from starting as master for a limited time. */
  | "restart-hold"
  /** The Sentinels reject the node's password. */
  | "password-rejected"
  /** The Sentinels report a master that a scale-down has removed. */
  | "master-removed";

/** Why a server is not up, for the reasons that code must tell apart. */
export type UnavailableCause =
  | WaitCause
  /** The process runs but refuses connections. Redis listens before it loads its data, so it has just started. */
  | "starting"
  /** The server has reached `maxclients`. */
  | "max-clients"
  /** A certificate in the TLS handshake has expired. */
  | "certificate-expired"
  /** The server or Vedette does not trust the root CA of the other's certificate. */
  | "other-root-ca";

/** A foreign process that listens on a node's port. */
export interface PortOwner {
  /** Such as `command (pid N) of cluster NAME in DIRECTORY`. */
  description: string;
  /** Set if the process belongs to a user other than root and the cluster's owner, or serves a container's port. */
  kind?: "other-user" | "docker-proxy";
}

/** The cause of an error in a node's log. Only causes that need different remediation are distinguished. */
export type NodeErrorCause =
  | "port in use"
  | "full disk"
  | "permission denied"
  /** The data is intact, but was written by a newer version or by a different product. */
  | "newer data"
  /** The data is intact, but requires a module that is not loaded. */
  | "missing module"
  /** The data is intact, but uses more databases than `databases` allows. */
  | "too few databases"
  /** The RDB or AOF file on disk is corrupt. */
  | "corrupt data"
  /** The node's configuration, or a file that it references, is invalid. */
  | "wrong configuration"
  /** The master rejects the replica's password. */
  | "wrong password"
  /** The master has no password, and therefore accepts only local connections. */
  | "protected mode"
  /** The TLS handshake with the master failed. */
  | "tls"
  /** The replica cannot connect to the master. */
  | "network";

/** An error in a node's log. `message` is only for display. */
export interface LoggedError {
  message: string;
  /** Null if the cause is not recognized. */
  cause: NodeErrorCause | null;
  /** The module (`missing module`) or the command (`newer data`) that the data requires, if the log names it. */
  requires?: string;
  /** For `corrupt data`, true if it is in an RDB file, which includes the base file of an AOF. */
  isInRdb?: boolean;
  /** For a replication error, true if the master returned it. */
  isFromMaster?: boolean;
}
