import { DRY_RUN, JSON_OPTION, type CommandSpec } from "./command.ts";

/** Commands about who may come in. */
export const SECURITY: readonly CommandSpec[] = [
  {
    usage: "certs show",
    group: "Security",
    summary: "show the certificates, and until when they are valid",
    options: [JSON_OPTION],
    load: () => import("./commands/certs.ts"),
  },
  {
    usage: "certs renew",
    group: "Security",
    summary: "make new certificates and bring them into force while the cluster runs",
    options: [DRY_RUN, JSON_OPTION],
    load: () => import("./commands/certs-renew.ts"),
  },
  {
    usage: "rotate password",
    group: "Security",
    summary: "give Vedette's own users new passwords; an application's needs `rotate finish`",
    options: [
      ["--user <names>", "whose, separated by commas"],
      ["--from <file>", "the application's new password, in place of one that is made"],
      DRY_RUN,
      JSON_OPTION,
    ],
    load: () => import("./commands/rotate-password.ts"),
  },
  {
    usage: "rotate finish",
    group: "Security",
    summary: "take old passwords away once nobody uses them, or go on with a rotation that was cut short",
    options: [["--force", "although somebody may still use them"], JSON_OPTION],
    load: () => import("./commands/rotate-finish.ts"),
  },
  {
    usage: "rotate certs",
    group: "Security",
    summary: "as `certs renew`",
    options: [DRY_RUN, JSON_OPTION],
    load: () => import("./commands/certs-renew.ts"),
  },
  {
    usage: "acl",
    group: "Security",
    summary: "show who may do what at nodes and Sentinels",
    options: [
      ["--allow-scripts", "give the application its scripts back, which it lost since some did not end"],
      JSON_OPTION,
    ],
    load: () => import("./commands/acl.ts"),
  },
];
