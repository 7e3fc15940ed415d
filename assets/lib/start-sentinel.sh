# Starts a Sentinel.
#
# Reads: REDIS_SERVER, CONF, MASTER_NAME, START_DOWN_AFTER
# Sets:  nothing that other files read

# raise_down_after: raises down-after-milliseconds in CONF to at least START_DOWN_AFTER (ms).
# A running Sentinel may have a lower value that is safe only with shortened ping periods. SENTINEL SET persists that
# value, but SENTINEL DEBUG does not persist the periods. With the default ping period of 1 s, the restarted Sentinel
# would mark a healthy new master as down and fail over again.
raise_down_after() {
  min_down_after=${START_DOWN_AFTER:-1500}
  awk -v least="$min_down_after" -v name="$MASTER_NAME" '
    { for (i = 1; i <= 3; i++) { word[i] = $i; gsub(/"/, "", word[i]) } }
    tolower(word[1]) == "sentinel" && tolower(word[2]) == "down-after-milliseconds" && word[3] == name && $4 + 0 < least {
      $4 = least
      short = 1
    }
    { print }
    END { exit short ? 0 : 3 }' "$CONF" >"$CONF.tmp.$$"
  case $? in
    0) commit_files "$CONF" ;;
    3) rm -f "$CONF.tmp.$$" ;; # no change is needed; BusyBox and bash return 1 for a failed redirection
    *) false ;;
  esac || {
    rm -f "$CONF.tmp.$$"
    return 1
  }
}

# start_sentinel: starts the Sentinel. Never returns.
start_sentinel() {
  run_or_exit "cannot read or write $CONF" raise_down_after
  exec "$REDIS_SERVER" "$CONF" --sentinel
}
