import { posix } from "node:path";
import { formatHostNames } from "../../cluster/status/host-status.ts";
import { parseYamlDocument } from "../../config/yaml-document.ts";
import { ENVIRONMENT_FILE } from "../../render/systemd/host-layout.ts";
import { redactTopologyText } from "../diagnostics/support-bundle/collect-config.ts";
import { findDeployedRevision, type SettingHashes } from "./deployment-revision.ts";
import type { InspectedHost } from "./host-facts.ts";
import { hashText, type Deployment } from "./plan-deployment.ts";

const HOST_LIST_KEY = "hosts";

/**
 * Lists the settings and copied files that a deployment changes on the hosts that have the deployed revision, such as
 * `change size: "small" → "large"`. Secrets are redacted.
 */
export function listSettingChanges(
  { configText, copies }: Deployment,
  hosts: readonly InspectedHost[],
): string[] {
  const changes = findDeployedRevision(hosts).hosts.flatMap(({ facts }) => [
    ...compareSettings(facts.contents["vedette.yaml"] ?? "", configText),
    ...facts.files
      .filter(({ path, sha256 }) => copies.has(path) && hashText(copies.get(path) ?? "") !== sha256)
      .map(({ path }) => `change the content of ${path}`),
  ]);
  return [...new Set(changes)];
}

/** Hashes a deployment's settings, copied files and S3 credentials, so that a revision contains no secret. */
export function hashSettings({ configText, copies, environment }: Deployment): SettingHashes {
  const values = parseSettings(configText);
  for (const [path, content] of copies) values.set(`the content of ${posix.basename(path)}`, content);
  if (environment !== null) values.set("the S3 credentials", environment);
  return new Map([...values].map(([key, value]) => [key, hashText(`${key}\n${value}`).slice(0, 16)]));
}

function compareSettings(oldText: string, newText: string): string[] {
  const [before, after] = [parseSettings(oldText), parseSettings(newText)];
  const [shownBefore, shownAfter] = [
    parseSettings(redactTopologyText(oldText)),
    parseSettings(redactTopologyText(newText)),
  ];
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((key) => before.get(key) !== after.get(key))
    .map((key) => {
      if (!before.has(key)) return `add ${key}: ${shownAfter.get(key)}`;
      if (!after.has(key)) return `remove ${key}: ${shownBefore.get(key)}`;
      return `change ${key}: ${shownBefore.get(key)} → ${shownAfter.get(key)}`;
    });
}

/** Returns the values of a deployed `vedette.yaml` as JSON, by dotted key. A host's keys start with `hosts.NAME`. */
function parseSettings(text: string): Map<string, string> {
  const flatten = (value: unknown, keys: string[]): [string, string][] => {
    if (keys.join() === HOST_LIST_KEY && Array.isArray(value))
      return value.flatMap((host: { name?: string } | null) => {
        const { name, ...fields } = host ?? {};
        return flatten(fields, [HOST_LIST_KEY, String(name)]);
      });
    // An empty mapping is a value, because it can enable a feature.
    if (
      typeof value !== "object" ||
      value === null ||
      Array.isArray(value) ||
      Object.keys(value).length === 0
    )
      return [[keys.join("."), JSON.stringify(value)]];
    return Object.entries(value).flatMap(([key, child]) => flatten(child, [...keys, key]));
  };
  return new Map(flatten(parseYamlDocument(text, "vedette.yaml").value, []));
}

/**
 * Returns a warning if a deployment copies the credentials of the operator's shell, which may be meant for another
 * purpose, or replaces those of a host that already backs up to S3, including one that uses an IAM role.
 */
export function getS3CredentialsWarning(
  { environment }: Deployment,
  hosts: readonly InspectedHost[],
): string | null {
  if (environment === null) return null;
  const formatNames = (list: readonly InspectedHost[]) => formatHostNames(list.map(({ name }) => name));
  const hasCredentials = ({ facts }: InspectedHost) => facts.contents[ENVIRONMENT_FILE] === environment;
  const replaced = hosts.filter((host) => host.deployed?.backup.s3 != null && !hasCredentials(host));
  const holder = hosts.find(hasCredentials);
  if (replaced.length === 0)
    return holder === undefined
      ? `this stores the AWS_* variables of this shell on ${formatNames(hosts)}; to use an IAM role instead, unset AWS_ACCESS_KEY_ID`
      : null;
  const source =
    holder === undefined
      ? "the AWS_* variables of this shell; to keep the current ones, unset AWS_ACCESS_KEY_ID"
      : `those of host ${holder.name}`;
  return `this replaces the S3 credentials on ${formatNames(replaced)} with ${source}`;
}
