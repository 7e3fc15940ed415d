import type { ActivityReport, ClientGroup } from "../../src/cluster/node-activity-report.ts";
import { FIXTURE_NOW } from "./cluster-builder.ts";

/** Returns 30 connections that run `KEYS` and hold nothing, with overrides. */
export function createClientGroup(overrides: Partial<ClientGroup> = {}): ClientGroup {
  return {
    name: "report-*",
    user: "app",
    host: "10.0.0.5",
    address: "10.0.0.5:50412",
    count: 30,
    idleCount: 0,
    bufferBytes: 600 * 1024,
    lastCommand: "KEYS",
    channels: 0,
    patterns: 0,
    watchedKeys: 0,
    trackingClients: 0,
    queuedCommands: 0,
    blockedClients: 0,
    holderAddress: null,
    ...overrides,
  };
}

/** Returns a report of a master that 30 clients saturate with `KEYS`, with overrides. */
export function createActivityReport(overrides: Partial<ActivityReport> = {}): ActivityReport {
  const group = createClientGroup();
  return {
    node: "redis-master",
    source: "node",
    time: FIXTURE_NOW,
    intervalMs: 4_000,
    busyFraction: 0.98,
    unexplainedFraction: 0.02,
    latencyMs: 47,
    commands: [
      { name: "KEYS", callsPerSecond: 475, share: 0.95, meanMs: 2, causeShare: 0, likelyClients: [group] },
      { name: "GET", callsPerSecond: 2_500, share: 0.01, meanMs: 0.004, causeShare: 0, likelyClients: [] },
    ],
    causes: [],
    clients: 40,
    maxClients: 10_000,
    clientGroups: [group],
    ...overrides,
  };
}
