import type { Runtime } from "../../../src/runtimes/runtime.ts";

/** Some parts of a runtime, each with some of its members. */
export type RuntimeParts = { [Part in keyof Runtime]?: Partial<Runtime[Part]> };

/**
 * Creates a runtime that has only the given members. The optional parts default to null, and using any other
 * member throws a `TypeError`.
 */
export function createFakeRuntime(parts: RuntimeParts = {}): Runtime {
  const optionalParts: Partial<Runtime> = {
    processMonitor: null,
    conflicts: null,
    auxServices: null,
    backupHosts: null,
    resources: null,
    diagnostics: null,
  };
  return { ...optionalParts, ...parts } as Runtime;
}

/** Returns a copy of a runtime in which some members of one part are replaced. */
export function overrideRuntimePart<Part extends keyof Runtime>(
  runtime: Runtime,
  part: Part,
  members: Partial<Runtime[Part]>,
): Runtime {
  return { ...runtime, [part]: Object.assign(Object.create(runtime[part] as object), members) };
}
