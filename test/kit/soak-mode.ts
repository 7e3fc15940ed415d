/** `make soak` with SOAK_FAILOVERS, SOAK_FAULTS, SOAK_KEEPING, SOAK_PAIRS, SOAK_CHANGES or SOAK_CONSOLE does those and nothing else. */
export const isSpecificSoakSelected = [
  "SOAK_FAILOVERS",
  "SOAK_FAULTS",
  "SOAK_KEEPING",
  "SOAK_PAIRS",
  "SOAK_CHANGES",
  "SOAK_CONSOLE",
].some((name) => process.env[name] !== undefined);
