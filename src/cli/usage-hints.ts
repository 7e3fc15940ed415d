import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette, type Remedy } from "../base/remedy.ts";

const SWITCH_OVER = advise`to move the master role to a node, run ${vedette`switchover --to NODE`}`;
const EDIT_CONFIG = advise`edit ${CONFIG_FILE}, then run ${APPLY_CONFIG} to apply it`;

/**
 * The right form of removed commands and flags, of usual mistakes, and of commands from patronictl and Docker Compose.
 * A key is a command, alone or followed by a word, by a flag, or by `*` for any unexpected argument.
 */
export const USAGE_HINTS: Readonly<Record<string, Remedy>> = {
  // Removed or renamed
  ps: advise`run ${vedette`status`}; ${vedette`status --json`} also has each PID and uptime`,
  metrics: advise`run ${vedette`status`} for throughput, memory, lag and clients, or ${vedette`console`}`,
  addresses: advise`run ${vedette`connect-info`} to list the addresses, or ${vedette`doctor`} to test them`,
  "backup release": advise`run ${vedette`history --incidents`}, then ${vedette`acknowledge ID --reason TEXT`}`,
  "lost-writes --delete": advise`run ${vedette`acknowledge ID --reason TEXT --delete`}`,
  incidents: advise`run ${vedette`history --incidents`}`,
  "up --commit": advise`to change ports, authentication or TLS, run ${vedette`restart --all-at-once`}`,
  "acl --allow-scripts": advise`Vedette never blocks scripts; run ${vedette`acl`} to see the permissions`,
  "test-failover --fault": advise`to inject another fault, run ${vedette`drill hang`} or ${vedette`drill stop`}`,
  "slowlog --raw": advise`to stream every command, run ${vedette`connect NODE -- MONITOR`}`,
  "backup --cron": advise`set ${setting("backup.schedule")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  "restore --parallel": advise`all replicas resync at once; run ${vedette`restore ID`}`,
  "upgrade --to": advise`run ${vedette`upgrade --target VERSION`}`,
  "backup --to": advise`select the backup store with --store, as in ${vedette`backup --store LOCATION`}`,
  "restore --to": advise`for a point in time, run ${vedette`restore --to-time TIME`}; for another backup store, ${vedette`restore ID --store LOCATION`}`,
  "start --force-master": advise`run ${vedette`start NODE --as-master`}`,
  "service --user": advise`run ${vedette`service install --user-unit`}`,
  "rotate --from": advise`run ${vedette`rotate password --user NAME --from-file FILE`}`,
  "benchmark --replicas": advise`run ${vedette`benchmark --read-replicas`}`,
  "benchmark -n": advise`run ${vedette`benchmark --requests COUNT`}`,
  "report --output": advise`run ${vedette`report --out FILE`}`,
  "support-bundle --output": advise`run ${vedette`support-bundle --out FILE`}`,
  "drill *": advise`give one scenario; to save the results, redirect the output of ${vedette`drill SCENARIO --json`}`,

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
