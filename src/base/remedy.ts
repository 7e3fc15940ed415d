import { shellQuoteIfNeeded } from "./shell-quote.ts";

/** A word of a command: a literal argument, or a placeholder such as `NODE` that the user replaces. */
export type CommandWord = string | { placeholder: string };

/** A Vedette command. */
export interface CommandPart {
  /**
   * A Vedette command. `args` are the words after the program name. Each is a string, or `{placeholder}` for a value
   * that you must choose.
   */
  type: "command";
  args: readonly CommandWord[];
  sudo?: true;
}

/** A setting to change. */
export interface SettingPart {
  /** A key of `vedette.yaml` or, for a Helm release, a value of the chart. `value` is the suggested value as YAML. */
  type: "setting" | "chart-value";
  key: string;
  value?: string;
}

/** One part of a remedy. A string is prose. */
export type RemedyPart =
  | string
  | CommandPart
  | SettingPart
  | {
      /** A shell command that runs another program. */
      type: "shell";
      line: string;
    }
  | {
      /** The configuration file. */
      type: "config-file";
    }
  | {
      /** The command that applies the configuration: `vedette up` or `helm upgrade`. */
      type: "apply-config";
    }
  | {
      /** The command that starts the stopped processes. */
      type: "start-processes";
    };

/**
 * What the user should do about a problem, as JSON-serializable data. `cluster/advice/adapt-remedy.ts` adapts it to a
 * cluster's runtime. It is only displayed, and never run.
 */
export type Remedy = readonly RemedyPart[];

/** A remedy, or prose that names no command and no setting. */
export type Advice = Remedy | string;

/** The file that holds the cluster's configuration. */
export const CONFIG_FILE: Remedy = [{ type: "config-file" }];
/** The command that applies the configuration: `vedette up` or `helm upgrade`. */
export const APPLY_CONFIG: Remedy = [{ type: "apply-config" }];
/** The command that starts the processes that are not running. It is a phrase on Kubernetes, so end the clause with it. */
export const START_PROCESSES: Remedy = [{ type: "start-processes" }];

/** A template tag that joins prose and remedies: advise`check the disk, then run ${vedette`start ${node}`}`. */
export function advise(prose: TemplateStringsArray, ...values: readonly (Advice | number)[]): Remedy {
  return joinAdvice(prose.flatMap((text, index) => [text, toAdvice(values[index] ?? "")]));
}

const toAdvice = (value: Advice | number): Advice => (typeof value === "number" ? String(value) : value);

/** Joins pieces of advice into one remedy, in which adjacent prose is one part. */
export function joinAdvice(pieces: readonly Advice[], separator = ""): Remedy {
  const parts: RemedyPart[] = [];
  for (const part of pieces.flatMap((piece, index) => [index === 0 ? "" : separator, piece].flat())) {
    const last = parts.at(-1);
    if (typeof part === "string" && typeof last === "string") parts[parts.length - 1] = last + part;
    else if (part !== "") parts.push(part);
  }
  return parts;
}

/** Converts advice to a remedy. */
export const toRemedy = (advice: Advice): Remedy => joinAdvice([advice]);

/** Joins remedies like `a, b and c`. */
export function listAdvice(pieces: readonly Advice[]): Remedy {
  const last = pieces.slice(-1);
  return pieces.length < 2
    ? joinAdvice(last)
    : joinAdvice([joinAdvice(pieces.slice(0, -1), ", "), ...last], " and ");
}

type CommandValue = string | number | readonly string[];

/**
 * A template tag for a Vedette command, without the program name: vedette`logs ${node}`. A value is one
 * argument, and an array is several. A literal uppercase word before `--` is a placeholder.
 */
export function vedette(literals: TemplateStringsArray, ...values: readonly CommandValue[]): Remedy {
  // The marker keeps a value in its word, whichever characters the value has.
  const words = literals.join("\0").split(" ");
  const remaining = [...values];
  const args = words.flatMap((word, index): readonly CommandWord[] => {
    if (word === "\0") return [remaining.shift() ?? []].flat().map(String);
    const isPlaceholder = /^[A-Z][A-Z:]+$/.test(word) && !words.slice(0, index).includes("--");
    return [isPlaceholder ? { placeholder: word } : word.replaceAll("\0", () => String(remaining.shift()))];
  });
  return [{ type: "command", args }];
}

/** Marks the Vedette commands of a remedy as needing root. */
export function withSudo(remedy: Remedy): Remedy {
  return remedy.map((part) => (isCommandPart(part) ? { ...part, sudo: true } : part));
}

/** A template tag for the command of another program. Values are shell-quoted, and an array is several arguments. */
export function shell(literals: TemplateStringsArray, ...values: readonly CommandValue[]): Remedy {
  const quoted = values.map((value) => [value].flat().map(String).map(shellQuoteIfNeeded).join(" "));
  return [{ type: "shell", line: literals.map((text, index) => text + (quoted[index] ?? "")).join("") }];
}

/** Returns a dotted key of the configuration file, and optionally the suggested value as YAML. */
export function setting(key: string, value?: string | number): Remedy {
  return [{ type: "setting", key, ...(value !== undefined && { value: String(value) }) }];
}

/** Returns true if the part is a Vedette command. */
export function isCommandPart(part: RemedyPart): part is CommandPart {
  return typeof part !== "string" && part.type === "command";
}

/** The text of a part, and whether it is prose, a command that can be copied, or a setting. */
export interface RemedySpan {
  kind: "prose" | "command" | "setting";
  text: string;
}

/**
 * Renders one part of a remedy.
 * @param program how the user starts Vedette, such as `./vedette`
 */
export function renderRemedyPart(part: RemedyPart, program = "vedette"): RemedySpan {
  if (typeof part === "string") return { kind: "prose", text: part };
  switch (part.type) {
    case "command": {
      const args = part.args.map((word) =>
        typeof word === "string" ? shellQuoteIfNeeded(word) : word.placeholder,
      );
      const prefix = part.sudo && !program.startsWith("sudo ") ? ["sudo"] : [];
      return { kind: "command", text: [...prefix, program, ...args].join(" ") };
    }
    case "apply-config":
    case "start-processes":
      return { kind: "command", text: `${program} up` };
    case "shell":
      return { kind: "command", text: part.line };
    case "setting":
    case "chart-value":
      return { kind: "setting", text: part.value === undefined ? part.key : `${part.key}: ${part.value}` };
    case "config-file":
      return { kind: "prose", text: "vedette.yaml" };
  }
}

/** Renders advice as text, with each command in backticks. For terminal output, use `formatAdvice`. */
export function renderAdvice(advice: Advice, program?: string): string {
  return toRemedy(advice)
    .map((part) => renderRemedyPart(part, program))
    .map(({ kind, text }) => (kind === "command" ? `\`${text}\`` : text))
    .join("");
}

/** A suggested action in both of the forms that JSON output has. `action` is the remedy as text without markup. */
export interface SuggestedAction {
  action: string;
  remedy: Remedy;
}

/** Returns advice as text and as data. */
export function toSuggestedAction(advice: Advice): SuggestedAction {
  const remedy = toRemedy(advice);
  return { action: remedy.map((part) => renderRemedyPart(part).text).join(""), remedy };
}
