import { parse } from "shell-quote";
import type { CodeSnippet } from "./markdown.ts";

/**
 * The code block languages that contain shell commands. Other blocks contain configuration, source code or
 * output.
 */
const SHELL_LANGUAGES = new Set(["sh", "bash", "shell", "console"]);

/**
 * Returns the arguments of every invocation of an executable in shell blocks, after a `$` prompt in other
 * blocks, and in inline code.
 */
export function findInvocations(executable: string, code: readonly CodeSnippet[]): string[][] {
  return code
    .flatMap(listCommandLines)
    .flatMap(splitShellCommands)
    .flatMap((argv) => {
      const [first, ...args] = argv.slice(argv.findIndex((word) => !isCommandPrefix(word)));
      return first === executable || first === `./${executable}` ? [args] : [];
    });
}

function listCommandLines({ language, text }: CodeSnippet): string[] {
  if (language === null) return [text];
  const lines = text.replaceAll("\\\n", " ").split("\n");
  if (SHELL_LANGUAGES.has(language)) return lines.map((line) => line.replace(/^\$ /, ""));
  return lines.filter((line) => line.startsWith("$ ")).map((line) => line.slice(2));
}

/**
 * Splits a shell line into commands at operators such as `&&`, `|` and `;`, and drops redirections and
 * comments.
 */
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

/**
 * Returns whether a token can precede the executable: an environment assignment, a shell keyword, or a
 * wrapper such as `sudo`.
 */
function isCommandPrefix(word: string): boolean {
  return /^[A-Z_][A-Z0-9_]*=/.test(word) || ["sudo", "do", "then", "time"].includes(word);
}
