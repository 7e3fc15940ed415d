import { expect, it } from "vitest";
import { readRepoFile, repoFiles } from "./repo-files.ts";

/**
 * The options that the scripts may pass to the core utilities. Each is in POSIX, or in GNU coreutils, BusyBox and uutils
 * alike. Hosts can have uutils (Ubuntu 26.04), and images can have BusyBox (Alpine), so check both before you add one.
 */
const PORTABLE_OPTIONS: Record<string, string> = {
  base64: "dw",
  basename: "",
  cat: "",
  chgrp: "",
  chmod: "R",
  chown: "hR",
  cp: "aLlp",
  cut: "cdf",
  date: "",
  dd: "",
  df: "kP",
  dirname: "",
  du: "ks",
  env: "i",
  head: "cn",
  id: "nu",
  install: "do",
  ln: "fs",
  ls: "dLlnrt",
  mkdir: "mp",
  mkfifo: "",
  mktemp: "",
  mv: "fT",
  od: "ANtv",
  readlink: "fn",
  realpath: "",
  rm: "fr",
  rmdir: "",
  seq: "",
  sha256sum: "",
  sleep: "",
  sort: "",
  stat: "c",
  sync: "f",
  tail: "cn",
  tee: "",
  timeout: "",
  touch: "r",
  tr: "cd",
  truncate: "",
  uname: "m",
  uniq: "",
  wc: "cl",
};

/** The options whose value can follow the letter directly, as in `od -An`. */
const OPTIONS_WITH_VALUE: Record<string, string> = { base64: "w", cut: "cdf", od: "ANt" };

const PORTABLE_FORMATS: Record<string, RegExp> = { date: /^%[bdHMmSsY]$/, stat: /^%[aGnsUY]$/ };

const UTILITY_CALL = new RegExp(
  String.raw`(?<![\w.$-]|(?:apt-get|dnf|brew|npm|pip|helm|service|docker|compose|volume|pod)\b.*)` +
    String.raw`(${Object.keys(PORTABLE_OPTIONS).join("|")})((?: +(?:-[\w-]+|\+?%[\w%]+|(["'])\+?%.*?\3))+)`,
  "g",
);

/** Returns each option and format in a script that is not known to be portable, with its utility. */
function listUnportableOptions(script: string): string[] {
  const code = script.replaceAll(/^\s*(?:#|\/[/*]|\* ).*/gm, "");
  return [...code.matchAll(UTILITY_CALL)].flatMap(([, utility = "", args = ""]) => {
    const option = new RegExp(
      `^-(?:-|[${PORTABLE_OPTIONS[utility]}]*(?:[${OPTIONS_WITH_VALUE[utility] ?? ""}].*)?)$`,
    );
    return [
      ...(args.match(/(?<= )-[\w-]+/g) ?? []).filter((each) => !option.test(each)),
      ...(args.match(/%\W?\d*\w/g) ?? []).filter((each) => PORTABLE_FORMATS[utility]?.test(each) === false),
    ].map((each) => `${utility} ${each}`);
  });
}

it.each([
  ['echo "$(date +%s%3N)"', "date %3N"],
  ["stat -c '%s %W' file", "stat %W"],
  ["ls -ln --time-style=full-iso", "ls --time-style"],
  ["cat file | head -qn 1", "head -qn"],
])("finds the unportable option in %s", (script, expected) => {
  expect(listUnportableOptions(script)).toEqual([expected]);
});

it("uses only portable options in the scripts, the chart and the commands that Vedette sends or prints", () => {
  const files = repoFiles.filter((file) =>
    /^(?:vedette|assets\/.*\.sh|chart\/templates\/.*|src\/.*(?<!\.test)\.ts)$/.test(file),
  );
  const found = files.flatMap((file) =>
    listUnportableOptions(readRepoFile(file)).map((option) => `${file}: ${option}`),
  );
  expect(files).toContain("assets/provision-host.sh");
  expect(found).toEqual([]);
});
