import { DRY_RUN_OPTION, JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";

/** The commands that manage certificates, passwords and ACLs. */
export const SECURITY_COMMANDS = defineCommandGroup("Security", [
  {
    usage: "certs show",
    summary: "show the certificates, and until when they are valid",
    options: [JSON_OPTION],
    load: async () => (await import("../features/security/certs-command.ts")).runCertsShowCommand,
  },
  {
    usage: "certs renew",
    summary: "make new certificates and bring them into force while the cluster runs",
    options: [DRY_RUN_OPTION, JSON_OPTION],
    load: async () => (await import("../features/security/certs-command.ts")).runCertsRenewCommand,
  },
  {
    usage: "rotate",
    summary: "rotate passwords: start with `rotate password`, complete with `rotate --commit`",
    options: [
      ["--commit", "revoke the old passwords once no client uses them, or resume an interrupted rotation"],
      ["--force", "with --commit: revoke them even if clients may still use them"],
      JSON_OPTION,
    ],
    load: async () => (await import("./rotate-command.ts")).runRotateCommand,
  },
  {
    usage: "rotate password",
    summary: "give Vedette's own users new passwords; an application's needs `rotate --commit`",
    options: [
      ["--user <names>", "whose, separated by commas"],
      ["--from <file>", "the application's new password, in place of one that is made"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    load: async () => (await import("./rotate-command.ts")).runRotatePasswordCommand,
  },
  {
    usage: "acl",
    summary: "show who may do what at nodes and Sentinels",
    options: [
      ["--allow-scripts", "give the application its scripts back, which it lost since some did not end"],
      JSON_OPTION,
    ],
    load: async () => (await import("../features/security/acl-command.ts")).runAclCommand,
  },
]);
