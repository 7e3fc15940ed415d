import { join } from "node:path";
import { pollUntil } from "../base/clock.ts";
import { describeError } from "../base/errors.ts";
import { loadTopology } from "../config/load-topology.ts";
import { serveConsole } from "../console/console-server.ts";
import { createServiceConsoleDependencies } from "../console/pod-consoles.ts";
import { createContext } from "../engine/context.ts";
import { POD_STATE_DIR, TOPOLOGY_FILE } from "../render/kubernetes/pod-paths.ts";
import type { Secrets } from "../runtimes/interface/credentials.ts";
import { readSecrets } from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import { CONSOLE_PASSWORD_FILE_ENV } from "../runtimes/kubernetes/pod-services.ts";
import { selectAdviceCluster } from "../terminal/advice-cluster.ts";
import { openRuntime } from "../terminal/open-runtime.ts";
import { createProcessLogger } from "../terminal/process-logger.ts";

const CREDENTIALS_CHECK_INTERVAL_MS = 2_000;

/** Uses the configured format and level once they are known. */
let log = createProcessLogger("console", null);

/**
 * Runs the console behind the Kubernetes Service, until its credentials for the nodes change. The supervisor starts it,
 * and starts it again when it exits.
 */
async function main(): Promise<void> {
  const { topology } = loadTopology(join(POD_STATE_DIR, TOPOLOGY_FILE), POD_STATE_DIR, "kubernetes");
  log = createProcessLogger("console", topology);
  selectAdviceCluster(topology);
  const secrets = readSecrets(topology);
  const ctx = createContext(topology, openRuntime(topology, secrets, log), secrets, log);
  const deps = createServiceConsoleDependencies(topology, process.env[CONSOLE_PASSWORD_FILE_ENV] ?? "");
  const haveCredentialsChanged = async () =>
    formatCredentials(readSecrets(topology)) !== formatCredentials(secrets);
  await Promise.race([
    serveConsole(ctx, deps, new AbortController().signal, () =>
      log(`serving the console on port ${deps.settings.port}`),
    ),
    pollUntil(haveCredentialsChanged, { timeoutMs: Infinity, intervalMs: CREDENTIALS_CHECK_INTERVAL_MS }),
  ]);
  log("restarting, because the password of the user operator or the CA has changed");
}

function formatCredentials({ passwords, tls }: Secrets): string {
  return JSON.stringify([passwords?.operator, tls?.options.ca]);
}

main().then(
  () => process.exit(0),
  (error: unknown) => {
    log(`exiting: ${describeError(error)}`, { level: "fatal", err: error });
    process.exit(1);
  },
);
