import { describeError, UsageError } from "../../../base/errors.ts";
import { toProblemHint, TopologyError, type ConfigProblem } from "../../../config/config-problems.ts";
import { formatDisplayPath } from "../../../config/load-topology.ts";
import type { AdditionalUser } from "../../../config/settings/security-settings.ts";
import type { Topology } from "../../../config/topology.ts";
import type { AdditionalPassword } from "../../interface/credentials.ts";
import { readPasswordFromSource } from "./password-source.ts";

/**
 * Reads the passwords of `security.users`. Omits those in Kubernetes Secrets, unless this process runs in a pod.
 * @throws {TopologyError} with one problem for each source that is missing or unusable
 */
export function readAdditionalPasswords(topology: Topology): AdditionalPassword[] {
  const passwords: AdditionalPassword[] = [];
  const problems: ConfigProblem[] = [];
  for (const user of topology.security.users) {
    try {
      const password = readPasswordFromSource(user.password, topology.baseDir, user.passwordOrigin.key);
      if (password !== null) passwords.push({ user: user.name, password });
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      problems.push(toPasswordProblem(topology, user, error));
    }
  }
  if (problems.length > 0) throw new TopologyError(problems);
  return passwords;
}

/** Converts an error about a user's password to a problem at the key that names its source. */
export function toPasswordProblem(
  topology: Topology,
  { passwordOrigin: { key, line, column } }: AdditionalUser,
  error: UsageError,
): ConfigProblem {
  return {
    level: "error",
    file: topology.file === null ? "vedette.yaml" : formatDisplayPath(topology.file, process.cwd()),
    line,
    column,
    key,
    found: null,
    message: describeError(error),
    ...toProblemHint(error.remedy),
  };
}
