import { parse } from "shell-quote";
import type { CodeSnippet } from "./markdown.ts";

/** The languages of blocks that are typed at a shell; the rest is configuration, programs, output. */
const SHELL_LANGUAGES = new Set(["sh", "bash", "shell", "console"]);

/** The words of every `PROGRAM …` in shell blocks, behind the prompt of other blocks, and in code within sentences. */
export function findInvocations(executable: string, code: readonly CodeSnippet[]): string[][] {
  return code
    .flatMap(listCommandLines)
    .flatMap(splitShellCommands)
    .flatMap((argv) => {
      const [first, ...args] = argv.slice(argv.findIndex((word) => !isCommandPrefix(word)));
      return first === executable ? [args] : [];
    });
}

function listCommandLines({ language, text }: CodeSnippet): string[] {
  if (language === null) return [text];
  const lines = text.replaceAll("\\\n", " ").split("\n");
  if (SHELL_LANGUAGES.has(language)) return lines.map((line) => line.replace(/^\$ /, ""));
  return lines.filter((line) => line.startsWith("$ ")).map((line) => line.slice(2));
}

/** Each of those that `&&`, `|`, `;` and their like put in one line, without where its output goes. */
function splitShellCommands(line: string): string[][] {
  const commands: string[][] = [[]];
  let skip = false;
  for (const entry of parse(line, (name) => `$${name}`)) {
    if (typeof entry === "object" && "comment" in entry) break;
    const word = typeof entry === "string" ? entry : "pattern" in entry ? entry.pattern : null;
    if (word !== null) {
      if (!skip) commands.at(-1)?.push(word);
      skip = false;
    } else if (typeof entry === "object" && "op" in entry && /^[<>]/.test(entry.op)) skip = true;
    else commands.push([]);
  }
  return commands.filter((argv) => argv.length > 0);
}

/** The words that may stand before a program: settings of its environment, and programs that run another. */
function isCommandPrefix(word: string): boolean {
  return /^[A-Z_][A-Z0-9_]*=/.test(word) || ["npx", "sudo", "do", "then", "time"].includes(word);
}
