# Prints the targets of a Makefile by group. Reads lines such as `up: ## Lifecycle: Start the cluster`.
BEGIN {
  print "Vedette: highly available Redis with Sentinel. make TARGET [VARIABLE=VALUE]"
}

/^[a-z][a-z0-9%-]*:.* ## / {
  name = $0
  sub(/:.*/, "", name)
  sub(/%/, "1..3", name)
  text = $0
  sub(/.* ## /, "", text)
  group = text
  sub(/:.*/, "", group)
  sub(/^[^:]*: /, "", text)
  if (group != last_group) printf "\n%s\n", group
  last_group = group
  printf "  %-22s %s\n", name, text
}

END {
  print "\nVariables: FILE= configuration file, ARGS= extra arguments, YES=1 skip confirmation, RUNTIME= local, docker or kubernetes"
  print "All other commands: ./vedette --help"
}
