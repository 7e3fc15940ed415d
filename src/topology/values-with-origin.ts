import path from "node:path";
import type { ProblemCollector } from "./problems.ts";
import { parseDuration, parseSize } from "./units.ts";

/** Where an effective value came from, for `vedette config show`. */
export type SettingOrigin =
  | { from: "default" }
  | { from: "size" | "profile" | "failover" | "durability"; name: string }
  | { from: "derived"; why: string }
  /** `included`: the file and line that it stands in, when `key` only includes that file. */
  | { from: "file"; key: string; line: number; column: number; included?: string };

/** Takes each key's value from the file or its default, and keeps where it came from. */
export class ValueResolver {
  readonly origins = new Map<string, SettingOrigin>();
  readonly #presets = new Map<string, { value: unknown; origin: SettingOrigin }>();

  constructor(
    private readonly baseDir: string,
    readonly problems: ProblemCollector,
  ) {}

  /** Has these hold in place of defaults, by path. */
  addPresets(presets: Record<string, unknown>, origin: SettingOrigin): void {
    for (const [key, value] of Object.entries(presets)) this.#presets.set(key, { value, origin });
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

  /** ms. */
  resolveDuration(key: string, value: string | undefined, fallback: number): number {
    const ms = value === undefined ? undefined : (parseDuration(value) ?? undefined);
    if (value !== undefined && (ms === undefined || ms < 1)) {
      this.problems.error(key, "must be at least 1ms, in whole milliseconds", { found: value });
    }
    return this.resolve(key, ms === 0 ? undefined : ms, fallback);
  }

  /** Bytes. */
  resolveSize(key: string, value: string | number | undefined, fallback: number): number {
    const bytes = value === undefined ? undefined : (parseSize(String(value)) ?? undefined);
    if (value !== undefined && (bytes === undefined || bytes < 1024)) {
      this.problems.error(key, "must be at least 1kb", { found: value });
    }
    return this.resolve(key, bytes, fallback);
  }

  /** Absolute. */
  resolvePath(key: string, value: string | undefined, fallback: string): string {
    return path.resolve(this.baseDir, this.resolve(key, value, fallback));
  }

  resolveOptionalPath(key: string, value: string | undefined): string | null {
    return value === undefined ? null : this.resolvePath(key, value, "");
  }

  getFileOrigin(key: string): SettingOrigin {
    const position = this.problems.positions.keys.get(key) ?? { line: 1, column: 1 };
    return { from: "file", key, ...position };
  }

  /** Where a value came from that follows from another key. */
  getInheritedOrigin(key: string, reason: string): SettingOrigin {
    const origin = this.origins.get(key);
    return origin?.from === "file" ? origin : { from: "derived", why: reason };
  }
}
