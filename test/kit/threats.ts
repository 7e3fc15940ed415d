/** How a cluster is closed, with the words of the topology file. */
export const MODES = {
  off: "{ auth: off }",
  password: "{ auth: password }",
  acl: '{ auth: acl, application: { keys: ["shop:*"] } }',
  "acl and tls": '{ auth: acl, tls: on, application: { keys: ["shop:*"] } }',
} as const;
export type Mode = keyof typeof MODES;

/** The powers that somebody may have at the servers, each tried with a command (test/kit/intruder.ts). */
export const POWERS = [
  "see figures",
  "use shop:*",
  "read all keys",
  "move the master",
  "administer",
] as const;
export type Power = (typeof POWERS)[number];

/** The powers that an attacker gets, in the words of the docs. */
export const GETS = {
  nothing: [],
  "figures, no key": ["see figures"],
  "its own keys": ["see figures", "use shop:*"],
  "the application's keys": ["see figures", "use shop:*"],
  everything: POWERS,
} as const satisfies Record<string, readonly Power[]>;
export type Gets = keyof typeof GETS;

const all = (gets: Gets): Record<Mode, Gets> => ({
  off: gets,
  password: gets,
  acl: gets,
  "acl and tls": gets,
});

/**
 * The powers of each attacker at the servers. docs/security.md has this as its table, and test/attack/threats.test.ts has each attacker try. In this
 * order: the last one leaves a cluster that is no longer ours.
 */
export const THREATS = {
  "another machine": all("nothing"),
  "somebody who reads the network": { ...all("everything"), off: "nothing", "acl and tls": "nothing" },
  "another user of a node's machine": { ...all("nothing"), off: "everything" },
  "a local user at the console, without its password": { ...all("nothing"), off: "everything" },
  "a local user who replays an ended console session": { ...all("nothing"), off: "everything" },
  "an application that was broken into": {
    ...all("everything"),
    acl: "its own keys",
    "acl and tls": "its own keys",
  },
  "an exporter that was broken into": {
    ...all("everything"),
    acl: "figures, no key",
    "acl and tls": "figures, no key",
  },
  "who may write to where backups are": all("nothing"),
  "a client that forges a Sentinel before `adopt`": all("nothing"),
  "the adopted server, during the adoption": { ...all("everything"), "acl and tls": "nothing" },
  "the adopted server, after the adoption": {
    ...all("everything"),
    acl: "the application's keys",
    "acl and tls": "nothing",
  },
  "a local user without a certificate, on a stopped node's port": {
    ...all("everything"),
    "acl and tls": "nothing",
  },
} as const satisfies Record<string, Record<Mode, Gets>>;
export type Attacker = keyof typeof THREATS;
