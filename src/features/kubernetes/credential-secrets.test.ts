import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import type { KubernetesObject } from "../../render/kubernetes/object-helpers.ts";
import type { ClusterCredentials } from "../../data/catalog/credentials-format.ts";
import { generateIdentity, identityToRecipient } from "../../../test/support/recovery/age-keys.ts";
import { prepareCredentialSecrets, publishEncryptedCa } from "./credential-secrets.ts";

const SAVED: ClusterCredentials = {
  passwords: { users: { password: "hunter2" }, additionalUsers: [], previous: null },
  ca: { cert: "the-certificate", key: "the-private-key" },
};

function createOperation(secrets: Record<string, Record<string, string>>, yaml = "") {
  const text = `name: shop\nruntime: kubernetes\nsecurity: { auth: password, tls: on }\n${yaml}`;
  const commands: (readonly string[])[] = [];
  return {
    commands,
    topology: parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology,
    async find(_: string, name: string) {
      const entries = Object.entries(secrets[name] ?? {}).map(([key, value]) => [key, btoa(value)]);
      return name in secrets ? { data: Object.fromEntries(entries) } : null;
    },
    async apply(objects: readonly (KubernetesObject & { stringData?: Record<string, string> })[]) {
      for (const { metadata, stringData = {} } of objects) secrets[metadata.name ?? ""] = stringData;
    },
    run: async (args: readonly string[]) => String(commands.push(args)),
  };
}

it("creates the Secrets that `up` would generate, and accepts them again", async () => {
  const secrets = {};
  const { createSecrets } = await prepareCredentialSecrets(createOperation(secrets), SAVED);
  expect(secrets).toEqual({});
  await createSecrets();
  expect(secrets).toEqual({
    "shop-users": { password: "hunter2" },
    "shop-ca": { "tls.crt": "the-certificate", "tls.key": "the-private-key" },
  });
  expect((await prepareCredentialSecrets(createOperation(secrets), SAVED)).warnings).toEqual([]);
});

it.each([
  ["shop-users", "password"],
  ["shop-ca", "tls.key"],
  ["shop-tls", "ca.crt"],
])("refuses a cluster whose Secret %s has another %s", async (name, key) => {
  const operation = createOperation({ [name]: { [key]: "other" } });
  await expect(prepareCredentialSecrets(operation, SAVED)).rejects.toThrow(`in the Secret ${name}; nothing`);
});

it("only warns about the Secrets that the operator supplies", async () => {
  const secrets = { mine: { password: "other" } };
  const operation = createOperation(secrets, "kubernetes: { usersSecret: mine, tlsSecret: my-tls }");
  const { warnings, createSecrets } = await prepareCredentialSecrets(operation, SAVED);
  await createSecrets();
  expect(secrets).toEqual({ mine: { password: "other" } });
  expect(warnings.join()).toMatch(/you supply the certificates.*the Secret mine is not the saved one/);
});

it("gives the pods the CA key only encrypted, and only if the backups are encrypted", async () => {
  const secrets = { "shop-ca": { "tls.crt": "the-certificate", "tls.key": "the-private-key" } };
  const unencrypted = createOperation(secrets);
  await publishEncryptedCa(unencrypted);
  expect(unencrypted.commands).toEqual([]);
  const recipient = await identityToRecipient(await generateIdentity());
  const operation = createOperation(secrets, `backup: { recipients: [${recipient}] }`);
  await publishEncryptedCa(operation);
  const [command = []] = operation.commands;
  expect(command.slice(0, 3)).toEqual(["patch", "secret", "shop-tls"]);
  const { stringData } = JSON.parse(command.at(-1) ?? "");
  expect(stringData["ca.recipients"]).toBe(recipient);
  expect(atob(stringData["ca.encrypted"])).toMatch(/^age-encryption\.org\/v1\n/);
});
