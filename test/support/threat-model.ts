/** The tested security modes, each as the value of `security` in `vedette.yaml`. */
export const SECURITY_MODES = {
  off: "{ auth: off }",
  password: "{ auth: password }",
  acl: '{ auth: acl, application: { keys: ["shop:*"] } }',
  "acl and tls": '{ auth: acl, tls: on, application: { keys: ["shop:*"] } }',
} as const;
export type SecurityModeName = keyof typeof SECURITY_MODES;

/**
 * The privileges that an attacker can gain on the servers. `test/support/access-probe.ts` tests each one by sending a
 * command.
 */
export const ATTACKER_PRIVILEGES = [
  "see figures",
  "use shop:*",
  "read all keys",
  "move the master",
  "administer",
] as const;
export type AttackerPrivilege = (typeof ATTACKER_PRIVILEGES)[number];

/** Maps each access level, as worded in `docs/security.md`, to the privileges that it includes. */
export const ACCESS_LEVELS = {
  nothing: [],
  "figures, no key": ["see figures"],
  "its own keys": ["see figures", "use shop:*"],
  "the application's keys": ["see figures", "use shop:*"],
  everything: ATTACKER_PRIVILEGES,
} as const satisfies Record<string, readonly AttackerPrivilege[]>;
export type AccessLevel = keyof typeof ACCESS_LEVELS;

const forAllModes = (level: AccessLevel): Record<SecurityModeName, AccessLevel> => ({
  off: level,
  password: level,
  acl: level,
  "acl and tls": level,
});

/**
 * The access level that each attacker gains in each security mode. `docs/security.md` contains the same
 * table, and `test/attack/threats.test.ts` runs each attack. The order matters: the last attack leaves the
 * cluster compromised.
 */
export const THREAT_MATRIX = {
  "another machine": forAllModes("nothing"),
  "somebody who reads the network": {
    ...forAllModes("everything"),
    off: "nothing",
    "acl and tls": "nothing",
  },
  "another user of a node's machine": { ...forAllModes("nothing"), off: "everything" },
  "a local user at the console, without its password": { ...forAllModes("nothing"), off: "everything" },
  "a local user who replays an ended console session": { ...forAllModes("nothing"), off: "everything" },
  "an application that was broken into": {
    ...forAllModes("everything"),
    acl: "its own keys",
    "acl and tls": "its own keys",
  },
  "an exporter that was broken into": {
    ...forAllModes("everything"),
    acl: "figures, no key",
    "acl and tls": "figures, no key",
  },
  "who may write to where backups are": forAllModes("nothing"),
  "a client that forges a Sentinel before `adopt`": forAllModes("nothing"),
  "the adopted server, during the adoption": { ...forAllModes("everything"), "acl and tls": "nothing" },
  "the adopted server, after the adoption": {
    ...forAllModes("everything"),
    acl: "the application's keys",
    "acl and tls": "nothing",
  },
  "a local user without a certificate, on a stopped node's port": {
    ...forAllModes("everything"),
    "acl and tls": "nothing",
  },
} as const satisfies Record<string, Record<SecurityModeName, AccessLevel>>;
export type Attacker = keyof typeof THREAT_MATRIX;
