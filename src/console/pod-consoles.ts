import { randomBytes } from "node:crypto";
import { networkInterfaces } from "node:os";
import { VedetteError } from "../base/errors.ts";
import { tryReadText } from "../base/file-reads.ts";
import type { Topology } from "../config/topology.ts";
import type { ConsoleDependencies } from "./console-app.ts";
import { createConsoleDependencies } from "./console-dependencies.ts";

/** The consoles that only the supervisor's pod on Kubernetes runs. */

/** The port that the console's Service targets (chart/templates/console.yaml). `vedette console` uses another one. */
const SERVICE_TARGET_PORT = 6480;

/** Failed logins are delayed but not limited, so only its length protects a password from guessing. */
const MIN_PASSWORD_LENGTH = 16;

/**
 * Creates the dependencies of the console behind the Service. It serves plain HTTP, because the Ingress terminates TLS,
 * and has no read-only link.
 *
 * @param passwordFile the mounted Secret, which is read for each use because Kubernetes updates it
 */
export function createServiceConsoleDependencies(
  topology: Topology,
  passwordFile: string,
): ConsoleDependencies {
  const unpublishedToken = generateSecret();
  // `::` also accepts IPv4, but is an error in a pod without IPv6.
  const bind = Object.values(networkInterfaces())
    .flat()
    .some((each) => each?.family === "IPv6")
    ? "::"
    : "0.0.0.0";
  return {
    ...createConsoleDependencies(topology, { bind, port: SERVICE_TARGET_PORT }),
    exposure: "service",
    tls: null,
    password: () => readServicePassword(passwordFile),
    linkToken: () => unpublishedToken,
  };
}

/**
 * Creates the dependencies of a viewer's console, on a free loopback port. Its password is never revealed, so the
 * read-only link is the only way in.
 */
export function createViewerConsoleDependencies(topology: Topology): ConsoleDependencies {
  const [unpublishedPassword, token] = [generateSecret(), generateSecret()];
  return {
    ...createConsoleDependencies(topology, { bind: "127.0.0.1", port: 0 }),
    exposure: "viewer",
    password: () => unpublishedPassword,
    linkToken: () => token,
  };
}

function readServicePassword(file: string): string {
  const password = tryReadText(file)?.trim() ?? "";
  if (password.length >= MIN_PASSWORD_LENGTH) return password;
  const problem =
    password === ""
      ? "its Secret does not exist or has no key `password`"
      : `it has fewer than ${MIN_PASSWORD_LENGTH} characters`;
  throw new VedetteError(
    `reading the console's password: ${problem}; correct the Secret that console.existingSecret names`,
  );
}

function generateSecret(): string {
  return randomBytes(32).toString("base64url");
}
