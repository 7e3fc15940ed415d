import { describe, expect, it } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import type { CliOptions } from "../../terminal/options.ts";
import {
  createNextRevision,
  findDeployedRevision,
  formatRevision,
  MAX_LOGGED_CHANGES,
  REVISION_FILE,
  type DeploymentRevision,
} from "./deployment-revision.ts";
import { compareWithRevision, confirmUndoneChanges } from "./outdated-config.ts";
import { planHostDeployment, type Deployment } from "./plan-deployment.ts";
import { planMembershipChange } from "./plan-membership.ts";
import { checkHostGroup } from "./preflight-checks.ts";
import { createDeployment, type PlannedHost, type Preflight } from "./preflight.ts";
import { findPreviousDeployment } from "./revert-deployment.ts";
import { hashSettings } from "./setting-changes.ts";
import { SshSession } from "./ssh-session.ts";

const TIME = "2026-03-01T12:00:00.000Z";
const S3 = "backup: { s3: { url: s3://backups } }";

const toDeployment = (each: string | Deployment) =>
  typeof each === "string" ? createTestDeployment(each) : each;

/** Returns a host after these deployments have completed. Revision N is by `operator-N`. */
function createHost(name: string, ...history: (string | Deployment)[]): PlannedHost {
  const deployments = history.map(toDeployment);
  const revision = deployments.reduce<DeploymentRevision | null>(
    (deployed, each, index) =>
      createNextRevision(deployed, hashSettings(each), { by: `operator-${index + 1}`, time: TIME }),
    null,
  );
  const last = deployments.at(-1);
  const contents = {
    "vedette.yaml": last?.configText,
    environment: last?.environment ?? undefined,
    [REVISION_FILE]: revision === null ? undefined : formatRevision(revision),
  };
  return {
    name,
    session: new SshSession({ name, ssh: `admin@${name}` }, null),
    facts: { ...createHostFacts("directory vedette used 4000000 /var/lib/vedette/shop"), contents },
    deployed: last?.topology ?? null,
  } as unknown as PlannedHost;
}

const createHosts = (...history: (string | Deployment)[]) =>
  ["a", "b", "c"].map((name) => createHost(name, ...history));

function withContents(host: PlannedHost, contents: Record<string, string>): PlannedHost {
  return { ...host, facts: { ...host.facts, contents: { ...host.facts.contents, ...contents } } };
}

function listUndoneKeys(hosts: PlannedHost[], file: string | Deployment, selectsBinaries = false): string[] {
  const { undoneChanges } = compareWithRevision({ deployment: toDeployment(file), hosts }, selectsBinaries);
  return undoneChanges.map(({ key, by }) => `${key} by ${by}`);
}

describe("compareWithRevision", () => {
  it.each([
    ["an old value", ["size: small", "size: large"], "size: small", ["size by operator-2"]],
    [
      "a value from two revisions ago",
      ["size: dev", "size: small", "size: large"],
      "size: dev",
      ["size by operator-2"],
    ],
    ["an omitted key", ["", "size: large"], "", ["size by operator-2"]],
    ["a removed key", ["size: large", ""], "size: large", ["size by operator-2"]],
    ["an old value next to a new edit", ["", "size: large"], "proxy: on", ["size by operator-2"]],
    ["an omitted empty mapping", ["", "proxy: {}"], "", ["proxy by operator-2"]],
    ["no undo in the deployed file", ["size: small", "size: large"], "size: large", []],
    ["no undo in a new value", ["size: small", "size: large"], "size: dev", []],
    ["no undo in removing a key of the first revision", ["size: small"], "", []],
    ["no undo in expanding a value", ["", "proxy: on"], "proxy: { writePort: 6500 }", []],
    ["no undo in the first deployment", [], "size: small", []],
  ])("finds %s", (_, history, file, expected) => {
    expect(listUndoneKeys(createHosts(...history), file)).toEqual(expected);
  });

  it("finds an omitted host, and an old field of a host that also has a new edit", () => {
    const hosts = createHosts("", createTestDeployment("", "[a, b, { ssh: c, witness: true }, d]"));
    expect(listUndoneKeys(hosts, createTestDeployment("", "[a, b, { ssh: c, zone: x }]"))).toEqual([
      "hosts.c.witness by operator-2",
      "hosts.d.ssh by operator-2",
      "hosts.d.address by operator-2",
    ]);
  });

  it("finds an old password file and old S3 credentials, and stores neither", () => {
    const create = (secret: string): Deployment => ({
      ...createTestDeployment(`security: { passwordFile: secret }\n${S3}`),
      copies: new Map([["/etc/vedette/shop/files/security.passwordFile", secret]]),
      environment: secret,
    });
    const hosts = createHosts(create("old-secret"), create("new-secret"));
    expect(listUndoneKeys(hosts, create("old-secret"))).toEqual([
      "the content of security.passwordFile by operator-2",
      "the S3 credentials by operator-2",
    ]);
    expect(hosts[0]?.facts.contents[REVISION_FILE]).not.toContain("-secret");
  });

  it("lets upgrade --rollback set only binaries back", () => {
    const hosts = createHosts("", "binaries: /opt/redis-8", "binaries: /opt/redis-8\nsize: large");
    expect(listUndoneKeys(hosts, "", true)).toEqual(["size by operator-3"]);
    expect(listUndoneKeys(hosts, "size: large")).toEqual(["binaries by operator-2"]);
  });

  it("ignores a host that was excluded or wiped", () => {
    const hosts = [
      createHost("a", "size: small"),
      createHost("b"),
      createHost("c", "size: small", "size: large"),
    ];
    expect(listUndoneKeys(hosts, "size: small")).toEqual(["size by operator-2"]);
    expect(compareWithRevision({ deployment: toDeployment("size: large"), hosts }, false)).toEqual({
      deployedRevision: { revision: 2, by: "operator-2", time: TIME },
      settingChanges: [],
      undoneChanges: [],
    });
  });

  it("accepts both the old and the new file after an interrupted deployment", () => {
    const contents = { "vedette.yaml": toDeployment("size: large").configText };
    const hosts = createHosts("size: small").map((host) =>
      host.name === "a" ? withContents(host, contents) : host,
    );
    expect([listUndoneKeys(hosts, "size: small"), listUndoneKeys(hosts, "size: large")]).toEqual([[], []]);
  });
});

describe("the deployed revision", () => {
  it("stays the same if no setting changes", () => {
    expect(findDeployedRevision(createHosts("size: small", "size: small")).revision?.revision).toBe(1);
  });

  it("is that of the majority if an excluded host has another one with the same number", () => {
    const hosts = [createHost("a", "", "size: dev"), ...createHosts("", "size: large").slice(1)];
    expect(findDeployedRevision(hosts).hosts.map(({ name }) => name)).toEqual(["b", "c"]);
  });

  it("keeps only the latest changes", () => {
    let revision: DeploymentRevision | null = null;
    for (let index = 0; index < MAX_LOGGED_CHANGES + 10; index++)
      revision = createNextRevision(revision, new Map([["key", String(index)]]), { by: "a", time: TIME });
    expect(revision?.changes).toHaveLength(MAX_LOGGED_CHANGES);
    expect(revision?.changes.at(-1)?.revision).toBe(MAX_LOGGED_CHANGES + 10);
  });

  it("is unknown if a file is damaged, or if one host is excluded and another was wiped", () => {
    const check = (...hosts: PlannedHost[]) =>
      checkHostGroup(toDeployment("").topology, hosts).map(({ message }) => message);
    const [a, b] = [createHost("a", ""), createHost("b", "")];
    expect(check(a, b)).toEqual([]);
    expect(check(a, createHost("b"), createHost("c"))).toEqual([]);
    expect(check(a, createHost("b"))).toEqual([
      expect.stringContaining("host c: it may have a later configuration"),
    ]);
    expect(check(a, b, withContents(createHost("c", ""), { [REVISION_FILE]: "{" }))).toEqual([
      expect.stringContaining("host c: its /etc/vedette/shop/revision.json is damaged"),
    ]);
  });
});

describe("findPreviousDeployment", () => {
  function findPreviousText(inspected: PlannedHost[]): string | undefined {
    const deployment = toDeployment("size: medium");
    const hosts = inspected.map((host) => ({
      ...host,
      plan: planHostDeployment(deployment, host.name, "v1", host.facts),
    }));
    const membership = planMembershipChange(deployment.topology.hosts, hosts);
    const preflight = { deployment, hosts, membership, restartOnlyChanges: [] } as unknown as Preflight;
    return findPreviousDeployment(preflight)?.configText;
  }

  it("returns the file that all hosts have", () => {
    expect(findPreviousText(createHosts("size: large"))).toBe(toDeployment("size: large").configText);
  });

  it.each([1, 2])("returns no file that only %i hosts report, even with the highest revision", (count) => {
    const forged = createHosts("", "backup: { dir: /run/systemd/system/ssh.service.d }");
    expect(findPreviousText([...forged.slice(0, count), ...createHosts("").slice(count)])).toBeUndefined();
  });

  it("returns no environment that only one host reports", () => {
    const forged = withContents(createHost("a", ""), { environment: "LD_PRELOAD=/tmp/x.so" });
    expect(findPreviousText([forged, ...createHosts("").slice(1)])).toBeUndefined();
  });
});

it("ignores a malformed address that a new host reports", () => {
  const text = "name: shop\nhosts: [a, b, c]";
  const hosts = ["a", "b", "c"].map((name, index) => ({
    name,
    deployed: null,
    facts: createHostFacts(`ssh-connection 10.0.0.254 40000 ${name === "a" ? "x}" : `10.0.0.${index}`} 22`),
  }));
  const { topology } = createDeployment(parseTestTopology(text).topology, hosts, {}, text);
  expect(topology.hosts.map(({ address }) => address)).toEqual(["a", "10.0.0.1", "10.0.0.2"]);
});

describe("confirmUndoneChanges", () => {
  function confirmFile(file: string, options: CliOptions): Promise<boolean> {
    const deployment = toDeployment(file);
    const preflight = {
      deployment,
      hosts: [createHost("a", ""), ...createHosts("", "size: large").slice(1)],
    };
    const invocation = { io: { log: () => {}, interactive: false }, options, topology: deployment.topology };
    return confirmUndoneChanges(
      invocation as unknown as WorkstationInvocation,
      preflight,
      compareWithRevision(preflight, false),
    );
  }

  it("refuses an undo with --yes, and says who made the change and where the deployed file is", async () => {
    await expect(confirmFile("", { yes: true })).rejects.toMatchObject({
      code: "OUTDATED_CONFIG",
      message: expect.stringContaining("size, changed in revision 2 (operator-2, 2026-03-0"),
      next: expect.stringMatching(
        /ssh admin@b sudo cat \/etc\/vedette\/shop\/vedette.yaml.*--overwrite-revision 2/,
      ),
    });
  });

  it("accepts an undo only with the number of the deployed revision", async () => {
    expect(await confirmFile("", { overwriteRevision: "2" })).toBe(true);
    await expect(confirmFile("", { overwriteRevision: "1" })).rejects.toThrow(
      "the deployed revision is 2, not 1",
    );
  });

  it("accepts a new edit, also with the flag of an earlier run", async () => {
    expect(await confirmFile("size: dev", { overwriteRevision: "1" })).toBe(true);
  });
});

describe("the S3 credentials of a deployment", () => {
  const text = `name: shop\nhosts: [a, b, c]\n${S3}`;
  const select = (hosts: PlannedHost[], env: NodeJS.ProcessEnv) =>
    createDeployment(parseTestTopology(text).topology, hosts, env, text).environment;

  it("are those of the deployed revision if the shell has none", () => {
    const [old, current] = [
      { ...toDeployment(S3), environment: "old" },
      { ...toDeployment(S3), environment: "current" },
    ];
    expect(select([createHost("a", old), createHost("b", old, current)], {})).toBe("current");
  });

  it("must not expire", () => {
    expect(() => select([], { AWS_ACCESS_KEY_ID: "id", AWS_SESSION_TOKEN: "token" })).toThrow(
      "they are temporary",
    );
  });
});
