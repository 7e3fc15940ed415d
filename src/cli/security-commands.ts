import { DRY_RUN_OPTION, JSON_OPTION, defineCommandGroup } from "../terminal/command.ts";
import { IN_CLUSTER } from "./command-routes.ts";

/** The commands that manage certificates, passwords and ACLs. */
export const SECURITY_COMMANDS = defineCommandGroup("Security", [
  {
    usage: "certs show",
    summary: "show the certificates and their expiry dates",
    options: [JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/security/certs-command.ts")).runCertsShowCommand,
  },
  {
    usage: "certs renew",
    summary: "renew the certificates and load them while the cluster runs",
    options: [DRY_RUN_OPTION, JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/security/certs-command.ts")).runCertsRenewCommand,
  },
  {
    usage: "rotate",
    summary: "rotate passwords: start with `rotate password`, complete with `rotate --commit`",
    options: [
      ["--commit", "revoke the old passwords and close their connections, or resume an interrupted rotation"],
      ["--force", "with --commit: revoke them even if clients may still use them"],
      JSON_OPTION,
    ],
    runs: IN_CLUSTER,
    load: async () => (await import("./rotate-command.ts")).runRotateCommitCommand,
  },
  {
    usage: "rotate password",
    summary: "rotate the passwords of Vedette's users; the application user also needs `rotate --commit`",
    options: [
      ["--user <name>", "user whose password to rotate; separate several with commas"],
      ["--from-file <file>", "read the new application password from this file instead of generating one"],
      ["--from-secret", "on Kubernetes, switch to the passwords that another tool has put into the Secret"],
      DRY_RUN_OPTION,
      JSON_OPTION,
    ],
    listFlags: ["--user <name>"],
    runs: IN_CLUSTER,
    load: async () => (await import("./rotate-command.ts")).runRotatePasswordCommand,
  },
  {
    usage: "acl",
    summary: "show the ACL users and their permissions on nodes and Sentinels",
    options: [JSON_OPTION],
    runs: IN_CLUSTER,
    load: async () => (await import("../features/security/acl-command.ts")).runAclCommand,
  },
]);
