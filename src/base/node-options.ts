/**
 * The `NODE_OPTIONS` of the Node.js processes that Vedette starts. SIGUSR1 opens the inspector, which runs code for any
 * local user. The entry points (bin/entry-point.ts) also ignore the signal, but only once Node.js has started.
 */
export const NO_INSPECTOR_OPTION = "--disable-sigusr1";
