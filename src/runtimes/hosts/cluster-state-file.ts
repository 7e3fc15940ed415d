import { existsSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import * as z from "zod";
import { syncToDisk } from "../../base/disk-sync.ts";
import { VedetteError } from "../../base/errors.ts";
import { tryReadDir } from "../../base/file-reads.ts";
import { createPrivateDir, readJson, replaceFileIfChanged, replaceJson } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import {
  clusterFilePathSchema,
  clusterStateSchema,
  compareRevisions,
  SECRET_DIRS,
  type ClusterState,
  type ClusterStateSummary,
} from "./cluster-state.ts";

const savedStateSchema = z.object({
  state: clusterStateSchema,
  /** The files that only earlier revisions on this host had. */
  deleted: z.array(clusterFilePathSchema),
});

/**
 * This host's copy of the cluster state. One file holds all of it, so that a write is atomic. The files that it
 * contains are also written to their paths in the state directory, where the other processes read them.
 */
export class ClusterStateFile {
  constructor(
    private readonly paths: StatePaths,
    private readonly sync = syncToDisk,
  ) {}

  /** Returns null if the state is missing or damaged. */
  async read(): Promise<ClusterState | null> {
    return this.load()?.state ?? null;
  }

  /** Returns true if the file exists, but does not contain a state. */
  async isDamaged(): Promise<boolean> {
    return existsSync(this.paths.clusterState) && this.load() === null;
  }

  async getSummary(): Promise<ClusterStateSummary | null> {
    const state = await this.read();
    return state && { id: state.id, revision: state.revision, excluded: state.excluded };
  }

  /**
   * Replaces the state, and resolves once it would survive a power failure. A write may be repeated.
   * @throws {VedetteError} if this host has a newer revision, because the call was delayed
   */
  async write(received: ClusterState): Promise<void> {
    const state = clusterStateSchema.parse(received);
    const previous = this.load();
    if (previous !== null && compareRevisions(state.revision, previous.state.revision) < 0)
      throw new VedetteError("saving the cluster state: this host has a newer revision");
    if (previous === null) this.setAsideUnlistedSecrets(state);
    const earlier = new Set([...(previous?.deleted ?? []), ...Object.keys(previous?.state.files ?? {})]);
    const deleted = [...earlier].filter((path) => !Object.hasOwn(state.files, path));
    replaceJson(this.paths.clusterState, { state, deleted });
    this.restoreFiles();
    await this.sync(dirname(this.paths.clusterState));
    if (previous === null) await this.sync(this.paths.root);
  }

  /** Makes the files match the state. This repairs damaged files, and discards changes that were never saved in it. */
  restoreFiles(): void {
    const { state, deleted = [] } = this.load() ?? {};
    for (const [path, content] of Object.entries(state?.files ?? {}))
      replaceFileIfChanged(join(this.paths.root, path), content);
    for (const path of deleted) rmSync(join(this.paths.root, path), { force: true });
  }

  /**
   * Without its earlier state, this host cannot tell which secrets were deleted since, and would publish them again.
   * A state without secrets is new, and this host's files may then be the only copy.
   */
  private setAsideUnlistedSecrets({ files, revision }: ClusterState): void {
    if (!Object.keys(files).some((path) => SECRET_DIRS.includes(dirname(path)))) return;
    const { root, clusterState } = this.paths;
    for (const path of listSecretFiles(root).filter((each) => !Object.hasOwn(files, each))) {
      const target = join(dirname(clusterState), `unlisted-${revision.token}`, path);
      createPrivateDir(dirname(target));
      renameSync(join(root, path), target);
    }
  }

  private load(): z.infer<typeof savedStateSchema> | null {
    return savedStateSchema.safeParse(readJson(this.paths.clusterState)).data ?? null;
  }
}

/** Lists the passwords and certificates in a state directory, by their paths in it. Omits other entries, such as `app~`. */
export function listSecretFiles(root: string): string[] {
  return SECRET_DIRS.flatMap((dir) => tryReadDir(join(root, dir)).map((name) => `${dir}/${name}`)).filter(
    (path) =>
      clusterFilePathSchema.safeParse(path).success &&
      statSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true,
  );
}
