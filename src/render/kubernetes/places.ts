import { CONTAINER_DATA_DIR, CONTAINER_NODE_DIR } from "../../topology/container-view.ts";

/** Where things are in the containers of a pod. */

/** Vedette's program and the scripts that start and end nodes; in an image of ours, too. */
export const POD_BUNDLE_DIR = "/vedette";
/** The same in the first container, which puts it there. */
export const POD_INIT_BUNDLE_DIR = "/shared";
/** The parts of that program, and the topology file. */
export const POD_BUNDLE_PARTS_DIR = "/parts";
/** One file for each user, with his password. */
export const POD_SECRETS_DIR = "/secrets";
/** The state that Vedette keeps: in the steward's pod for good, in others until the node starts. */
export const POD_STATE_DIR = "/state";
export { CONTAINER_DATA_DIR as POD_DATA, CONTAINER_NODE_DIR as POD_NODE };

/** Kubernetes writes into it, and the steward empties it again and again: no clocks are compared, and no port has to be open. */
export const POD_LIVENESS_FILE = "/tmp/steward.alive";

/** Files that commands name, a directory for each command: dumps and reports on the steward's disk; passwords and keys on none that outlives its pod. */
export const POD_UPLOADS_DIR = `${POD_STATE_DIR}/visitors`;
export const POD_SECRET_UPLOADS_DIR = "/tmp/visitors";

export const TOPOLOGY_FILE = "vedette.yaml";
/** Beside it: until when a cluster counts as one that has never held data (assets/node-start.sh, `newborn`), in seconds since 1970. */
export const BOOTSTRAP_FILE = "newborn";
