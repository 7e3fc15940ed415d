# The start of a standby's servers. No process may promote its nodes. See docs/decisions/standby.md.
#
# Reads: node_dir, CONF, MASTER_NAME
# Sets:  the results of poll_sentinels that a start records

# is_standby: succeeds if `vedette up` has marked the node, and no promotion has released it.
is_standby() {
  local standby_state
  read -r standby_state _ 2>/dev/null <"$node_dir/standby" && [ "$standby_state" = following ]
}

# is_fed_by_archive REPLICATION_ID: succeeds on a standby if the feeder has issued that ID (replication-id.ts).
is_fed_by_archive() { case $1 in ba5efeed*) is_standby ;; *) return 1 ;; esac; }

# start_parked: starts a data node as a replica of port 0, on which nothing can listen. It keeps its data until the feeder
# gives it a master. Returns only if the node must wait.
start_parked() {
  reported_master='127.0.0.1 0' epoch=0 sentinel_ids=''
  start_as_replica "$reported_master" 'starts as a node of a standby, and waits for the supervisor to feed it'
}

# use_idle_config: makes CONF a copy that monitors no master. Fails if that cannot be written.
use_idle_config() {
  awk -v name="$MASTER_NAME" '!($1 == "sentinel" && $3 == name)' "$CONF" | replace_file "$CONF.idle" && CONF=$CONF.idle
}
