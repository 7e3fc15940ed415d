import { INSIDE_DATA, INSIDE_NODE } from "../../topology/container-view.ts";

/** Where things are in the containers of a pod. */

/** Vedette's program and the scripts that start and end nodes; in an image of ours, too. */
export const POD_PROGRAM = "/vedette";
/** The same in the first container, which puts it there. */
export const POD_SHARED = "/shared";
/** The parts of that program, and the topology file. */
export const POD_PARTS = "/parts";
/** One file for each user, with his password. */
export const POD_SECRETS = "/secrets";
/** The state that Vedette keeps: in the steward's pod for good, in others until the node starts. */
export const POD_STATE = "/state";
export { INSIDE_DATA as POD_DATA, INSIDE_NODE as POD_NODE };

/** Kubernetes writes into it, and the steward empties it again and again: no clocks are compared, and no port has to be open. */
export const POD_ALIVE = "/tmp/steward.alive";

/** Files that commands name, a directory for each command: dumps and reports on the steward's disk; passwords and keys on none that outlives its pod. */
export const POD_VISITORS = `${POD_STATE}/visitors`;
export const POD_SECRET_VISITORS = "/tmp/visitors";

export const TOPOLOGY_FILE = "vedette.yaml";
/** Beside it: until when a cluster counts as one that has never held data (assets/node-start.sh, `newborn`), in seconds since 1970. */
export const NEWBORN_FILE = "newborn";
