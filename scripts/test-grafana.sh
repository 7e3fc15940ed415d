#!/usr/bin/env bash
# Starts the Grafana of the checkout's Compose file, and checks that it loads every dashboard and applies a changed password.
# Requires Docker Compose, curl and jq. Use a disposable machine: the container, network and volume are those of the
# default cluster, so the script does not delete them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# request PATH: retries while Grafana starts and provisions the dashboards.
request() {
  curl --fail --silent --show-error --retry 60 --retry-delay 2 --retry-all-errors \
    --config <(echo "${password:+user = admin:$password}") "http://127.0.0.1:3001/api/$1"
}

list_panels() { jq '[.. | .panels? // empty | .[].title]'; }

trap 'docker compose logs redis-grafana; docker compose stop redis-grafana' EXIT
docker compose up --detach --no-deps redis-grafana
request health
password=$(docker compose exec -T redis-grafana cat /var/lib/grafana/admin-password)
request datasources/uid/vedette-prometheus >/dev/null
for file in config/grafana/dashboards/*.json; do
  request "dashboards/uid/$(jq -r .uid "$file")" | list_panels | diff <(list_panels <"$file") -
  echo "Grafana loaded $file"
done

# Only a start with an existing database resets the password.
docker compose exec -T redis-grafana sh -c 'head -c 18 /dev/urandom | base64 >/var/lib/grafana/admin-password'
password=$(docker compose exec -T redis-grafana cat /var/lib/grafana/admin-password)
docker compose restart redis-grafana
request datasources/uid/vedette-prometheus >/dev/null
echo 'Grafana accepts the changed password'
