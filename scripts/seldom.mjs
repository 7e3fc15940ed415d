/**
 * Test files that only `make test ALL=1` has: the cluster in further modes (containers, secrets that change while it runs) and
 * what stands at its edge. They take as long as half of the others together, and what they are about seldom changes. Whoever
 * changes that runs them.
 */
export const SELDOM = [
  "test/docker/addresses.test.ts",
  "test/docker/compose.test.ts",
  "test/docker/drills.test.ts",
  "test/docker/errors.test.ts",
  "test/docker/monitoring.test.ts",
  "test/docker/node-host.test.ts",
  "test/docker/secured.test.ts",
  "test/docker/upgrade.test.ts",
  "test/live/alertmanager.test.ts",
  "test/live/backup-bucket.test.ts",
  "test/live/clocks.test.ts",
  "test/live/drill-cli.test.ts",
  "test/live/fast-profile.test.ts",
  "test/live/frameworks.test.ts",
  "test/live/history.test.ts",
  "test/live/names.test.ts",
  "test/live/ordinary-user.test.ts",
  "test/live/reset.test.ts",
  "test/live/rotate.test.ts",
  "test/live/s3-store.test.ts",
  "test/live/securing.test.ts",
  "test/live/soak.test.ts",
  "test/live/spreading.test.ts",
];
