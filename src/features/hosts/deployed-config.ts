import path from "node:path";
import { stringify } from "yaml";
import { mapReceiverFiles } from "../../config/settings/alert-receivers.ts";
import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import { parseDirectiveValue } from "../../config/config-file-layer.ts";
import { validateConfigSchema } from "../../config/config-schema.ts";
import { normalizeDirectiveName } from "../../config/directives.ts";
import type { ReadFile } from "../../config/included-files.ts";
import { resolveTopology } from "../../config/resolve-topology.ts";
import type { Topology } from "../../config/topology.ts";
import { parseYamlDocument } from "../../config/yaml-document.ts";
import { getHostConfigPath } from "../../render/systemd/host-layout.ts";
import { GENERATED_NOTICE } from "../../render/systemd/host-units.ts";
import { DEFAULTS_VERSION, parseWithDeployedDefaults } from "../../config/changed-defaults.ts";

/** The keys that name a file on the workstation, apart from `include` directives and those of users and receivers. */
const FILE_KEYS = [
  "security.passwordFile",
  "security.certificates.ca",
  "security.certificates.cert",
  "security.certificates.key",
  "backup.identityFile",
  "monitoring.grafana.passwordFile",
  "monitoring.alertmanager.webhookFile",
  "monitoring.alertmanager.email.passwordFile",
  "monitoring.alertmanager.slack.urlFile",
  "monitoring.alertmanager.heartbeatFile",
];

/** A file on the workstation that the configuration names, and that the hosts get a copy of. */
export interface CopiedFile {
  key: string;
  source: string;
  target: string;
  isInclude: boolean;
}

/** The `vedette.yaml` that all hosts get. */
export interface DeployedConfig {
  text: string;
  copies: CopiedFile[];
}

type Mapping = Record<string, unknown>;

/** Lists the names of the hosts whose entry in the workstation's file sets neither `address` nor `bind`. */
export function listHostsWithDetectedAddress({ hosts }: Topology, text: string): string[] {
  const entries = asMapping(parseYamlDocument(text, "vedette.yaml").value)["hosts"];
  return hosts.flatMap(({ name }, index) => {
    const { address, bind } = asMapping(Array.isArray(entries) ? entries[index] : null);
    return address === undefined && bind === undefined ? name : [];
  });
}

/**
 * Converts the workstation's `vedette.yaml` to the one for the hosts: sets each host's name and address, and points
 * the paths of local files to their copies. Drops comments, so that editing one changes nothing on the hosts.
 *
 * @param addresses the address of each host whose entry sets none, by name
 */
export function renderDeployedConfig(
  topology: Topology,
  text: string,
  addresses: ReadonlyMap<string, string>,
): DeployedConfig {
  const config = asMapping(parseYamlDocument(text, "vedette.yaml").value);
  const entries: unknown[] = Array.isArray(config["hosts"]) ? config["hosts"] : [];
  delete config["sshConfig"];
  config["hosts"] = topology.hosts.map(({ name, ssh, address }, index) => ({
    name,
    ssh,
    address: addresses.get(name) ?? address,
    ...asMapping(entries[index]),
  }));
  const copies: CopiedFile[] = [];
  const addCopy = (key: string, file: string, isInclude: boolean) => {
    const target = getHostConfigPath(topology.name, `files/${key}`);
    copies.push({ key, source: path.resolve(topology.baseDir, file), target, isInclude });
    return target;
  };
  for (const key of FILE_KEYS) {
    const names = key.split(".");
    const [parent, name] = [findMapping(config, names.slice(0, -1)), names.at(-1) ?? ""];
    if (typeof parent[name] === "string") parent[name] = addCopy(key, parent[name], false);
  }
  const users = findMapping(config, ["security", "users"]);
  for (const [name, value] of Object.entries(users)) {
    // Users can share a mapping through a YAML alias, so each gets a new one.
    const user = asMapping(value);
    if (typeof user["passwordFile"] === "string")
      users[name] = {
        ...user,
        passwordFile: addCopy(`security.users.${name}.passwordFile`, user["passwordFile"], false),
      };
  }
  const alertmanager = findMapping(config, ["monitoring", "alertmanager"]);
  if (alertmanager["receivers"] !== undefined)
    alertmanager["receivers"] = mapReceiverFiles(
      alertmanager["receivers"],
      "monitoring.alertmanager.receivers",
      (file, key) => addCopy(key.replaceAll(/\W+/g, "."), file, false),
    );
  for (const kind of ["redis", "sentinel"] as const) {
    const nodeKeys = Object.keys(findMapping(config, [kind, "nodes"])).map((id) => [kind, "nodes", id]);
    for (const section of [[kind], ...nodeKeys]) {
      const directives = findMapping(config, [...section, "config"]);
      for (const name of Object.keys(directives).filter(
        (each) => normalizeDirectiveName(each) === "include",
      )) {
        const parsed = parseDirectiveValue(kind, "include", [directives[name]].flat().map(String));
        directives[name] = ("lines" in parsed ? parsed.lines.flat() : []).map((file, index) =>
          addCopy(`${section.join(".")}.config.include.${index}`, file, true),
        );
      }
    }
  }
  return {
    text: `${GENERATED_NOTICE}\n# defaults: ${DEFAULTS_VERSION}\n${stringify(config, { lineWidth: 0 })}`,
    copies,
  };
}

/** Returns the `DEFAULTS_VERSION` with which a host's `vedette.yaml` was deployed. */
export function parseDefaultsVersion(deployedText: string): number {
  return Number(/^# defaults: (\d+)$/m.exec(deployedText)?.[1] ?? 1);
}

/**
 * Returns the content of a file's copy. Nested includes are inlined, because their paths do not exist on the hosts.
 * @throws {UsageError} if a file cannot be read
 */
export function readCopiedFile(copy: CopiedFile, read: ReadFile): string {
  let text: string;
  try {
    text = read(copy.source);
  } catch (cause) {
    throw new UsageError(`reading ${copy.source}, which ${copy.key} names`, {
      cause,
      next: advise`create the file on this workstation; ${vedette`up`} copies it to the hosts`,
    });
  }
  if (!copy.isInclude) return text;
  const lines = text.split("\n");
  for (const { args, line } of parseRedisConf(text).filter(({ name }) => name === "include"))
    lines[line - 1] = args
      .map((file) => readCopiedFile({ ...copy, source: path.resolve(path.dirname(copy.source), file) }, read))
      .join("\n");
  return lines.join("\n");
}

/**
 * Resolves a deployed `vedette.yaml` as a host would. Ignores validation errors, because another version of Vedette
 * may have deployed it. The result has no hosts if the file does not show the hosts or a known engine.
 *
 * @param files the content of the included files, by path on the hosts
 */
export function parseDeployedConfig(
  cluster: string,
  text: string,
  files: ReadonlyMap<string, string> = new Map(),
): Topology {
  return parseWithDeployedDefaults(text, parseDefaultsVersion(text), (each) =>
    resolveOnHost(cluster, each, files),
  );
}

function resolveOnHost(cluster: string, text: string, files: ReadonlyMap<string, string>): Topology {
  const file = getHostConfigPath(cluster, "vedette.yaml");
  const { value, problems } = parseYamlDocument(text, file);
  const read = (name: string) => {
    const content = files.get(name);
    if (content === undefined) throw new Error(`${name} is not available on the workstation`);
    return content;
  };
  const sources = { baseDir: path.dirname(file), problems, read };
  const settings = validateConfigSchema(value, problems);
  const hasKnownEngine = !problems.hasError("engine");
  const { topology } = resolveTopology(settings, file, sources).resolved;
  return hasKnownEngine ? topology : { ...topology, hosts: [] };
}

function asMapping(value: unknown): Mapping {
  return typeof value === "object" && value !== null ? (value as Mapping) : {};
}

/** Returns the mapping at a path of keys, or a new empty one if there is none. */
function findMapping(root: Mapping, keys: readonly string[]): Mapping {
  return keys.reduce((mapping, key) => asMapping(mapping[key]), root);
}
