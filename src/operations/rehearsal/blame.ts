import type { ConfigFailure } from "./failure.ts";
import { listTestSettings, omitSettings, type ConfigTest } from "./trial.ts";

/**
 * Starts servers with all these configurations side by side, and tells what each does wrong. `anew`: also if it knows from
 * before.
 */
export type ConfigTestRunner = (
  tests: readonly ConfigTest[],
  options?: { skipCache: boolean },
) => Promise<ConfigFailure[][]>;

/** A failure and the setting (see settingOf) without which there is none; null for what happens without any. */
export interface AttributedFailure {
  setting: string | null;
  failure: ConfigFailure;
}

/** A failure that does not happen again may be seen so often before nobody is blamed for it. */
const MAX_FLAKY_FAILURES = 3;

/** Servers that are started at once: each takes some megabytes and a moment of a processor. */
const MAX_PARALLEL_SERVERS = 8;

/**
 * Finds every setting that a server does not bear.
 *
 * No table tells which setting does what. Each is left out once, and whatever then does not happen was its doing; it
 * stays out, so that what it has hidden is seen next.
 */
export async function findFailingSettings(
  tests: readonly ConfigTest[],
  runTests: ConfigTestRunner,
): Promise<AttributedFailure[]> {
  const attributed: AttributedFailure[] = [];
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

/** Whose doing a failure is; null when it does not happen again, as on a machine that was out of breath. */
async function attributeFailure(
  test: ConfigTest,
  failure: ConfigFailure,
  runTests: ConfigTestRunner,
): Promise<AttributedFailure | null> {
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
  // Several do the same, and each is enough by itself.
  const keepOnlySetting = (setting: string) =>
    omitSettings(test, new Set(settings.filter((other) => other !== setting)));
  const sufficientCause = await findFirstSetting(settings, keepOnlySetting, runTests, (failures) =>
    hasOccurred(failure, failures),
  );
  return { setting: sufficientCause ?? settings[0] ?? null, failure };
}

/** The first setting whose trial ends as wanted. */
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
  return failures.some(({ kind, words }) => kind === failure.kind && words === failure.words);
}
