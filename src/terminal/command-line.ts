import { FLAGS } from "./flags.ts";

// Edits a command line before it goes to a host or a pod.

/** The long name of each option that requires a value, by its long and its short name. */
const VALUE_OPTIONS = new Map(
  FLAGS.filter((flag) => flag.endsWith(">")).flatMap((flag) => {
    const names = flag.split(/,? /).slice(0, -1);
    return names.map((name) => [name, names.at(-1) ?? name]);
  }),
);

/** One option with its value, or any other single word. `--` and all that follows it are one group. */
interface ArgumentGroup {
  /** The long name of an option with a value, `--`, or null. */
  flag: string | null;
  words: string[];
}

/** Groups the words of a valid command line as the argument parser reads them. */
export function groupArguments(argv: readonly string[]): ArgumentGroup[] {
  const [groups, rest]: [ArgumentGroup[], string[]] = [[], [...argv]];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const name = word.startsWith("--") ? word.replace(/=.*/s, "") : word.slice(0, 2);
    const flag = VALUE_OPTIONS.get(name);
    if (word === "--") groups.push({ flag: word, words: [word, ...rest.splice(0)] });
    else if (flag !== undefined)
      groups.push({ flag, words: [word, ...rest.splice(0, word === name ? 1 : 0)] });
    else if (/^-[a-z]{2}/i.test(word)) rest.unshift(name, `-${word.slice(2)}`); // `-yf` is `-y -f`
    else groups.push({ flag: null, words: [word] });
  }
  return groups;
}

/**
 * Returns a command line with new values for options, because the parser refuses a repeated one.
 *
 * @param values by long name, such as `--out`; null removes the option
 */
export function replaceOptions(
  argv: readonly string[],
  values: Readonly<Record<string, string | null>>,
): string[] {
  const kept = groupArguments(argv).filter(({ flag }) => flag === null || !Object.hasOwn(values, flag));
  const added = Object.entries(values).flatMap(([flag, value]) =>
    value === null ? [] : [{ flag, words: [flag, value] }],
  );
  const end = kept.at(-1)?.flag === "--" ? -1 : kept.length;
  return kept.toSpliced(end, 0, ...added).flatMap(({ words }) => words);
}
