import { formatHostNames } from "../../cluster/host-status.ts";
import { parseYamlDocument } from "../../config/yaml-document.ts";
import { ENVIRONMENT_FILE } from "../../render/systemd/host-layout.ts";
import { redactTopologyText } from "../diagnostics/support-bundle/collect-config.ts";
import type { InspectedHost } from "./host-facts.ts";
import { hashText, type Deployment } from "./plan-deployment.ts";
import { listClusterMembers } from "./plan-membership.ts";

const HOST_LIST_KEY = "hosts";

/**
 * Lists the settings and copied files that a deployment changes on the cluster's hosts, such as
 * `change size: "small" → "large"`. Secrets are redacted. Vedette cannot tell an edit from an outdated file that
 * reverts another operator's edit, so the operator must see every change.
 */
export function listSettingChanges(
  { configText, copies }: Deployment,
  hosts: readonly InspectedHost[],
): string[] {
  const changes = listClusterMembers(hosts).flatMap(({ facts }) => [
    ...compareSettings(facts.contents["vedette.yaml"] ?? "", configText),
    ...facts.files
      .filter(({ path, sha256 }) => copies.has(path) && hashText(copies.get(path) ?? "") !== sha256)
      .map(({ path }) => `change the content of ${path}`),
  ]);
  return [...new Set(changes)];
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

/** Returns the values of a deployed `vedette.yaml` as JSON, by dotted key. Each host is one value, `hosts.NAME`. */
function parseSettings(text: string): Map<string, string> {
  const flatten = (value: unknown, keys: string[]): [string, string][] => {
    if (keys.join() === HOST_LIST_KEY && Array.isArray(value))
      return value.map((host: { name?: string } | null) => [`hosts.${host?.name}`, JSON.stringify(host)]);
    if (typeof value !== "object" || value === null || Array.isArray(value))
      return [[keys.join("."), JSON.stringify(value)]];
    return Object.entries(value).flatMap(([key, child]) => flatten(child, [...keys, key]));
  };
  return new Map(flatten(parseYamlDocument(text, "vedette.yaml").value, []));
}

/**
 * Returns a warning if a deployment replaces the credentials of hosts that already back up to S3, including those that
 * use an IAM role. The operator's shell may have credentials for another purpose.
 */
export function getS3CredentialsWarning(
  { environment }: Deployment,
  hosts: readonly InspectedHost[],
): string | null {
  const hasCredentials = ({ facts }: InspectedHost) => facts.contents[ENVIRONMENT_FILE] === environment;
  const replaced = hosts.filter((host) => host.deployed?.backup.s3 != null && !hasCredentials(host));
  if (environment === null || replaced.length === 0) return null;
  const holder = hosts.find(hasCredentials);
  const source =
    holder === undefined
      ? "the AWS_* variables of this shell; to keep the current ones, unset AWS_ACCESS_KEY_ID"
      : `those of host ${holder.name}`;
  return `this replaces the S3 credentials on ${formatHostNames(replaced.map(({ name }) => name))} with ${source}`;
}
