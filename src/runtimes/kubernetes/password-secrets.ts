import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Secret } from "kubernetes-types/core/v1.d.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import type { PasswordSecretChanges } from "../../cluster/status/maintenance-status.ts";
import { ACL_USERS, type AclUser } from "../../config/acl-users.ts";
import type { Topology } from "../../config/topology.ts";
import {
  getActivePasswordsSecretName,
  getApplicationSecretName,
  getUsersSecretKey,
  getUsersSecretName,
  listPasswordSecretKeys,
} from "../../render/kubernetes/object-helpers.ts";
import { POD_SECRETS_DIR } from "../../render/kubernetes/pod-paths.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { createPrivateDir, readText, replaceFile, replaceFileIfChanged } from "../../state/state-files.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { PASSWORD_SECRET_CHANGES_RECORD } from "../../state/state-records.ts";
import {
  getManagedPasswordFile,
  getRotationFile,
  previewPromotedPasswordFiles,
  requirePasswordFile,
  stripNewline,
} from "../control-plane/secrets/password-rotation-files.ts";
import { validatePassword } from "../../base/password-rules.ts";
import type { PasswordSecret } from "../runtime.ts";
import { nullOnHttpStatus, type KubernetesApi } from "./kubernetes-api.ts";

// A cluster has two Secrets with all passwords (docs/decisions/active-passwords.md). Other tools may change the
// password Secret at any time. Pods start with the supervisor's copy of the active passwords,
// so that they can rejoin the cluster after such a change. A third Secret has only the application's active password.

/** The prefix of the keys in the Secret with the active passwords. Pods mount both Secrets in one directory. */
const ACTIVE_KEY_PREFIX = "active-";

type SecretData = Partial<Record<string, string>>;

/**
 * Copies the mounted passwords to the state directory. Takes a password from the password Secret only if it has no
 * active value, as in a new cluster.
 *
 * @throws {VedetteError} if a password is missing or unusable
 */
export function copyMountedPasswordsToStateDir(topology: Topology, mountDir = POD_SECRETS_DIR): void {
  const activeNames = readdirSync(mountDir)
    .filter((key) => key.startsWith(ACTIVE_KEY_PREFIX))
    .map((key) => key.slice(ACTIVE_KEY_PREFIX.length));
  const dir = dirname(getManagedPasswordFile(topology, "operator"));
  createPrivateDir(dir);
  for (const name of new Set([...listPasswordSecretKeys(topology), ...activeNames])) {
    const key = getUsersSecretKey(topology, name);
    const text =
      readText(join(mountDir, ACTIVE_KEY_PREFIX + name)) ?? readText(join(mountDir, key)) ?? undefined;
    const problem = findKeyProblem(key, text && stripNewline(text));
    if (problem !== null)
      throw new VedetteError(`reading the Secret ${getUsersSecretName(topology)}: ${problem}`);
    replaceFileIfChanged(join(dir, name), text ?? "");
  }
}

/** Describes why the value of a key cannot be used as a password, or returns null if it can. */
function findKeyProblem(key: string, value: string | undefined): string | null {
  if (value === undefined || value === "") return `the key ${key} is missing or empty`;
  try {
    validatePassword(value, `the key ${key} is invalid`);
    return null;
  } catch (error) {
    return describeError(error);
  }
}

/** Compares and updates the Secrets from the supervisor's pod, whose state directory has the active passwords. */
export class PasswordSecrets implements PasswordSecret {
  private readonly name: string;

  constructor(
    private readonly topology: Topology,
    private readonly api: Pick<KubernetesApi, "json">,
    private readonly store: Pick<ClusterStore, "read" | "write">,
  ) {
    this.name = getUsersSecretName(topology);
  }

  async findChanges(): Promise<PasswordSecretChanges | null> {
    // Read the files first. A rotation updates the Secret before them, so its own change is never reported.
    const users = this.listUsers().map((user) => ({
      user,
      key: this.getKey(user),
      known: [
        requirePasswordFile(this.topology, user),
        ...(this.isRotating() ? [this.getNextFile(user)] : []),
      ].map(readPassword),
    }));
    const { data } = await this.read(this.name);
    const differing = users
      .filter(({ key, known }) => data[key] === undefined || !known.includes(data[key]))
      .map(({ user, key }) => ({ user, problem: findKeyProblem(key, data[key]) }));
    if (differing.length === 0) return null;
    return {
      secret: this.name,
      users: differing.filter(({ problem }) => problem === null).map(({ user }) => user),
      problems: differing.flatMap(({ problem }) => problem ?? []),
    };
  }

  async copyToNext(users: readonly AclUser[]): Promise<void> {
    const { data } = await this.read(this.name);
    for (const user of users) {
      const key = this.getKey(user);
      const action = `reading the key ${key} of the Secret ${this.name}`;
      replaceFile(this.getNextFile(user), `${validatePassword(data[key] ?? "", action)}\n`);
    }
  }

  /**
   * Copies the changed passwords of users that have no next password. A rotation from the Secret loses those with the
   * supervisor's volume, and must not resume with generated passwords, which no application knows.
   */
  async restoreNext(users: readonly AclUser[]): Promise<void> {
    const changed = (await this.findChanges())?.users ?? [];
    await this.copyToNext(
      users.filter((user) => changed.includes(user) && !existsSync(this.getNextFile(user))),
    );
  }

  /** Records the changes in the password Secret, which `vedette status` reports. */
  async recordChanges(): Promise<void> {
    const changes = await this.findChanges();
    if (!isDeepStrictEqual(changes, await this.store.read(PASSWORD_SECRET_CHANGES_RECORD)))
      await this.store.write(PASSWORD_SECRET_CHANGES_RECORD, changes);
  }

  /**
   * Writes the next passwords of a rotation to all Secrets. Keeps a password that another tool has put into the
   * password Secret in the meantime, because that needs a rotation of its own.
   */
  async publishNext(users: readonly AclUser[]): Promise<void> {
    const files = previewPromotedPasswordFiles(this.topology, users);
    await this.patchActive({ ...this.readActiveFiles(), ...files });
    const { data, resourceVersion } = await this.read(this.name);
    const updates = users.flatMap((user) => {
      const key = this.getKey(user);
      const file = requirePasswordFile(this.topology, user);
      // If the files are missing from the preview, this pod restarted after the first update.
      const [next, old] = [
        files[basename(file)] ?? readPassword(file),
        files[basename(this.getPreviousFile(user))] ?? readPassword(this.getPreviousFile(user)),
      ];
      const isReplaceable = data[key] === old || findKeyProblem(key, data[key]) !== null;
      return isReplaceable ? [[key, next] as const] : [];
    });
    if (updates.length > 0) await this.patch(this.name, Object.fromEntries(updates), resourceVersion);
    // An unconditional write cannot conflict with the supervisor's periodic one.
    if (users.includes("application") && this.topology.security.auth === "acl")
      await this.patch(getApplicationSecretName(this.topology), await this.readApplicationCredentials());
  }

  /** Deletes the previous passwords from the active passwords, at the end of a rotation. */
  async deletePrevious(users: readonly AclUser[]): Promise<void> {
    await this.patchActive(
      Object.fromEntries(users.map((user) => [basename(this.getPreviousFile(user)), undefined])),
    );
  }

  /** Fills or repairs the Secret with the active passwords. Does nothing during a rotation, which updates it. */
  async publishActive(): Promise<void> {
    const name = getActivePasswordsSecretName(this.topology);
    const { data, resourceVersion } = await this.read(name);
    const desired = toActiveKeys(this.readActiveFiles());
    if (this.isRotating() || isDeepStrictEqual(data, desired)) return;
    const deletions = Object.fromEntries(Object.keys(data).map((key) => [key, undefined]));
    await this.patch(name, { ...deletions, ...desired }, resourceVersion);
  }

  /** Fills or repairs the applications' Secret, also during a rotation. */
  async publishApplication(): Promise<void> {
    if (this.topology.security.auth !== "acl") return;
    const name = getApplicationSecretName(this.topology);
    // Read this Secret first, so that the write fails if a rotation updates it in between.
    const { data, resourceVersion } = await this.read(name);
    const desired = await this.readApplicationCredentials();
    if (Object.entries(desired).some(([key, value]) => data[key] !== value))
      await this.patch(name, desired, resourceVersion);
  }

  /** Prefers the Secret with the active passwords, which a rotation updates before the files. */
  private async readApplicationCredentials(): Promise<SecretData> {
    const { data } = await this.read(getActivePasswordsSecretName(this.topology));
    const file = requirePasswordFile(this.topology, "application");
    return {
      username: this.topology.security.application.name,
      password: data[ACTIVE_KEY_PREFIX + basename(file)] ?? readPassword(file),
    };
  }

  private listUsers(): readonly AclUser[] {
    return ({ off: [], password: ["application"], acl: ACL_USERS } as const)[this.topology.security.auth];
  }

  private getKey(user: AclUser): string {
    return getUsersSecretKey(this.topology, basename(requirePasswordFile(this.topology, user)));
  }

  private getNextFile(user: AclUser): string {
    return getRotationFile(this.topology, user, "next");
  }

  private getPreviousFile(user: AclUser): string {
    return getRotationFile(this.topology, user, "previous");
  }

  private isRotating(): boolean {
    return existsSync(getStatePaths(this.topology).rotation);
  }

  private readActiveFiles(): SecretData {
    const files = this.listUsers().map((user) => requirePasswordFile(this.topology, user));
    return Object.fromEntries(files.map((file) => [basename(file), readPassword(file)]));
  }

  /** Returns a Secret's decoded values without trailing newlines. A missing Secret has no values. */
  private async read(name: string): Promise<{ data: SecretData; resourceVersion: string | undefined }> {
    const secret = (await this.api
      .json(`secrets/${name}`, { action: `reading the Secret ${name}` })
      .catch(nullOnHttpStatus(404))) as Secret | null;
    const entries = Object.entries(secret?.data ?? {}).map(
      ([key, value]) => [key, stripNewline(Buffer.from(value, "base64").toString("utf8"))] as const,
    );
    return { data: Object.fromEntries(entries), resourceVersion: secret?.metadata?.resourceVersion };
  }

  private patchActive(files: SecretData): Promise<void> {
    return this.patch(getActivePasswordsSecretName(this.topology), toActiveKeys(files));
  }

  /**
   * Sets keys of a Secret, and deletes those whose value is undefined.
   * @param resourceVersion makes the request fail if the Secret has changed since it was read
   */
  private async patch(name: string, values: SecretData, resourceVersion?: string): Promise<void> {
    const entries = Object.entries(values).map(
      ([key, value]) => [key, value === undefined ? null : Buffer.from(value).toString("base64")] as const,
    );
    const body = { metadata: { resourceVersion }, data: Object.fromEntries(entries) };
    await this.api.json(`secrets/${name}`, { method: "PATCH", body, action: `updating the Secret ${name}` });
  }
}

function readPassword(file: string): string | undefined {
  const text = readText(file);
  return text === null ? undefined : stripNewline(text);
}

function toActiveKeys(files: SecretData): SecretData {
  return Object.fromEntries(Object.entries(files).map(([name, value]) => [ACTIVE_KEY_PREFIX + name, value]));
}
