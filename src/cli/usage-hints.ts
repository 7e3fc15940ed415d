import { advise, APPLY_CONFIG, CONFIG_FILE, vedette, type Remedy } from "../base/remedy.ts";

const SWITCH_OVER = advise`to move the master role to a node, run ${vedette`switchover --to NODE`}`;
const EDIT_CONFIG = advise`edit ${CONFIG_FILE}, then run ${APPLY_CONFIG} to apply it`;

/**
 * The right form of usual mistakes, and of commands from patronictl and Docker Compose.
 * A key is a command, alone or followed by a word, by a flag, or by `*` for any unexpected argument.
 */
export const USAGE_HINTS: Readonly<Record<string, Remedy>> = {
  // Usual mistakes
  help: advise`run ${vedette`--help`}`,
  "switchover *": SWITCH_OVER,
  "backup restore": advise`run ${vedette`restore ID`}, or ${vedette`restore latest`}`,
  "backup create": advise`run ${vedette`backup`}`,
  "backup ls": advise`run ${vedette`backup list`}`,
  "connect *": advise`put the Redis command after --, as in ${vedette`connect NODE -- GET greeting`}`,
  "connect-master *": advise`put the Redis command after --, as in ${vedette`connect-master -- GET greeting`}`,
  "up *": advise`to start one node, run ${vedette`start NODE`}`,
  "down *": advise`to stop one node, run ${vedette`stop NODE`}`,
  "up -d": advise`run ${vedette`up`}, which always starts the cluster in the background`,
  "logs -f": advise`-f selects the configuration file; to stream the logs, run ${vedette`logs --follow`}`,
  "logs --tail": advise`run ${vedette`logs --lines COUNT`}`,
  "history -f": advise`-f selects the configuration file; to stream events, run ${vedette`history --follow`}`,
  "config edit": EDIT_CONFIG,
  "config set": EDIT_CONFIG,

  // patronictl
  failover: advise`if the master is down, the Sentinels replace it, and ${vedette`status`} shows what prevents that; if it is up, move its role with ${vedette`switchover --to NODE`}; to test a crash, run ${vedette`test-failover`}`,
  list: advise`run ${vedette`status`}`,
  topology: advise`run ${vedette`status`}`,
  "switchover --candidate": SWITCH_OVER,
  "switchover --leader": SWITCH_OVER,
  "switchover --scheduled": advise`run ${vedette`switchover --at TIME`}`,
  "switchover --force": advise`to skip the confirmation, run ${vedette`switchover --yes`}`,
  "restart --force": advise`to skip the confirmation, run ${vedette`restart --yes`}`,
  flush: advise`to cancel a scheduled switchover, run ${vedette`switchover --cancel`}`,
  "edit-config": EDIT_CONFIG,
  reload: EDIT_CONFIG,
  "show-config": advise`run ${vedette`config show`}`,
  dsn: advise`run ${vedette`connect-info`}`,
  query: advise`put the Redis command after --, as in ${vedette`connect-master -- GET greeting`}`,
  remove: advise`to stop the cluster and delete its data, run ${vedette`clean`}`,
};
