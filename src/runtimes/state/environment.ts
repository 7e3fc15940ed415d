import type { Topology } from "../../topology/model.ts";

/**
 * Variables that servers may see. Nothing else of the caller's environment reaches them, secrets least of all. Without `OPENSSL_CONF` a
 * policy for TLS would hold for commands, and not for the nodes that they start.
 */
const SERVER_VARIABLES = ["PATH", "HOME", "LANG", "LC_ALL", "TZ", "TMPDIR", "USER", "OPENSSL_CONF"];

/** The variables by which the docker programs find their engine; a Redis server has no use for them. */
const DOCKER_VARIABLES = ["DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "XDG_RUNTIME_DIR"];

export function getServerEnv(): Record<string, string> {
  return pickEnv(SERVER_VARIABLES);
}

/** The variables that tell a program where its engine is, and which time a schedule means: it has to be replaced when they change. */
export function getRestartSensitiveEnv(isDocker: boolean): Record<string, string> {
  return pickEnv([...(isDocker ? DOCKER_VARIABLES : []), "TZ"]);
}

/** For programs of our own that outlive us, and for docker's. */
export function getHelperEnv(): Record<string, string> {
  return pickEnv([...SERVER_VARIABLES, ...DOCKER_VARIABLES]);
}

/** The variables needed to make backups into a bucket, and to reach it and people who get alerts, where the topology has such. */
export function getOutboundEnv({ backup, monitoring }: Topology): Record<string, string> {
  const [usesS3, sendsAlerts] = [backup.s3 !== null, monitoring?.alertmanager != null];
  return pickEnv(
    Object.keys(process.env).filter(
      (name) =>
        (usesS3 && /^AWS_|^NODE_EXTRA_CA_CERTS$/.test(name)) ||
        ((usesS3 || sendsAlerts) && /^(?:https?|all|no)_proxy$/i.test(name)),
    ),
  );
}

/** All that the steward has, and a command that may start one: with the variable that holds the password, where the topology names one. */
export function getSupervisorEnv(topology: Topology): Record<string, string> {
  const { password } = topology.security;
  const passwordVariables = password?.from === "environment" ? [password.name] : [];
  return { ...getHelperEnv(), ...getOutboundEnv(topology), ...pickEnv(passwordVariables) };
}

/** Whether the steward gets credentials that end within hours, and would make backups with them for as long as it runs. */
export function usesExpiringS3Credentials({ backup }: Topology, environment: NodeJS.ProcessEnv): boolean {
  const isAutomatic = backup.schedule !== null || backup.pointInTime;
  return backup.s3 !== null && isAutomatic && Boolean(environment["AWS_SESSION_TOKEN"]);
}

function pickEnv(names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.flatMap((name) => (process.env[name] ? [[name, process.env[name]]] : [])));
}
