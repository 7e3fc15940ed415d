# Builds a server's configuration before each start, from CONF.rendered and the state in CONF.
#
# CONF is untrusted. Redis and Sentinel write some values to it without escaping them, such as the run ID in a hello message
# (rewriteConfigSentinelOption in the Redis source), so a client can add any line. See docs/decisions/rebuild-configuration.md.
#
# Reads: CONF, KIND, MASTER_NAME, START_DOWN_AFTER, REDIS_SERVER, TLS_CA, nl
# Sets:  nothing that other files read

# Functions that select the state. `word` holds the words of the current line, without quotes.
# shellcheck disable=SC2016 # awk code
state_functions='
function is_integer(text, digits) { return text ~ /^[0-9]+$/ && length(text) <= digits }
function is_port(text) { return is_integer(text, 5) && text + 0 <= 65535 }
function is_run_id(text) { return text ~ /^[0-9a-f]+$/ && length(text) == 40 }
function is_ipv4(text, part, i) {
  if (split(text, part, ".") != 4) return 0
  for (i = 1; i <= 4; i++) if (part[i] !~ /^(0|[1-9][0-9]*)$/ || part[i] + 0 > 255) return 0
  return 1
}
function is_ipv6(text, part, count, i, groups, gaps) {
  sub(/%[A-Za-z0-9_.-]+$/, "", text)
  gaps = gsub(/::/, ":0:", text)
  if (gaps) { sub(/^:0/, "0", text); sub(/0:$/, "0", text) }
  groups = count = split(text, part, ":")
  if (is_ipv4(part[count])) { count--; groups++ }
  for (i = 1; i <= count; i++) if (part[i] !~ /^[0-9a-fA-F]+$/ || length(part[i]) > 4) return 0
  return gaps == 1 ? groups <= 8 : gaps == 0 && groups == 8
}
function is_address(host, port, allows_names) {
  if (!is_port(port) || length(host) > 255) return 0
  return is_ipv4(host) || is_ipv6(host) || (allows_names && host ~ /^[A-Za-z0-9_][A-Za-z0-9_.-]*$/)
}
# A server keeps each directive in its place when it rewrites the file, and the values that a client can choose come last.
# The first value is therefore the one that the server wrote.
function keep_first(key, value) {
  if (key in state) return 0
  state[key] = value
  return 1
}
function keep_redis_state(count) {
  if (word[1] == "appendonly") return count == 2 && word[2] ~ /^(yes|no)$/ && keep_first("appendonly", word[2])
  if (word[1] != "replicaof" && word[1] != "slaveof") return 0
  # Without this line, safe start would assume that the node last ran as master.
  state["replicaof"] = "unknown.invalid 1"
  if (count != 3 || !is_address(word[2], word[3], 1)) return 0
  state["replicaof"] = word[2] " " word[3]
  return 1
}
function keep_sentinel_state(count, option, address) {
  option = word[2]
  address = word[4] " " word[5]
  if (word[1] != "sentinel") return 0
  if (option == "myid") return count == 3 && is_run_id(word[3]) && keep_first(option, word[3])
  if (option == "current-epoch") return count == 3 && is_integer(word[3], 20) && keep_first(option, word[3])
  if (word[3] "" != master_name) return 0
  if (option ~ /^(config|leader)-epoch$/) return count == 4 && is_integer(word[4], 20) && keep_first(option, word[4])
  # A failover pause raises this value.
  if (option == "down-after-milliseconds") return count == 4 && is_integer(word[4], 15) && keep_first(option, word[4])
  if (option == "monitor") return count == 6 && is_address(word[4], word[5], 1) && keep_first(option, address)
  # A Sentinel refuses to start with a duplicate, or with a host name unless it resolves host names.
  if (option ~ /^known-(replica|slave)$/) {
    if (count != 5 || !is_address(word[4], word[5], resolves_names) || !keep_first("replica " address)) return 0
    known_nodes = known_nodes "sentinel known-replica " master_name " " address "\n"
    return 1
  }
  if (option != "known-sentinel" || count != 6 || !is_address(word[4], word[5], resolves_names)) return 0
  if (!is_run_id(word[6]) || !keep_first("sentinel " word[6])) return 0
  known_nodes = known_nodes "sentinel known-sentinel " master_name " " address " " word[6] "\n"
  return 1
}
# Prints every epoch, even 0, so that each has its place before the known nodes.
function print_sentinel_state() {
  if ("myid" in state) print "sentinel myid", state["myid"]
  print "sentinel current-epoch", ("current-epoch" in state) ? state["current-epoch"] : 0
  print "sentinel config-epoch", master_name, ("config-epoch" in state) ? state["config-epoch"] : 0
  print "sentinel leader-epoch", master_name, ("leader-epoch" in state) ? state["leader-epoch"] : 0
  printf "%s", known_nodes
}
# SENTINEL SET persists a down-after that is safe only with shortened ping periods, but SENTINEL DEBUG does not persist
# the periods. With the default period of 1 s, the Sentinel would mark a healthy new master as down and fail over again.
function choose_down_after(rendered, value) {
  value = ("down-after-milliseconds" in state) ? state["down-after-milliseconds"] : rendered
  return value + 0 < min_down_after + 0 ? min_down_after : value
}'

# Functions that decide whether a dropped line is worth logging. They do not affect the new configuration.
# shellcheck disable=SC2016 # awk code
report_functions='
function get_directive(name) {
  name = tolower(word[1] == "sentinel" ? word[1] " " word[2] : word[1])
  # Valkey writes its own names.
  sub(/primary/, "master", name)
  sub(/^commandlog-execution-slower-than$/, "slowlog-log-slower-than", name)
  sub(/^commandlog-slow-execution-max-len$/, "slowlog-max-len", name)
  gsub(/_/, "-", name) # as in server_cpulist
  return name == "user" ? name " " word[2] : name
}
function normalize_value(text, base) {
  text = tolower(text)
  if (text !~ /^[0-9]+([kmg]?b|[kmg])$/) return text == "slave" ? "replica" : text
  base = text ~ /b$/ ? 1024 : 1000
  return sprintf("%.0f", int(text) * (text ~ /k/ ? base : text ~ /m/ ? base * base : text ~ /g/ ? base * base * base : 1))
}
function expect_values(directive, text, value, i) {
  expected[directive]
  for (i = split(text, value, " "); i > 0; i--) expected[directive, normalize_value(value[i])]
}
# Returns true if the line only repeats the rendered file, a default or a temporary setting in the notation of the server.
function is_expected(count, directive, is_first, i) {
  directive = get_directive()
  is_first = !(directive in seen)
  seen[directive]
  if (directive ~ /^(replica-priority|min-replicas-(to-write|max-lag)|repl-ping-replica-period|shutdown-on-sigterm)$/) return is_first
  if (directive == "user default" && !(directive in expected))
    return is_first && word[count] == "+@all" && (line ~ / nopass /) != ("requirepass" in expected)
  if (!(directive in expected)) return 0
  # The server resolves, reorders or escapes these values. A Sentinel cannot update its requirepass.
  if (directive ~ /^(dir|logfile|maxclients|notify-keyspace-events)$/ || (kind directive) == "sentinelrequirepass") return is_first
  if (word[2] ~ "^/proc/self/fd/9/tls-[a-z-]*$") return is_first # see server-user.sh
  if (word[1] == "user" && !is_first) return 0
  for (i = 2; i <= count; i++) {
    # The server also rewrites the permissions of a user, so compare only the ways to authenticate.
    if (word[1] == "user" && word[i] !~ /^(on|nopass|[#>].*)$/) continue
    if (!((directive, normalize_value(word[i])) in expected)) return 0
  }
  return 1
}
# Returns the line in printable ASCII, without the arguments that may be secret.
function describe_line(count, part, text, i, character, escaped, trimmed) {
  # With the default separator, BusyBox would also split at a carriage return, which the log must show.
  trimmed = line
  gsub("^[ \t\v\f]+|[ \t\v\f]+$", "", trimmed)
  count = split(trimmed, part, "[ \t\v\f]+")
  for (i = 1; i <= count && length(text) < 200; i++) {
    text = text (i > 1 ? " " : "") part[i]
    if (i < count && (tolower(word[i]) ~ /pass|auth|secret|token|rename-command/ || (i == 2 && tolower(word[1]) ~ /^(user|loadmodule)$/))) {
      text = text " (redacted)"
      break
    }
  }
  for (i = 1; i <= length(text) && i <= 200; i++) {
    character = substr(text, i, 1)
    escaped = escaped (character ~ /[ -~]/ && character != "\\" && character != "\"" ? character : sprintf("\\x%02x", byte[character]))
  }
  return "\"" escaped (length(text) > 200 ? "..." : "") "\""
}'

# verifies_hostnames: succeeds for a Sentinel with TLS of Redis 8.12 or later, whose release candidates have the version 8.11. By
# default, it takes a node for down if the certificate lacks its address (see cli_tls_option). Earlier versions reject the setting.
verifies_hostnames() {
  [ "$KIND" = sentinel ] && [ -n "${TLS_CA:-}" ] || return 1
  case $("$REDIS_SERVER" --version 2>/dev/null) in
    'Redis server v='[0-7].* | 'Redis server v=8.'[0-9].* | 'Redis server v=8.10.'*) return 1 ;;
    'Redis server v='*) return 0 ;;
    *) return 1 ;;
  esac
}

# print_rebuilt_config: prints a message for each dropped line, the line `--`, and the new configuration. Fails if a file cannot
# be read, and with 3 if a Sentinel's file names no valid master.
print_rebuilt_config() {
  LC_ALL=C CONF=$CONF awk -v kind="$KIND" -v master_name="$MASTER_NAME" -v min_down_after="${START_DOWN_AFTER:-1500}" \
    -v verifies_hostnames="$(! verifies_hostnames || echo yes)" \
    "$state_functions$report_functions"'
    function split_line(text) {
      text = line
      gsub(/["\r]/, "", text)
      return split(text, word, " ")
    }
    BEGIN {
      for (i = 1; i < 256; i++) byte[sprintf("%c", i)] = i
      master_name = master_name ""
      while ((status = (getline line <(ENVIRON["CONF"] ".rendered"))) > 0) {
        rendered_lines[++rendered_count] = line
        count = split_line()
        for (i = 2; i <= count; i++) expect_values(get_directive(), word[i])
        if (get_directive() == "sentinel resolve-hostnames") resolves_names = tolower(word[3]) == "yes"
      }
      if (status < 0) exit 1
      expect_values("latency-tracking-info-percentiles", "50 99 99.9")
      expect_values("client-output-buffer-limit", "normal replica pubsub 0 256mb 64mb 32mb 8mb 60")
      expect_values("sentinel resolve-hostnames", "resolve-hostnames no")
      expect_values("sentinel announce-hostnames", "announce-hostnames no")
      if ("sentinel tls-verify-hostnames" in expected) verifies_hostnames = ""
      expect_values("sentinel tls-verify-hostnames", "tls-verify-hostnames no")
      expect_values("save", "")

      while ((status = (getline line <(ENVIRON["CONF"]))) > 0) {
        # Vedette records the addresses of the nodes in the first lines (address-rewrite.ts).
        if (!is_past_addresses && line ~ /^# [A-Za-z0-9_.-]+ is at [A-Za-z0-9_.:%-]+ [0-9]+$/) {
          addresses = addresses line "\n"
          continue
        }
        is_past_addresses = 1
        count = split_line()
        if (count == 0 || word[1] ~ /^#/ || (kind == "redis" ? keep_redis_state(count) : keep_sentinel_state(count))) continue
        if (!is_expected(count) && ++dropped_count <= 20) print "dropped a line that vedette.yaml does not set: " describe_line()
      }
      if (status < 0) exit 1
      if (kind == "sentinel" && !("monitor" in state)) exit 3
      if (dropped_count > 20) print "dropped " (dropped_count - 20) " more lines"

      print "--"
      printf "%s", addresses
      for (i = 1; i <= rendered_count; i++) {
        line = rendered_lines[i]
        split_line()
        directive = get_directive()
        if (directive == "sentinel monitor") print directive, master_name, state["monitor"], word[6]
        else if (directive == "sentinel down-after-milliseconds") print directive, master_name, choose_down_after(word[4])
        else if (directive != "replicaof" && !(directive == "appendonly" && directive in state)) print line
      }
      if (verifies_hostnames) print "sentinel tls-verify-hostnames no"
      if (kind == "sentinel") print_sentinel_state()
      if ("appendonly" in state) print "appendonly", state["appendonly"]
      if ("replicaof" in state) print "replicaof", state["replicaof"]
    }'
}

# rebuild_config: replaces CONF in one step, so that a crash leaves the state in either the old or the new file, and logs the
# dropped lines. Fails like print_rebuilt_config, or if CONF cannot be written.
rebuild_config() {
  local rebuilt_config
  rebuilt_config=$nl$(print_rebuilt_config) || return
  printf '%s\n' "${rebuilt_config#*"$nl--$nl"}" | replace_file "$CONF" || { rm -f "$CONF.tmp.$$"; return 1; }
  printf '%s\n' "${rebuilt_config%%"$nl--$nl"*}" | while read -r dropped_line; do
    [ -z "$dropped_line" ] || log_message "${CONF##*/}: $dropped_line"
  done
}
