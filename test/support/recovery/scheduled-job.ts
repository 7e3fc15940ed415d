import { vi } from "vitest";

/** Runs commands as the supervisor's schedule does, so that the retention policy applies to their backups at once. */
export async function asScheduledJob<T>(runCommands: () => Promise<T>): Promise<T> {
  vi.stubEnv("VEDETTE_VIA", "supervisor");
  try {
    return await runCommands();
  } finally {
    vi.stubEnv("VEDETTE_VIA", undefined);
  }
}
