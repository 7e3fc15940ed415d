# Prints the targets of a Makefile by group. Reads lines such as `up: | ready ## Lifecycle: Start the cluster`.
BEGIN {
  print "Vedette: highly available Redis with Sentinel. make TARGET [FILE=vedette.yaml] [ARGS=\"...\"]"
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
  print "\nVariables: FILE= configuration file, NODE= node name, ARGS= extra arguments, YES=1 skip confirmation, RUNTIME= local, docker or kubernetes"
}
