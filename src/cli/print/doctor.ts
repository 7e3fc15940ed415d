import type { Diagnosis, Remedy } from "../../cluster/doctor/diagnosis.ts";
import { isHealthy, type Severity } from "../../cluster/finding.ts";
import type { Examined } from "../../operations/doctor.ts";
import { sentence } from "../../operations/steps.ts";
import type { Dismissed } from "../../cluster/upkeep-seen.ts";
import type { ChecklistItem } from "../../cluster/doctor/production.ts";
import type { Colours } from "./colours.ts";
import { codedLines, findingIndent } from "./findings.ts";
import { WIDTH, wrap } from "./table.ts";
import { showBytes } from "../../topology/units.ts";

/** `vedette doctor`: each finding with what it means, what to do, and the figures behind it. */
export function printDiagnoses({ cluster, diagnoses, dismissed }: Examined, colours: Colours): string {
  const blocks = diagnoses.map((each) => diagnosisLines(each, colours).join("\n"));
  return (
    [
      summary(cluster, diagnoses, colours),
      ...blocks,
      ...fixHint(diagnoses, colours),
      ...dismissedLines(dismissed, colours),
    ].join("\n\n") + "\n"
  );
}

function summary(cluster: string, diagnoses: readonly Diagnosis[], colours: Colours): string {
  const name = colours.bold(cluster);
  if (diagnoses.length === 0) return `${name}  ${colours.green("nothing to report")}`;
  const count = (severity: Severity) => diagnoses.filter((each) => each.severity === severity).length;
  const parts = [
    plural(count("error"), "error"),
    plural(count("warning"), "warning"),
    plural(count("info"), "note"),
  ].filter((part) => part !== "");
  const state = isHealthy(diagnoses) ? `${colours.green("healthy")},` : `${colours.red("not well")}:`;
  return `${name}  ${state} ${parts.join(", ")}`;
}

function plural(count: number, noun: string): string {
  return count === 0 ? "" : `${count} ${noun}${count === 1 ? "" : "s"}`;
}

function diagnosisLines(diagnosis: Diagnosis, colours: Colours): string[] {
  const { risk, evidence, message } = diagnosis;
  const figures = Object.entries(evidence)
    .filter(([, value]) => value !== "")
    .map(([name, value]) => figure(name, value))
    .filter((each) => !message.includes(each.value))
    .map((each) => `${each.name} ${each.value}`)
    .join(", ");
  return [
    ...codedLines(diagnosis, colours),
    ...labelled("risk", risk, colours),
    ...(figures === "" ? [] : labelled("seen", figures, colours)),
  ];
}

/** `largestNodeBytes` 1441952 as `largest node` 1.38 MiB; names of settings stay as they are. */
function figure(name: string, value: string | number): { name: string; value: string } {
  const words = /[._-]/.test(name) ? name : name.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  return typeof value === "number" && words.endsWith(" bytes")
    ? { name: words.replace(/ bytes$/, ""), value: showBytes(value) }
    : { name: words, value: String(value) };
}

function labelled(label: string, text: string, colours: Colours): string[] {
  const width = label.length + 2;
  return wrap(text, WIDTH - findingIndent.length - width).map(
    (line, at) => findingIndent + colours.dim(at === 0 ? `${label}: ${line}` : " ".repeat(width) + line),
  );
}

function fixHint(diagnoses: readonly Diagnosis[], colours: Colours): string[] {
  const count = diagnoses.filter(({ remedy }) => remedy !== null).length;
  return count === 0 ? [] : [`${count} of these can be fixed by ${colours.cyan("vedette doctor --fix")}`];
}

function dismissedLines(dismissed: Readonly<Record<string, Dismissed>>, colours: Colours): string[] {
  const lines = Object.entries(dismissed).flatMap(([code, { reason, by, at }]) =>
    wrap(`dismissed: ${code}, by ${by} on ${new Date(at).toISOString().slice(0, 10)}: ${reason}`, WIDTH),
  );
  return lines.length === 0 ? [] : [lines.map((line) => colours.dim(line)).join("\n")];
}

/** The remedies that --fix is about to apply. */
export function printRemedies(remedies: readonly Remedy[], colours: Colours): string {
  const lines = remedies.flatMap((remedy) =>
    wrap(sentence(remedy), WIDTH - 4).map((line, at) => (at === 0 ? `  - ${line}` : `    ${line}`)),
  );
  return [colours.bold("Vedette would now do this:"), ...lines, ""].join("\n");
}

const MARKS = { pass: "pass", fail: "FAIL", unseen: "?   " } as const;

/** `vedette doctor --production`. */
export function printChecklist(cluster: string, items: readonly ChecklistItem[], colours: Colours): string {
  const paint = { pass: colours.green, fail: colours.red, unseen: colours.yellow };
  const width = Math.max(...items.map(({ title }) => title.length));
  const lines = items.flatMap(({ title, result, seen, how }) => [
    `${paint[result](MARKS[result])}  ${title.padEnd(width)}  ${seen}`,
    ...(how === "" ? [] : wrap(`→ ${how}`, WIDTH - 6).map((line) => `      ${colours.cyan(line)}`)),
  ]);
  const count = (wanted: ChecklistItem["result"]) => items.filter(({ result }) => result === wanted).length;
  const end = `${count("pass")} passed, ${count("fail")} failed, ${count("unseen")} for you to check`;
  return [`${colours.bold(cluster)}  for production?`, "", ...lines, "", end, ""].join("\n");
}
