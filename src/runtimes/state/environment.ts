import type { Topology } from "../../topology/model.ts";

/**
 * Variables that servers may see. Nothing else of the caller's environment reaches them, secrets least of all. Without `OPENSSL_CONF` a
 * policy for TLS would hold for commands, and not for the nodes that they start.
 */
const PASSED_ON = ["PATH", "HOME", "LANG", "LC_ALL", "TZ", "TMPDIR", "USER", "OPENSSL_CONF"];

/** The variables by which the docker programs find their engine; a Redis server has no use for them. */
const FOR_DOCKER = ["DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "XDG_RUNTIME_DIR"];

export function serverEnvironment(): Record<string, string> {
  return only(PASSED_ON);
}

/** The variables that tell a program where its engine is, and which time a schedule means: it has to be replaced when they change. */
export function lastingEnvironment(isDocker: boolean): Record<string, string> {
  return only([...(isDocker ? FOR_DOCKER : []), "TZ"]);
}

/** For programs of our own that outlive us, and for docker's. */
export function helperEnvironment(): Record<string, string> {
  return only([...PASSED_ON, ...FOR_DOCKER]);
}

/** The variables needed to make backups into a bucket, and to reach it and people who get alerts, where the topology has such. */
export function outwardEnvironment({ backup, monitoring }: Topology): Record<string, string> {
  const [bucket, people] = [backup.s3 !== null, monitoring?.alertmanager != null];
  return only(
    Object.keys(process.env).filter(
      (name) =>
        (bucket && /^AWS_|^NODE_EXTRA_CA_CERTS$/.test(name)) ||
        ((bucket || people) && /^(?:https?|all|no)_proxy$/i.test(name)),
    ),
  );
}

/** All that the steward has, and a command that may start one: with the variable that holds the password, where the topology names one. */
export function stewardEnvironment(topology: Topology): Record<string, string> {
  const { password } = topology.security;
  const named = password?.from === "environment" ? [password.name] : [];
  return { ...helperEnvironment(), ...outwardEnvironment(topology), ...only(named) };
}

/** Whether the steward gets credentials that end within hours, and would make backups with them for as long as it runs. */
export function hasPassingCredentials({ backup }: Topology, environment: NodeJS.ProcessEnv): boolean {
  const byItself = backup.schedule !== null || backup.pointInTime;
  return backup.s3 !== null && byItself && Boolean(environment["AWS_SESSION_TOKEN"]);
}

function only(names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.flatMap((name) => (process.env[name] ? [[name, process.env[name]]] : [])));
}
