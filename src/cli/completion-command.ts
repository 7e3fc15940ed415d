import { basename, resolve } from "node:path";
import { RootCommand } from "@bomb.sh/tab";
import { UsageError } from "../base/errors.ts";
import { listProgramWords } from "../base/program-name.ts";
import type { Invocation } from "../terminal/command.ts";

/** For each shell, the command that enables completion, with a hint on making it permanent. */
const INSTALL_HINTS: Readonly<Record<string, string>> = {
  bash: "source <(vedette completion bash)                        # add to ~/.bashrc to make it permanent",
  zsh: "source <(vedette completion zsh)                         # add to ~/.zshrc after compinit to make it permanent",
  fish: "vedette completion fish > ~/.config/fish/completions/vedette.fish",
  powershell:
    "vedette completion powershell | Out-String | Invoke-Expression   # add to $PROFILE to make it permanent",
};

/**
 * A fallback for a function of the bash-completion package, which the generated script calls and minimal
 * systems lack.
 */
const BASH_COMPLETION_FALLBACK = `if ! declare -F _get_comp_words_by_ref >/dev/null; then
  _get_comp_words_by_ref() {
    words=("\${COMP_WORDS[@]}") cword=$COMP_CWORD
    cur=\${COMP_WORDS[COMP_CWORD]} prev=\${COMP_WORDS[COMP_CWORD - 1]}
  }
fi
`;

/** Implements `vedette completion`: prints the completion script for a shell (default: `$SHELL`). */
export async function runCompletionScriptCommand({ io, args }: Invocation): Promise<number> {
  const shell = args[0] ?? basename(process.env["SHELL"] ?? "");
  const install = INSTALL_HINTS[shell];
  if (install === undefined) {
    const message =
      shell === ""
        ? "generating a completion script: no shell was specified"
        : `generating a completion script: ${shell} is not a supported shell`;
    throw new UsageError(message, {
      next: `run one of: ${Object.keys(INSTALL_HINTS)
        .map((name) => `vedette completion ${name}`)
        .join(", ")}`,
    });
  }
  if (shell === "bash") io.out(BASH_COMPLETION_FALLBACK);
  const executable = findExecutable();
  new RootCommand().setup("vedette", executable, shell);
  if (io.terminal) io.log(`\n# to enable completion, run:\n#   ${install.replace("vedette", executable)}`);
  return 0;
}

/**
 * Returns the program that the script calls at each Tab. A checkout's launcher is not on the `PATH`, so it needs its
 * absolute path. The script evaluates that path, which therefore must not contain special characters.
 */
function findExecutable(): string {
  const [program = ""] = listProgramWords();
  const path = resolve(program);
  return program.includes("/") && /^[\w./-]+$/.test(path) ? path : "vedette";
}
