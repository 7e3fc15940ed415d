import type { Runtime } from "../runtimes/runtime.ts";

/**
 * Returns a runtime for `--dry-run`, which refuses to take a lease or lock and to change the cluster's state. Every
 * change to the nodes needs the lease, so a plan that attempts one fails before it has an effect.
 */
export function toDryRunRuntime<R extends Runtime>(runtime: R): R {
  return {
    ...runtime,
    store: refuseMethods(runtime.store, ["acquireLease", "acquireLock", "write", "update", "appendEvent"]),
    stateDirectory: refuseMethods(runtime.stateDirectory, ["acquireLease", "bind", "renewId"]),
  };
}

/** Uses a proxy, because spreading would lose the methods of a class instance. */
function refuseMethods<T extends object>(part: T, names: readonly (keyof T)[]): T {
  return new Proxy(part, {
    get(target, name) {
      if (names.some((refused) => refused === name))
        return () => Promise.reject(new Error(`a dry run must change nothing, but called ${String(name)}`));
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
