/**
 * The `NODE_OPTIONS` of the Node.js processes that Vedette starts. SIGUSR1 opens the inspector, which runs code for any
 * local user, and Node.js 20 has no `--disable-sigusr1`. No socket can listen on this multicast address, so the attempt
 * fails. The entry points (bin/entry-point.ts) also ignore the signal, but only once Node.js has started.
 */
export const NO_INSPECTOR_OPTION = "--inspect-port=[ff00::]:0";
