import { join } from "node:path";
import { createServerAgentServer } from "../runtimes/hosts/server-agent.ts";
import { createWorkspaceService } from "../runtimes/hosts/workspace-service.ts";
import { createDirectAccess } from "../runtimes/local/server-access.ts";
import { getStatePaths } from "../state/state-paths.ts";

// Runs a host's server agent: `node dist/server-agent.js STATE_DIR [NODE DATA_DIR]`. systemd starts it as the server
// user, which cannot read `vedette.yaml`. See docs/decisions/server-user.md.

/** The descriptor of the listening socket that systemd passes (sd_listen_fds(3)). */
const SOCKET_FD = 3;

const [stateDir = "", id, dataDir] = process.argv.slice(2);
const nodes = id === undefined || dataDir === undefined ? [] : [{ id, dataDir }];
const paths = getStatePaths({ runtime: "hosts", stateDir });
const access = createDirectAccess({ redis: { nodes } }, paths, paths.serverRoot);
const workspaces = createWorkspaceService(join(paths.serverRoot, "workspaces"));
createServerAgentServer({ ...access, workspaces }).listen({ fd: SOCKET_FD });
