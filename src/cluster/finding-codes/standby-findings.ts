import type { FindingTopic } from "./finding-definition.ts";

export const STANDBY_FINDINGS = {
  PROMOTION_UNFINISHED: {
    rank: 45,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "the cluster no longer follows its source, and has no failover yet",
    meaning: "The promotion of a standby is in progress or was interrupted.",
    action: "Wait for a running promotion to finish. After an interruption, run `vedette promote` again.",
  },
  CLUSTER_REPLACED: {
    rank: 47,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "clients that still use this cluster cannot write",
    meaning:
      "Another cluster took over this one's data while this one was stopped or did not archive. Every data node rejects writes with `NOREPLICAS`, also after a restart.",
    action:
      "Point the applications to the other cluster, and make this one its standby. To use this cluster instead, stop the other one and run `vedette promote --force`.",
  },
  SECOND_WRITABLE_CLUSTER: {
    rank: 68,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning"],
    risk: "neither cluster gets the writes of the other",
    meaning:
      "Another cluster took over this one's data while this one kept archiving, as in a forced test of a standby. Both accept writes. The finding ends about two minutes after the other cluster stops.",
    action: "Make sure that all applications use one of them. Stop the other one, or make it a standby.",
  },
  TAKEOVER_RECORD_UNUSABLE: {
    rank: 69,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning"],
    risk: "this cluster may have been replaced, and still accepts writes",
    meaning:
      "A takeover record in the backup store names this cluster, but is damaged, describes other clusters, or needs a newer Vedette. It fences nothing.",
    action:
      "Check with `vedette backup list` whether another cluster continues this one. Then delete the file.",
  },
  STANDBY_STOPPED: {
    rank: 72,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "a promotion would lose the source's later writes",
    meaning:
      "The standby cannot apply more of the archive, and has stopped at its last complete transaction. The message has the cause and the time.",
    action: "Fix the cause in the message. The standby then continues by itself.",
  },
  SOURCE_NOT_ARCHIVING: {
    rank: 74,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning"],
    risk: "if the source still accepts writes, the standby does not get them",
    meaning:
      "The source of the standby was shut down, or has not archived for three of its archive intervals and at least 10 seconds.",
    action: "Check the source. To serve from this site instead, run `vedette promote`.",
  },
  STANDBY_BEHIND: {
    rank: 76,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning"],
    risk: "a promotion takes longer, or loses writes if the backup store fails too",
    meaning:
      "The standby is loading its source's data, or lacks more than three archive intervals that the store has.",
    action: "Wait until it has caught up. If it makes no progress, check the bandwidth to the backup store.",
  },
  STANDBY_TOO_SMALL: {
    rank: 77,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning"],
    risk: "a promotion is refused",
    meaning:
      "As master, a node of the standby would evict keys that its source keeps, or reject writes, because its memory settings differ.",
    action:
      "Give it the source's `maxmemory-policy` and `repl-backlog-size`, and the same or a higher `maxmemory`. Then run `vedette up`.",
  },
  STANDBY_CREDENTIALS_DIFFER: {
    rank: 78,
    reportedBy: "status",
    group: "cluster",
    severities: ["warning", "info"],
    risk: "after a promotion, the source's clients may be unable to connect",
    meaning:
      "A password or the CA of the standby differs from those that its source has saved, or cannot be compared with them. It is a warning if they were once the same, as before a rotation at the source.",
    action:
      "Update the passwords that you supply. For generated ones, create the standby again as the runbook for `VedetteStandbyBehind` describes.",
  },
} satisfies FindingTopic;
