import type { ConfigFailure } from "./config-test-failures.ts";
import { listTestSettings, omitSettings, type ConfigTest } from "./config-test.ts";

/**
 * Starts a server for each configuration, in parallel, and returns the failures of each. With `skipCache`, it
 * also repeats tests whose result is already known.
 */
export type ConfigTestRunner = (
  tests: readonly ConfigTest[],
  options?: { skipCache: boolean },
) => Promise<ConfigFailure[][]>;

/**
 * A failure and the setting that causes it (see `settingOf`). The setting is null if the failure also occurs
 * without any user setting.
 */
export interface ConfigFailureWithSetting {
  setting: string | null;
  failure: ConfigFailure;
}

/** The search stops after this many failures that could not be reproduced. */
const MAX_FLAKY_FAILURES = 3;

/** Number of test servers started at once. Each takes a few megabytes of memory and a little CPU time. */
const MAX_PARALLEL_SERVERS = 8;

/**
 * Finds every setting that makes a server fail.
 *
 * There is no table of which setting causes what. Instead, each setting is removed in turn, and a failure
 * that disappears is attributed to it. The setting then stays removed, so that the failures it masked appear
 * next.
 */
export async function findFailingSettings(
  tests: readonly ConfigTest[],
  runTests: ConfigTestRunner,
): Promise<ConfigFailureWithSetting[]> {
  const attributed: ConfigFailureWithSetting[] = [];
  for (let flakyCount = 0; flakyCount < MAX_FLAKY_FAILURES;) {
    const excluded = new Set(attributed.flatMap(({ setting }) => setting ?? []));
    const baselineFailures = attributed.flatMap(({ setting, failure }) =>
      setting === null ? [failure] : [],
    );
    const reducedTests = tests.map((test) => omitSettings(test, excluded));
    const results = await runTests(reducedTests);
    const failures = results.map((all) => all.filter((failure) => !hasOccurred(failure, baselineFailures)));
    const index = failures.findIndex((all) => all.length > 0);
    const [test, failure] = [reducedTests[index], failures[index]?.[0]];
    if (test === undefined || failure === undefined) return attributed;
    const result = await attributeFailure(test, failure, runTests);
    if (result === null) flakyCount++;
    else attributed.push(result);
  }
  return attributed;
}

/**
 * Finds the setting that causes a failure. Returns null if the failure cannot be reproduced, for example
 * because the host was overloaded.
 */
async function attributeFailure(
  test: ConfigTest,
  failure: ConfigFailure,
  runTests: ConfigTestRunner,
): Promise<ConfigFailureWithSetting | null> {
  const settings = listTestSettings(test);
  const [repeated = []] = await runTests([test], { skipCache: true });
  if (!hasOccurred(failure, repeated)) return null;
  const [withoutSettings = []] = await runTests([omitSettings(test, new Set(settings))]);
  if (hasOccurred(failure, withoutSettings)) return { setting: null, failure };
  const omitSetting = (setting: string) => omitSettings(test, new Set([setting]));
  const cause = await findFirstSetting(
    settings,
    omitSetting,
    runTests,
    (failures) => !hasOccurred(failure, failures),
  );
  if (cause !== null) return { setting: cause, failure };
  // Several settings cause the same failure independently, so test each one alone.
  const keepOnlySetting = (setting: string) =>
    omitSettings(test, new Set(settings.filter((other) => other !== setting)));
  const sufficientCause = await findFirstSetting(settings, keepOnlySetting, runTests, (failures) =>
    hasOccurred(failure, failures),
  );
  return { setting: sufficientCause ?? settings[0] ?? null, failure };
}

/** Returns the first setting whose test result satisfies the predicate, or null. */
async function findFirstSetting(
  settings: readonly string[],
  createTest: (setting: string) => ConfigTest,
  runTests: ConfigTestRunner,
  isMatch: (failures: readonly ConfigFailure[]) => boolean,
): Promise<string | null> {
  for (let i = 0; i < settings.length; i += MAX_PARALLEL_SERVERS) {
    const batch = settings.slice(i, i + MAX_PARALLEL_SERVERS);
    const results = await runTests(batch.map(createTest));
    const found = batch.find((_, index) => isMatch(results[index] ?? []));
    if (found !== undefined) return found;
  }
  return null;
}

function hasOccurred(failure: ConfigFailure, failures: readonly ConfigFailure[]): boolean {
  return failures.some(({ kind, message }) => kind === failure.kind && message === failure.message);
}
