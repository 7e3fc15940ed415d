import { CONTAINER_DATA_DIR, CONTAINER_NODE_DIR } from "../../config/container-view.ts";

/** Paths inside the containers of a pod. The Helm chart mounts its volumes at these paths. */

/** The directory of Vedette in its image. The container of a node has only the `assets` subdirectory. */
export const POD_VEDETTE_DIR = "/vedette";
/** The volume to which the init container copies the shell scripts. */
export const POD_INIT_SCRIPTS_DIR = "/scripts";
/** The list of the modules that assets/copy-server.sh copies out of the server's image. */
export const POD_MODULE_LIST = `${POD_INIT_SCRIPTS_DIR}/modules.txt`;
/** The directory in the supervisor's pod that has the copy of each module under its original path. */
export const POD_MODULES_DIR = "/server/modules";
/** The ConfigMap with the configuration file. */
export const POD_CONFIG_DIR = "/config";
/** The `standby` record from the state ConfigMap, in the init container of a standby's node. */
export const POD_STANDBY_RECORD = "/records/standby.json";
/** The age identities from `kubernetes.identitySecret`, in the supervisor's container. */
export const POD_IDENTITY_FILE = "/run/vedette-identity/identity";
/** The directory with the keys of the password Secret and the active passwords. */
export const POD_SECRETS_DIR = "/secrets";
/**
 * Vedette's state directory. It is persistent in the supervisor's pod. Other pods keep it only until the node
 * starts.
 */
export const POD_STATE_DIR = "/state";
export { CONTAINER_DATA_DIR as POD_DATA, CONTAINER_NODE_DIR as POD_NODE };

/** The copies of the mounted TLS files that a node's scripts use; see `copy_tls_files` in assets/lib/run-server.sh. */
export const POD_SCRIPT_TLS_FILES = { ca: "/tmp/ca.crt", cert: "/tmp/tls.crt", key: "/tmp/tls.key" };

/**
 * The supervisor's liveness file. The probe writes to it and the supervisor periodically truncates it, which
 * needs neither a clock comparison nor an open port.
 */
export const POD_LIVENESS_FILE = "/tmp/supervisor.alive";

/**
 * Directories for the files that commands upload or download, with one subdirectory per command. Dumps and
 * reports go on the supervisor's persistent volume. Passwords and keys go on a volume that is deleted with
 * the pod.
 */
export const POD_UPLOADS_DIR = `${POD_STATE_DIR}/uploads`;
export const POD_SECRET_UPLOADS_DIR = "/tmp/uploads";

export const TOPOLOGY_FILE = "vedette.yaml";
/**
 * The file next to `vedette.yaml` that holds the end of the bootstrap period, in Unix seconds. Until then the
 * cluster is assumed never to have held data (see `is_bootstrapping` in assets/lib/start-redis.sh).
 */
export const BOOTSTRAP_DEADLINE_FILE = "bootstrap";
