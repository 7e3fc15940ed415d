import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { CertificateRenewalTask } from "./certificate-renewal-task.ts";

const { topology, snapshot } = buildDefaultCluster();
const DAY_MS = 86_400_000;
const managedTls = { clients: "optional", providedFiles: null, dir: "/tls" } as const;
const externalTls = { ...managedTls, providedFiles: { ca: "ca", cert: "cert", key: "key" } };

/**
 * Returns the commands that the task runs, given the days until the certificate files expire and the days
 * until the certificate that the nodes serve expires.
 */
async function getCommandsRun(
  fileDays: number,
  servedDays: number,
  overrides: Partial<Snapshot> = {},
  tls: typeof managedTls | typeof externalTls = managedTls,
) {
  const { observedAt } = snapshot;
  const facts = { file: "", name: "", hosts: [], notBefore: 0, issuer: "" };
  const readCertificates = () => [
    { owner: "ca", notAfter: observedAt, ...facts },
    { owner: "client", notAfter: observedAt + fileDays * DAY_MS, ...facts },
  ];
  const commands: string[] = [];
  const run = async (_topology: unknown, _log: string, ...command: string[]) => {
    commands.push(command.join(" "));
    return "a node is down";
  };
  const secured = { ...topology, security: { ...topology.security, tls } };
  const runtime = { certificates: { read: readCertificates }, paths: { logs: "/nowhere" } } as never;
  const task = new CertificateRenewalTask(secured, runtime, () => {}, run);
  const nodes = snapshot.nodes.map((node) => ({
    ...node,
    certificateChain: [{ ...facts, fingerprint: "", notAfter: observedAt + servedDays * DAY_MS }],
  }));
  const observed = { ...snapshot, nodes, operation: null, pause: null, ...overrides };
  await task.run(observed).catch((error: unknown) => expect(error).toEqual(new Error("a node is down")));
  await task.run(observed);
  return commands;
}

it("renews once, before the expiry warning, if a file or a served certificate expires soon", async () => {
  expect([
    await getCommandsRun(32, 32),
    await getCommandsRun(30.5, 300),
    await getCommandsRun(300, 30.5),
  ]).toEqual([[], ["certs renew"], ["certs renew"]]);
});

it("reloads external certificates only when the files are newer than the served certificate", async () => {
  expect([
    await getCommandsRun(1, 1, {}, externalTls),
    await getCommandsRun(90, 90, {}, externalTls),
    await getCommandsRun(90, 29, {}, externalTls),
  ]).toEqual([[], [], ["certs renew"]]);
});

it("does not renew during a pause, without a master, or while a Sentinel is down", async () => {
  const pause = { until: Infinity } as unknown as Snapshot["pause"];
  expect(await getCommandsRun(1, 1, { pause })).toEqual([]);
  expect(await getCommandsRun(1, 1, { master: null })).toEqual([]);
  expect(
    await getCommandsRun(1, 1, {
      sentinels: snapshot.sentinels.map((sentinel) => ({ ...sentinel, up: false })),
    }),
  ).toEqual([]);
});
