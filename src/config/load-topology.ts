import { existsSync, fstatSync, lstatSync, statSync } from "node:fs";
import { devNull } from "node:os";
import path from "node:path";
import { getErrorCode, tryOrNull, UsageError } from "../base/errors.ts";
import { withOpenFile } from "../base/file-reads.ts";
import { advise, shell, vedette } from "../base/remedy.ts";
import { readUserText } from "../base/user-files.ts";
import { UserTextError } from "../base/user-text.ts";
import { MAX_CONFIG_BYTES, parseYamlDocument } from "./yaml-document.ts";
import type { ReadFile } from "./included-files.ts";
import type { ResolvedTopology, RuntimeKind, Topology } from "./topology.ts";
import {
  assertTrustedFileOwners,
  listOwnerCheckedDirectories,
  type PathOwnership,
} from "./file-ownership.ts";
import { ConfigProblemCollector, TopologyError } from "./config-problems.ts";
import { resolveTopology, type TopologyWithProblems } from "./resolve-topology.ts";
import { validateConfigSchema } from "./config-schema.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";

const DEFAULT_FILE = "vedette.yaml";
/**
 * A common alternative file name. Ignoring it and using the defaults would select a different cluster than
 * the user intended.
 */
const ALTERNATIVE_FILE = "vedette.yml";

export const WORLD_WRITABLE = 0o002;
const STICKY = 0o1000;

/** The environment variable that holds the namespace in the supervisor's pod. */
export const POD_NAMESPACE_ENV = "VEDETTE_NAMESPACE";

/** The files that the kubelet and the chart's init container put in that pod. Elsewhere, only root can create them. */
export const POD_FILES = ["/var/run/secrets/kubernetes.io/serviceaccount/namespace", "/state/vedette.yaml"];

/**
 * Loads the configuration file at `file`. If `file` is null, loads `vedette.yaml` or `vedette.yml` from
 * `cwd`, or the built-in defaults if neither exists.
 *
 * @param runtime overrides the runtime in the file
 * @throws TopologyError (a UsageError) that lists every problem in the file; UsageError if the file cannot be
 *   read, or if another user controls it or the state directory (see `assertTrustedFileOwners`)
 */
export function loadTopology(file: string | null, cwd: string, runtime?: RuntimeKind): ResolvedTopology {
  return requireValidTopology(loadTopologyWithProblems(file, cwd, runtime));
}

/**
 * Loads a topology like `loadTopology`, but returns validation errors instead of throwing them, so that the
 * caller can run further checks.
 */
export function loadTopologyWithProblems(
  file: string | null,
  cwd: string,
  runtime?: RuntimeKind,
): TopologyWithProblems {
  const { checked, opened } = readTopologyFiles(file, cwd, runtime);
  const currentUid = process.geteuid?.();
  // A pod has only one user, and the owners on its volumes depend on the storage driver.
  if (checked.resolved !== null && currentUid !== undefined && !isInSupervisorPod())
    assertTrustedFiles(currentUid, checked.resolved.topology, opened);
  return checked.resolved === null ? checked : { ...checked, resolved: withPodNamespace(checked.resolved) };
}

/** Adds the pod's namespace, which suggested commands need and the configuration of a Helm release lacks. */
function withPodNamespace(resolved: ResolvedTopology): ResolvedTopology {
  if (!isInSupervisorPod()) return resolved;
  const { topology } = resolved;
  const namespace = process.env[POD_NAMESPACE_ENV] ?? null;
  return { ...resolved, topology: { ...topology, kubernetes: { ...topology.kubernetes, namespace } } };
}

/**
 * Loads a topology like `loadTopology`, without checking file ownership. Use it only if the caller executes
 * nothing that the topology or its state directory names, or inside a container that has a single user.
 */
export function loadUntrustedTopology(
  file: string | null,
  cwd: string,
  runtime?: RuntimeKind,
): ResolvedTopology {
  return requireValidTopology(readTopologyFiles(file, cwd, runtime).checked);
}

/** Returns the configuration file of the nearest parent directory of `dir` that has one, or null. Does not read it. */
export function findConfigFileAbove(dir: string): string | null {
  const parent = path.dirname(dir);
  if (parent === dir) return null;
  const files = [DEFAULT_FILE, ALTERNATIVE_FILE].map((name) => path.join(parent, name));
  return files.find((file) => existsSync(file)) ?? findConfigFileAbove(parent);
}

/**
 * Returns whether this process runs in the pod of the supervisor or the role labeler. File owners are not checked
 * there, so the variable is not enough.
 */
export function isInSupervisorPod(): boolean {
  return process.env[POD_NAMESPACE_ENV] !== undefined && POD_FILES.every((file) => existsSync(file));
}

/** Returns true if the cluster's state and passwords are in a pod or on hosts, and this process is not. */
export function isRemoteCluster({ runtime, localHost }: Topology): boolean {
  return RUNTIME_TRAITS[runtime].runsCommandsInCluster && !isInSupervisorPod() && localHost === null;
}

/**
 * A file that was read, with the owner and mode taken from the open descriptor. The path may point to another
 * file by the time of the check.
 */
interface OpenedFile extends PathOwnership {
  mode: number;
}

function readTopologyFiles(
  file: string | null,
  cwd: string,
  runtime?: RuntimeKind,
): { checked: TopologyWithProblems; opened: OpenedFile[] } {
  const absolute = path.resolve(cwd, file ?? findDefaultFile(cwd));
  const opened: OpenedFile[] = [];
  const read = (name: string) =>
    withOpenFile(name, (fd) => {
      const stat = fstatSync(fd);
      const role = name === absolute ? "topology" : "other";
      // Ignore the mode of a character device, because reading it does not return what other users wrote. Its
      // owner still matters: a terminal returns what that user types.
      const mode = stat.isCharacterDevice() ? 0 : stat.mode;
      if (name !== devNull) opened.push({ path: name, uid: stat.uid, mode, role });
      return readUserText(fd, name === absolute ? MAX_CONFIG_BYTES : undefined);
    });
  const text = readConfigFile(absolute, file !== null, read);
  const display = formatDisplayPath(absolute, cwd);
  if (text instanceof UserTextError) {
    const problems = new ConfigProblemCollector(display);
    problems.errorAt(null, null, `cannot be read: ${text.message}`, text.remedy);
    return { checked: { resolved: null, errors: problems.errors }, opened };
  }
  if (text !== null) return { checked: validateConfigText(text, absolute, display, read, runtime), opened };
  const sources = { baseDir: path.resolve(cwd), problems: new ConfigProblemCollector(DEFAULT_FILE), read };
  return { checked: resolveTopology({}, null, sources, runtime, process.env), opened };
}

function assertTrustedFiles(currentUid: number, topology: Topology, opened: readonly OpenedFile[]): void {
  const directories = listOwnerCheckedDirectories(topology, currentUid);
  const writable =
    opened.find(({ mode }) => (mode & WORLD_WRITABLE) !== 0) ??
    // `assertStateDirUsable` applies a stricter rule to the state directory.
    directories.find((each) => each.role !== "state" && canAnyUserReplaceEntries(each.path));
  if (writable !== undefined)
    throw new UsageError(
      `reading ${writable.path}: the path is world-writable, so any user could run commands as you`,
      {
        next: advise`review the contents, then run ${shell`chmod o-w ${writable.path}`}`,
      },
    );
  assertTrustedFileOwners(currentUid, [
    ...opened,
    ...opened.flatMap((each) => findPathOwners(each.path, each.role)),
    ...directories.flatMap((each) => findPathOwners(each.path, each.role)),
  ]);
}

/**
 * Returns whether a directory is world-writable without the sticky bit. Any user can then rename its entries,
 * even after their owners were checked.
 */
function canAnyUserReplaceEntries(directory: string): boolean {
  const mode = tryOrNull(() => statSync(directory).mode) ?? 0;
  return (mode & (WORLD_WRITABLE | STICKY)) === WORLD_WRITABLE;
}

/**
 * Returns the owner of a path and, for a symbolic link, also the owner of its target. Empty if the path is
 * missing or inaccessible.
 */
export function findPathOwners(name: string, role: PathOwnership["role"]): PathOwnership[] {
  const [link, target] = [tryOrNull(() => lstatSync(name)), tryOrNull(() => statSync(name))];
  return [
    ...(link?.isSymbolicLink() === true && link.uid !== 0 ? [{ path: name, uid: link.uid, role }] : []),
    ...(target === null ? [] : [{ path: name, uid: target.uid, role }]),
  ];
}

/**
 * Loads a topology from text as if it were the content of the file at `absolute`. Only included files are
 * read from disk.
 */
export function parseTopology(
  text: string,
  absolute: string,
  display: string,
  runtime?: RuntimeKind,
  read: ReadFile = readUserText,
): ResolvedTopology {
  return requireValidTopology(validateConfigText(text, absolute, display, read, runtime));
}

function findDefaultFile(cwd: string): string {
  const [hasDefault, hasAlternative] = [DEFAULT_FILE, ALTERNATIVE_FILE].map((name) =>
    existsSync(path.resolve(cwd, name)),
  );
  if (hasDefault === true && hasAlternative === true)
    throw new UsageError(
      `selecting the configuration file: both ${DEFAULT_FILE} and ${ALTERNATIVE_FILE} exist`,
      {
        next: "delete one of them, or select one with -f",
      },
    );
  return hasAlternative === true ? ALTERNATIVE_FILE : DEFAULT_FILE;
}

function validateConfigText(
  text: string,
  absolute: string,
  display: string,
  read: ReadFile,
  runtime?: RuntimeKind,
): TopologyWithProblems {
  const { value, isWellFormed: isValidYaml, problems } = parseYamlDocument(text, display);
  if (!isValidYaml) return { resolved: null, errors: problems.errors };
  const raw = validateConfigSchema(value, problems);
  const sources = { baseDir: path.dirname(absolute), problems, read };
  return resolveTopology(raw, absolute, sources, runtime, process.env);
}

function requireValidTopology({ resolved, errors }: TopologyWithProblems): ResolvedTopology {
  if (resolved === null || errors.length > 0) throw new TopologyError(errors);
  return resolved;
}

function readConfigFile(file: string, required: boolean, read: ReadFile): string | UserTextError | null {
  try {
    return read(file);
  } catch (cause) {
    if (cause instanceof UserTextError) return cause;
    if (getErrorCode(cause) === "ENOENT" && !required) return null;
    const next =
      getErrorCode(cause) === "ENOENT"
        ? advise`run ${vedette`init`} to create a configuration file`
        : undefined;
    throw new UsageError(`reading ${file}`, { cause, ...(next === undefined ? {} : { next }) });
  }
}

/** Returns a path for display: relative if it is inside `cwd`, otherwise absolute. */
export function formatDisplayPath(absolute: string, cwd: string): string {
  const relative = path.relative(cwd, absolute);
  // A command that is forwarded to a host runs in the root directory.
  return cwd === "/" || relative.startsWith("..") ? absolute : relative;
}
