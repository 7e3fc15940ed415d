import { describe, expect, it } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import type { InspectedHost } from "./host-facts.ts";
import { hashText, type Deployment } from "./plan-deployment.ts";
import { getS3CredentialsWarning, listSettingChanges } from "./setting-changes.ts";

/** Returns hosts that have received a deployment. */
function createHosts(
  { topology, configText, environment, copies }: Deployment,
  names = ["a", "b", "c"],
): InspectedHost[] {
  const facts = {
    ...createHostFacts(
      ...[...copies].map(([path, text]) => `file ${hashText(text)} 600 vedette:vedette ${path}`),
    ),
    contents: { "vedette.yaml": configText, environment: environment ?? undefined },
  };
  return names.map((name) => ({ name, facts, deployed: topology }));
}

describe("listSettingChanges", () => {
  it("lists nothing for new hosts or an unchanged file", () => {
    const deployment = createTestDeployment("security: { passwordFile: secret }");
    expect(listSettingChanges(deployment, [{ name: "a", facts: createHostFacts(), deployed: null }])).toEqual(
      [],
    );
    expect(listSettingChanges(deployment, createHosts(deployment))).toEqual([]);
  });

  it("lists each setting and host that an outdated file reverts, once for all hosts", () => {
    const current = createTestDeployment("size: large\nredis: { config: { hz: 20 } }", "[a, b, c, d]");
    expect(listSettingChanges(createTestDeployment("size: small\nproxy: on"), createHosts(current))).toEqual([
      'remove hosts.d.ssh: "d"',
      'remove hosts.d.address: "d"',
      'change size: "large" → "small"',
      "remove redis.config.hz: 20",
      'add proxy: "on"',
    ]);
  });

  it("lists a changed secret and a changed copied file without their content", () => {
    const create = (token: string) =>
      createTestDeployment(
        `security: { passwordFile: secret }\nmonitoring: { prometheus: on, alertmanager: { webhook: "https://example.com/${token}" } }`,
      );
    const copies = new Map([["/etc/vedette/shop/files/security.passwordFile", "new-secret"]]);
    const changes = listSettingChanges(
      { ...create("new-secret"), copies },
      createHosts(create("old-secret")),
    );
    expect(changes).toEqual([
      expect.stringContaining("change monitoring.alertmanager.webhook"),
      "change the content of /etc/vedette/shop/files/security.passwordFile",
    ]);
    expect(changes.join()).not.toContain("-secret");
  });
});

describe("getS3CredentialsWarning", () => {
  const withS3 = (environment: string | null) => ({
    ...createTestDeployment("backup: { s3: { url: s3://backups } }"),
    environment,
  });

  it.each([
    ["other credentials", "old"],
    ["an IAM role", null],
  ])("warns if the shell's credentials replace %s", (_, deployed) => {
    expect(getS3CredentialsWarning(withS3("new"), createHosts(withS3(deployed)))).toContain(
      "on hosts a, b, c with the AWS_* variables of this shell",
    );
  });

  it("names the host whose credentials the others get", () => {
    const hosts = [...createHosts(withS3("old"), ["a"]), ...createHosts(withS3("new"), ["b", "c"])];
    expect(getS3CredentialsWarning(withS3("old"), hosts)).toContain("on hosts b, c with those of host a");
  });

  it.each([
    ["a cluster that did not use S3", createHosts(createTestDeployment())],
    ["a new cluster", createHosts(createTestDeployment()).map((host) => ({ ...host, deployed: null }))],
  ])("warns before it copies the shell's credentials to %s", (_, hosts) => {
    expect(getS3CredentialsWarning(withS3("new"), hosts)).toContain(
      "stores the AWS_* variables of this shell on hosts a, b, c",
    );
  });

  it("does not warn if the credentials are unchanged", () => {
    expect(getS3CredentialsWarning(withS3("same"), createHosts(withS3("same")))).toBeNull();
    expect(getS3CredentialsWarning(withS3(null), createHosts(withS3(null)))).toBeNull();
  });
});
