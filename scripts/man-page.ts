// Prints the man page vedette(1), generated from the command table. scripts/release.sh bundles and runs this file.
import { buildArgumentParser } from "../src/cli/argument-parser.ts";
import { COMMANDS } from "../src/cli/commands.ts";
import { createProcessIo } from "../src/terminal/io.ts";

/** Escapes text for roff. `\&` keeps a leading period or apostrophe from starting a request. */
const escapeRoff = (text: string) => `\\&${text.replaceAll("\\", "\\e").replaceAll("-", "\\-")}`;
const renderEntry = ([term, text]: readonly [string, string]) =>
  `.TP\n\\fB${escapeRoff(term)}\\fR\n${escapeRoff(text)}`;

const io = createProcessIo();
const program = buildArgumentParser(io, [], async () => {}, true);
const commandSections = [...new Set(COMMANDS.map(({ group }) => group))].flatMap((group) => [
  `.SS ${group}`,
  ...COMMANDS.filter((command) => command.group === group).flatMap(({ usage, summary, options }) => [
    renderEntry([`vedette ${usage}`, summary]),
    ...(options === undefined ? [] : [".RS", ...options.map(renderEntry), ".RE"]),
  ]),
]);

io.out(
  [
    `.TH VEDETTE 1 "" "Vedette ${program.version()}"`,
    ".SH NAME",
    `vedette \\- ${program.description()}`,
    ".SH SYNOPSIS",
    "\\fBvedette\\fR \\fICOMMAND\\fR [\\fIOPTIONS\\fR]",
    ".SH GLOBAL OPTIONS",
    ...program.options.map(({ flags, description }) => renderEntry([flags, description])),
    ".SH COMMANDS",
    ...commandSections,
    ".SH EXIT STATUS",
    renderEntry(["0", "success, or a healthy cluster"]),
    renderEntry(["1", "failure, or an unhealthy cluster"]),
    renderEntry(["2", "invalid command line or configuration"]),
    ".SH FILES",
    renderEntry(["./vedette.yaml", "the configuration file, which `vedette init` creates"]),
    renderEntry(["./.vedette/", "the default state directory, with the data, secrets and logs"]),
    renderEntry(["/usr/lib/vedette/docs/", "the documentation (in the archive: lib/vedette/docs/)"]),
  ].join("\n"),
);
