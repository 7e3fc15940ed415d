import path from "node:path";
import type { ConfigProblemCollector } from "./config-problems.ts";
import { parseDuration, parseSize } from "../base/units.ts";
import { findPathProblem } from "../base/path-spelling.ts";
import { advise, setting, type Advice } from "../base/remedy.ts";

/** The origin of a setting's effective value, shown by `vedette config show`. */
export type SettingOrigin =
  | { from: "default" }
  | { from: "size" | "profile" | "failover.detection" | "durability"; name: string }
  | { from: "derived"; reason: string }
  | FileOrigin;

/** If the value comes from an included file, `key` is the `include` key and `included` is the file and line. */
export interface FileOrigin {
  from: "file";
  key: string;
  line: number;
  column: number;
  included?: string;
}

const DATA_DIRECTORY_KEYS = /^(?:stateDir|backup\.dir|redis\..*dataDir)$/;

/** Resolves each setting from the configuration file, a preset or its default, and records the origin. */
export class ConfigValueResolver {
  readonly origins = new Map<string, SettingOrigin>();
  readonly #presets = new Map<string, { value: unknown; origin: SettingOrigin }>();
  #absolutePaths: { keys: RegExp; reason: string } | null = null;

  constructor(
    private readonly baseDir: string,
    readonly problems: ConfigProblemCollector,
  ) {}

  /**
   * Registers presets, by dotted key, that replace the defaults. Values from the file still take precedence.
   */
  addPresets(presets: Record<string, unknown>, origin: SettingOrigin): void {
    for (const [key, value] of Object.entries(presets)) this.#presets.set(key, { value, origin });
  }

  /** Makes a relative path an error for the keys that match. */
  requireAbsolutePaths(keys: RegExp, reason: string): void {
    this.#absolutePaths = { keys, reason };
  }

  resolve<T>(
    key: string,
    value: T | undefined,
    fallback: T,
    fallbackOrigin: SettingOrigin = { from: "default" },
  ): T {
    const preset = this.#presets.get(key);
    if (value === undefined && preset !== undefined) {
      this.origins.set(key, preset.origin);
      return preset.value as T;
    }
    this.origins.set(key, value === undefined ? fallbackOrigin : this.getFileOrigin(key));
    return value ?? fallback;
  }

  /** Resolves a duration to ms. Reports an error unless it is a positive integer number of ms. */
  resolveDuration(key: string, value: string | undefined, fallback: number): number {
    const ms = value === undefined ? undefined : (parseDuration(value) ?? undefined);
    if (value !== undefined && (ms === undefined || ms < 1)) {
      this.problems.error(key, "must be at least 1ms, with no fractions of a millisecond", { found: value });
    }
    return this.resolve(key, ms === 0 ? undefined : ms, fallback);
  }

  /** Resolves a size to bytes. Reports an error if it is less than 1kb. */
  resolveSize(key: string, value: string | number | undefined, fallback: number): number {
    const bytes = value === undefined ? undefined : (parseSize(String(value)) ?? undefined);
    if (value !== undefined && (bytes === undefined || bytes < 1024)) {
      this.problems.error(key, "must be at least 1kb", { found: value });
    }
    return this.resolve(key, bytes, fallback);
  }

  /** Resolves a path to an absolute one, relative to the configuration file's directory. */
  resolvePath(key: string, value: string | undefined, fallback: string): string {
    if (value !== undefined) this.#checkPath(key, value);
    return path.resolve(this.baseDir, this.resolve(key, value, fallback));
  }

  #checkPath(key: string, value: string): void {
    const remote = this.#absolutePaths?.keys.test(key) === true ? this.#absolutePaths : null;
    const problem = findPathProblem(value, { urlHint: getUrlHint(key) });
    // Without this note, the corrected path would hide existing data or backups.
    const note = DATA_DIRECTORY_KEYS.test(key)
      ? ". If a directory with the literal name exists, first move its contents"
      : "";
    if (problem !== null) this.problems.error(key, problem.message, { hint: advise`${problem.hint}${note}` });
    else if (remote !== null && !path.isAbsolute(value))
      this.problems.error(key, `must be absolute, because ${remote.reason}`, { found: value });
  }

  resolveOptionalPath(key: string, value: string | undefined): string | null {
    return value === undefined ? null : this.resolvePath(key, value, "");
  }

  getFileOrigin(key: string): FileOrigin {
    const { keys, values } = this.problems.positions;
    const position = keys.get(key) ?? values.get(key) ?? { line: 1, column: 1 };
    return { from: "file", key, ...position };
  }

  /**
   * Returns the origin of a value that is inherited from another key: that key's position if the file sets
   * it, otherwise a derived origin.
   */
  getInheritedOrigin(key: string, reason: string): SettingOrigin {
    const origin = this.origins.get(key);
    return origin?.from === "file" ? origin : { from: "derived", reason };
  }
}

function getUrlHint(key: string): Advice | undefined {
  if (key === "backup.dir")
    return advise`for a bucket, set ${setting("backup.s3.url", "s3://BUCKET/FOLDER")} instead; otherwise give the path of a mounted directory`;
  return /(?:webhook|heartbeat|url)_?file$/i.test(key)
    ? "save the URL in a file, and give that file's path"
    : undefined;
}
