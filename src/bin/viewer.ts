import { join } from "node:path";
import { runViewerSession } from "../cli/viewer-session.ts";
import { POD_STATE_DIR, TOPOLOGY_FILE } from "../render/kubernetes/pod-paths.ts";
import { formatViewerLine } from "../runtimes/kubernetes/viewer-protocol.ts";

/** Serves one connection to the viewer port, which the supervisor passes as stdin and stdout. */
async function main(): Promise<void> {
  process.stdout.on("error", () => process.exit(1)); // the client has disconnected
  await runViewerSession(join(POD_STATE_DIR, TOPOLOGY_FILE), process.stdin, (message) =>
    process.stdout.write(formatViewerLine(message)),
  );
  process.stdout.write("", () => process.exit(0));
}

export const ended = main();
