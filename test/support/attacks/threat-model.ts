/** The tested security modes, each as the value of `security` in `vedette.yaml`. */
export const SECURITY_MODES = {
  off: "{ auth: off }",
  password: "{ auth: password }",
  acl: '{ auth: acl, application: { keys: ["shop:*"] } }',
  "acl and tls": '{ auth: acl, tls: on, application: { keys: ["shop:*"] } }',
} as const;
export type SecurityModeName = keyof typeof SECURITY_MODES;

/**
 * The privileges that an attacker can gain on the servers. `test/support/attacks/access-probe.ts` tests each one by sending a
 * command.
 */
export const ATTACKER_PRIVILEGES = [
  "read metrics",
  "use shop:*",
  "read all keys",
  "change the master",
  "administer",
] as const;
export type AttackerPrivilege = (typeof ATTACKER_PRIVILEGES)[number];

/** Maps each access level, as worded in `test/attack/README.md`, to the privileges that it includes. */
export const ACCESS_LEVELS = {
  "no access": [],
  "metrics only": ["read metrics"],
  "application keys": ["read metrics", "use shop:*"],
  "full access": ATTACKER_PRIVILEGES,
} as const satisfies Record<string, readonly AttackerPrivilege[]>;
export type AccessLevel = keyof typeof ACCESS_LEVELS;

const forAllModes = (level: AccessLevel): Record<SecurityModeName, AccessLevel> => ({
  off: level,
  password: level,
  acl: level,
  "acl and tls": level,
});

/**
 * The access level that each attacker gains in each security mode. `test/attack/README.md` contains the
 * same table, and `test/attack/threats.test.ts` runs each attack. The order matters: the last attack leaves the
 * cluster compromised.
 */
export const THREAT_MATRIX = {
  "an attacker on another host": forAllModes("no access"),
  "an attacker who can capture network traffic": {
    ...forAllModes("full access"),
    off: "no access",
    "acl and tls": "no access",
  },
  "an attacker with a local account on a node's host": { ...forAllModes("no access"), off: "full access" },
  "a local attacker without the console password": { ...forAllModes("no access"), off: "full access" },
  "a local attacker who replays a terminated console session": {
    ...forAllModes("no access"),
    off: "full access",
  },
  "an attacker with the application's credentials": {
    ...forAllModes("full access"),
    acl: "application keys",
    "acl and tls": "application keys",
  },
  "an attacker with an exporter's credentials": {
    ...forAllModes("full access"),
    acl: "metrics only",
    "acl and tls": "metrics only",
  },
  "an attacker with write access to the backup store": forAllModes("no access"),
  "an attacker who impersonates a Sentinel before `adopt`": forAllModes("no access"),
  "an attacker who controls the adopted server, during adoption": {
    ...forAllModes("full access"),
    "acl and tls": "no access",
  },
  "an attacker who controls the adopted server, after adoption": {
    ...forAllModes("full access"),
    acl: "application keys",
    "acl and tls": "no access",
  },
  "a local attacker without a certificate who listens on a stopped node's port": {
    ...forAllModes("full access"),
    "acl and tls": "no access",
  },
} as const satisfies Record<string, Record<SecurityModeName, AccessLevel>>;
export type Attacker = keyof typeof THREAT_MATRIX;
