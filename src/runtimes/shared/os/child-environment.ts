import { NO_INSPECTOR_OPTION } from "../../../base/node-options.ts";
import { findUnsupportedTimeZone } from "../../../base/time-zone.ts";
import type { Topology } from "../../../config/topology.ts";
import { listPasswordVariables } from "../../../config/settings/security-settings.ts";

/**
 * The only environment variables passed to servers, so that the caller's secrets never reach them.
 * `OPENSSL_CONF` is included so that a TLS policy applies to the nodes as well as to the commands that start
 * them.
 */
const SERVER_VARIABLES = ["PATH", "HOME", "TZ", "USER", "OPENSSL_CONF"];

/**
 * Since Redis 7.2, a server exits if the host lacks its locale, such as one that SSH has forwarded. The locale also decides the
 * order of `SORT ALPHA`, which must be the same on all nodes. assets/systemd-unit.sh sets it too.
 */
const FIXED_VARIABLES = { LC_ALL: "C" };

/** The variables that the Docker CLI uses to find its engine. Redis servers do not need them. */
const DOCKER_VARIABLES = ["DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "XDG_RUNTIME_DIR"];

/** Returns the allowlisted environment for server processes. */
export function getServerEnv(): Record<string, string> {
  // Redis logs local times without a zone, so it must not follow a `TZ` that Vedette ignores when it reads them.
  const names = SERVER_VARIABLES.filter((name) => name !== "TZ" || findUnsupportedTimeZone() === null);
  return { ...pickEnv(names), ...FIXED_VARIABLES };
}

/** Returns the environment for a temporary server or one of Redis's tools, which may run through the Docker CLI. */
export function getRedisBinaryEnv(): Record<string, string> {
  return { ...getServerEnv(), ...pickEnv(DOCKER_VARIABLES) };
}

/**
 * Returns the variables that select the Docker engine and the time zone of schedules. A long-running process
 * must be restarted when they change.
 */
export function getRestartSensitiveEnv(isDocker: boolean): Record<string, string> {
  return pickEnv([...(isDocker ? DOCKER_VARIABLES : []), "TZ"]);
}

/** Returns the environment for Vedette's detached helper processes and for the Docker CLI. */
export function getHelperProcessEnv(): Record<string, string> {
  return {
    ...pickEnv([...SERVER_VARIABLES, ...DOCKER_VARIABLES, "TMPDIR"]),
    ...FIXED_VARIABLES,
    NODE_OPTIONS: NO_INSPECTOR_OPTION,
  };
}

/**
 * Returns the AWS, CA and HTTP proxy variables needed for S3 backups and alert notifications, if those are
 * configured.
 */
export function getS3AndHttpProxyEnv({ backup, monitoring }: Topology): Record<string, string> {
  const [usesS3, sendsAlerts] = [backup.s3 !== null, monitoring?.alertmanager != null];
  return pickEnv(
    Object.keys(process.env).filter(
      (name) =>
        (usesS3 && /^AWS_|^NODE_EXTRA_CA_CERTS$/.test(name)) ||
        ((usesS3 || sendsAlerts) && /^(?:https?|all|no)_proxy$/i.test(name)),
    ),
  );
}

/**
 * Returns the environment for the supervisor and for commands that may start it, including the configured
 * password variables.
 */
export function getSupervisorEnv(topology: Topology): Record<string, string> {
  const passwordVariables = listPasswordVariables(topology.security);
  return { ...getHelperProcessEnv(), ...getS3AndHttpProxyEnv(topology), ...pickEnv(passwordVariables) };
}

/**
 * Returns true if the supervisor would run automatic S3 backups with AWS session credentials, which expire
 * within hours.
 */
export function usesExpiringS3Credentials({ backup }: Topology, environment: NodeJS.ProcessEnv): boolean {
  const isAutomatic = backup.schedule !== null || backup.pointInTime;
  return backup.s3 !== null && isAutomatic && Boolean(environment["AWS_SESSION_TOKEN"]);
}

function pickEnv(names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.flatMap((name) => (process.env[name] ? [[name, process.env[name]]] : [])));
}
