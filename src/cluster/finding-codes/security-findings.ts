import { type FindingTopic } from "./finding-definition.ts";

export const SECURITY_FINDINGS = {
  NODE_AUTH: {
    rank: 190,
    reportedBy: "status",
    group: "node",
    severities: ["error"],
    risk: "Vedette cannot monitor or repair this node",
    meaning:
      "A data node or Sentinel rejects the configured password, so Vedette cannot monitor or repair it.",
    action:
      "Run `vedette restart NODE` to apply the configured password. If all nodes reject it, restore the previous password or run `vedette restart --all-at-once`.",
  },
  ANONYMOUS_ACCESS: {
    rank: 200,
    reportedBy: "status",
    group: "node",
    severities: ["error"],
    risk: "anyone who can reach the port can read and delete all data, or make the node replicate from another server",
    meaning:
      "A node or Sentinel accepts unauthenticated clients, although `security.auth` requires a password.",
    action: "Run `vedette restart NODE`.",
  },
  PLAINTEXT_PORT_OPEN: {
    rank: 910,
    reportedBy: "doctor",
    severities: ["error"],
    risk: "passwords and data sent to that port can be intercepted",
    meaning: "A node accepts plaintext connections, although `security.tls` is on.",
    action: "Run `vedette doctor --fix` to close the port.",
  },
  CERTIFICATE_EXPIRES: {
    rank: 470,
    reportedBy: "status",
    group: "node",
    severities: ["warning", "error"],
    risk: "after the certificate expires, clients, replicas and Sentinels cannot connect",
    meaning:
      "The certificate of a node or Sentinel, or a CA in its chain, is in the last tenth of its lifetime and expires within 30 days. The finding is an error in the last twentieth and within 3 days, and after expiry, when all new connections fail.",
    action:
      "Run `vedette certs renew`, or `vedette restart --all-at-once` if the certificate has already expired. If you use your own certificates, replace their files first.",
  },
  ROOT_CA_CHANGED: {
    rank: 66,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "Vedette cannot operate these servers, and a server that restarts alone cannot rejoin them",
    meaning:
      "Running servers use another root CA than the certificate files, usually because the files were replaced with those of a new root. The servers may still be healthy. If the master or the Sentinels' quorum is affected, all other checks are skipped.",
    action:
      "Restore the previous CA, certificate and key, and restart any server that the finding still names. Or give the new CA to all clients and run `vedette restart --all-at-once`, which causes downtime.",
  },
  CERTIFICATE_RENEWAL_FAILED: {
    rank: 465,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning"],
    risk: "the nodes keep their certificate until it expires, and a node that restarts may be unable to use the new files",
    meaning:
      "The supervisor could not renew the generated certificates, or could not load your own after their files changed. It tries again after a minute, and then at longer intervals of up to an hour.",
    action: "Correct the cause that the finding names, and run `vedette certs renew`.",
  },
  REPLICATION_AUTH_MISMATCH: {
    rank: 940,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "after the next failover, the node cannot replicate from the new master: its data becomes stale and the cluster has one replica fewer",
    meaning:
      "A node has the wrong `masteruser` or `masterauth`. It will be unable to replicate after the next failover.",
    action: "Run `vedette doctor --fix`.",
  },
  PASSWORD_NOT_APPLIED: {
    rank: 950,
    reportedBy: "doctor",
    severities: ["error"],
    risk: "clients that use the new password cannot authenticate",
    meaning:
      "The application password was changed in its file, variable or command, but the nodes still require the previous one.",
    action:
      "Run `vedette up`, which invalidates the previous password immediately. To avoid rejecting clients, restore the previous password and run `vedette rotate password --user app` instead.",
  },
  USERS_DIFFER: {
    rank: 960,
    reportedBy: "doctor",
    severities: ["warning", "error"],
    risk: "after a failover, clients may be rejected or have more permissions than intended",
    meaning:
      "The ACL users of a node differ from `vedette.yaml` or from most other nodes. The finding is an error if a user needs no password, rejects its configured password, or has more permissions than configured.",
    action:
      "Run `vedette doctor --fix` to reset the configured users. Define any other user in `redis.config.user`, or remove it from every node (`ACL DELUSER`).",
  },
  USER_UNMANAGED: {
    rank: 970,
    reportedBy: "doctor",
    severities: ["info", "warning"],
    risk: "these users keep their access when passwords are rotated",
    meaning:
      "The nodes have an ACL user that is not in `vedette.yaml`, and password rotation does not affect it. The finding is a warning if the user can run administrative commands.",
    action:
      "If the user is yours, define it in `redis.config.user`. Otherwise, run `ACL DELUSER` on every node, then `vedette rotate password`.",
  },
  ACL_DENIALS: {
    rank: 1140,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "a client is failing because of an outdated password or missing permissions, or an attacker is guessing passwords",
    meaning:
      "A node denied authentication attempts or commands in the last hour. A client has an outdated password or lacks a permission, or an attacker is guessing passwords.",
    action:
      "Correct the client's password or permissions, which `vedette acl` shows. Then run `vedette connect NODE -- ACL LOG RESET`.",
  },
  ROTATION_UNFINISHED: {
    rank: 810,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning", "info"],
    risk: "anyone who knows the old password can still authenticate",
    meaning:
      "A password rotation is in progress, so the old passwords are still valid. It is a warning if the rotation was interrupted before every server used the new passwords.",
    action:
      "Resume an interrupted rotation with `vedette rotate --commit`. Once the new password is valid, update your clients, and run that command to revoke the old one.",
  },
  PASSWORD_SECRET_CHANGED: {
    rank: 820,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning"],
    risk: "an application that reads its password from the Secret may fail to authenticate",
    meaning:
      "On Kubernetes, the password Secret differs from the passwords that the nodes accept, or one of its keys is missing or unusable. The cluster keeps using the old passwords, also in new pods. If it is the Secret of an additional user, each new pod takes the new password, so the nodes can disagree.",
    action:
      "Run `vedette rotate password --from-secret` to switch to the new passwords without downtime, or restore the Secret. For an additional user's Secret, run `vedette restart`.",
  },
  VERSION_OUTDATED: {
    rank: 1190,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "a client may be able to crash the server or run code on its host",
    meaning:
      "A node or Sentinel runs a version that lacks published security fixes, or whose release line is no longer maintained. The check knows only the advisories in Vedette's table of fixes.",
    action:
      "Install the latest patch release and run `vedette upgrade`. For containers, run `vedette upgrade --target VERSION`.",
  },
  VERSION_UNVERIFIED: {
    rank: 1200,
    reportedBy: "doctor",
    severities: ["info"],
    risk: "the server may have known vulnerabilities",
    meaning:
      "Vedette cannot tell whether the server has all published security fixes. The server is a distribution package or a third-party image that may contain backported fixes, its release line is newer than any that Vedette knows, or Vedette's table of fixes has expired.",
    action: "Check the vendor's security advisories, and keep the package or image updated.",
  },
} satisfies FindingTopic;
