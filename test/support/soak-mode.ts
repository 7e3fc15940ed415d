/**
 * True if one of these environment variables selects a specific soak test. `make soak` then runs only the
 * selected tests.
 */
export const isSpecificSoakSelected = [
  "SOAK_FAILOVERS",
  "SOAK_FAULTS",
  "SOAK_KEEPING",
  "SOAK_PAIRS",
  "SOAK_CHANGES",
  "SOAK_CONSOLE",
].some((name) => process.env[name] !== undefined);
