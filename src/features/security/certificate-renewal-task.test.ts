import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { CertificateChain } from "../../certificates/certificate-expiry.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { CERTIFICATE_RENEWAL_RECORD } from "../../state/state-records.ts";
import { CertificateRenewalTask } from "./certificate-renewal-task.ts";

const { topology, snapshot } = buildDefaultCluster();
const DAY_MS = 86_400_000;
const managedTls = { clients: "optional", providedFiles: null, dir: "/tls" } as const;
const externalTls = { ...managedTls, providedFiles: { ca: "ca", cert: "cert", key: "key" } };

function createChain(days: number, fingerprint = String(days)): CertificateChain {
  return [{ name: "node", fingerprint, notBefore: 0, notAfter: snapshot.observedAt + days * DAY_MS }];
}

/** Returns a task with fake files and a fake command, which a test controls through `state`. */
function createFixture(
  file: CertificateChain,
  served: CertificateChain,
  tls: typeof managedTls | typeof externalTls,
) {
  const state = { file: file as CertificateChain | Error, served, failure: null as string | null };
  const read = () => {
    if (state.file instanceof Error) throw state.file;
    return [
      { owner: "ca", chain: createChain(0) },
      { owner: "client", chain: state.file },
    ];
  };
  const commands: string[] = [];
  const runCommand = async (_topology: unknown, _log: string, ...command: string[]) => {
    commands.push(command.join(" "));
    return state.failure;
  };
  const secured = { ...topology, security: { ...topology.security, tls } };
  const store = createMemoryStore();
  const runtime = {
    certificates: { read },
    paths: { logs: "/nowhere" },
    store,
  } as unknown as ConstructorParameters<typeof CertificateRenewalTask>[1];
  const createTask = () => new CertificateRenewalTask(secured, runtime, () => {}, runCommand);
  let task = createTask();
  return {
    state,
    commands,
    restartSupervisor: () => void (task = createTask()),
    /** Runs the task after `seconds`, and returns the message of the finding about the renewal. */
    runAt: async (seconds: number, overrides: Partial<Snapshot> = {}) => {
      const nodes = snapshot.nodes.map((node) => ({ ...node, certificateChain: state.served }));
      const observedAt = snapshot.observedAt + seconds * 1000;
      await task
        .run({ ...snapshot, observedAt, nodes, operation: null, pause: null, ...overrides })
        .catch((error: unknown) => expect(error).toEqual(new Error(state.failure ?? "")));
      const certificateRenewal = await store.read(CERTIFICATE_RENEWAL_RECORD);
      const findings = evaluateFindings(secured, { ...snapshot, certificateRenewal });
      return findings.find(({ code }) => code === "CERTIFICATE_RENEWAL_FAILED")?.message;
    },
  };
}

/** Returns the commands that two runs start, given the days until the files and the served certificate expire. */
async function getCommandsRun(fileDays: number, servedDays: number, overrides: Partial<Snapshot> = {}) {
  const fixture = createFixture(createChain(fileDays), createChain(servedDays), managedTls);
  fixture.state.failure = "a node is down";
  await fixture.runAt(0, overrides);
  await fixture.runAt(1, overrides);
  return fixture.commands;
}

it("renews once, before the expiry warning, if a file or a served certificate expires soon", async () => {
  expect([
    await getCommandsRun(32, 32),
    await getCommandsRun(30.5, 300),
    await getCommandsRun(300, 30.5),
  ]).toEqual([[], ["certs renew"], ["certs renew"]]);
});

it.each([
  ["a later expiry", createChain(90)],
  ["an earlier expiry", createChain(1)],
  ["the same expiry", createChain(29, "other names")],
  ["another intermediate CA", [...createChain(29), ...createChain(900)]],
])("reloads an external certificate with %s within a minute", async (_, next) => {
  const { state, commands, runAt } = createFixture(createChain(29), createChain(29), externalTls);
  await runAt(0);
  expect(commands).toEqual([]);
  state.file = next;
  expect(await runAt(31)).toBeUndefined();
  state.served = next;
  expect([await runAt(32), await runAt(600), commands]).toEqual([undefined, undefined, ["certs renew"]]);
});

it("reports a failed renewal or an unreadable file until the files are usable again", async () => {
  const { state, commands, runAt } = createFixture(createChain(90), createChain(29), externalTls);
  state.failure = "the key does not match";
  expect(await runAt(0)).toContain("the key does not match");
  expect([await runAt(59), commands.length]).toEqual([expect.stringContaining("the key"), 1]);
  await runAt(61);
  expect(commands).toHaveLength(2);
  state.file = new Error("bad PEM");
  expect(await runAt(100)).toContain("bad PEM");
  state.file = state.served;
  expect([await runAt(140), commands.length]).toEqual([undefined, 2]);
});

it("reports a renewal that had no effect, and does not repeat it at every restart of the supervisor", async () => {
  const { commands, runAt, restartSupervisor } = createFixture(createChain(90), createChain(29), externalTls);
  for (let seconds = 0; seconds < 400; seconds += 10) {
    restartSupervisor();
    await runAt(seconds);
  }
  expect(commands).toHaveLength(3);
  expect(await runAt(400)).toContain("did not replace the certificate");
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
