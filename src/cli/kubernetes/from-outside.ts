import { POD_STATE } from "../../render/kubernetes/places.ts";
import { STEWARD } from "../../render/kubernetes/steward.ts";
import { Kubectl } from "../../runtimes/kubernetes/kubectl.ts";
import { inPodOf, podOf } from "../../runtimes/kubernetes/steward-pod.ts";
import { untilInterrupted } from "../io.ts";
import { openInBrowser } from "../open-in-browser.ts";
import { inPod, notThere, type FromOutside } from "./in-pod.ts";
import { inPodWithFiles } from "./named-files.ts";
import { clean, down, restart, up, upgrade } from "./objects.ts";

/**
 * Carries a command out for a cluster whose nodes cannot be reached from here. What makes and ends its objects is done by kubectl; all else
 * runs beside the steward, in whose pod every command knows the nodes and their passwords, as it was typed.
 *
 * @param typed the whole command line
 */
export async function fromOutside(outside: FromOutside, typed: readonly string[]): Promise<number> {
  const own = withoutPlace(typed);
  switch (own.find((word) => !word.startsWith("-"))) {
    case "up":
      return up(outside);
    case "down":
      return down(outside);
    case "clean":
      return clean(outside);
    case "restart":
      return restart(outside);
    case "console":
      return page(outside);
    case "adopt":
      return adopt(outside, own);
    case "upgrade":
      return upgrade(outside);
    default:
      if (outside.options.into !== undefined)
        throw notThere(
          "restore --into",
          "fetch the backup, and name its file to the other cluster's restore",
        );
      return inPodWithFiles(outside, own);
  }
}

/** The console runs beside the steward for as long as this command does, and kubectl leads there: nobody else has a way to it. */
async function page({ io, topology, options }: FromOutside): Promise<number> {
  const port = options.port ?? String(CONSOLE_PORT);
  if (port === "0")
    throw notThere("console --port 0", "name a port: it is the same here and in the steward's pod");
  const kubectl = new Kubectl(topology.kubernetes);
  const doing = `serving the console of ${topology.name}`;
  const end = new AbortController();
  const interrupted = untilInterrupted();
  interrupted.addEventListener("abort", () => end.abort());
  const words = options.newPassword === true ? ["--new-password"] : [];
  const command = inPodOf(topology, [], ["console", "--port", port, ...words], WHILE_READ);
  let listens = (_url: string) => {};
  const listening = new Promise<string>((resolve) => (listens = resolve));
  const serving = kubectl.keep(doing, command, end.signal, { line: listens, note: (text) => io.note(text) });
  // Not before it listens: since 1.23 kubectl ends with the first connection that the pod refuses, such as that of a page left open.
  const led = Promise.race([listening, serving]).then(async (url) => {
    if (url === undefined || end.signal.aborted) return;
    const line = (said: string) => {
      if (!said.startsWith("Forwarding from 127.0.0.1")) return;
      io.out(url);
      if (io.terminal) openInBrowser(url);
    };
    await kubectl.keep(doing, ["port-forward", `pod/${podOf(topology)}`, `${port}:${port}`], end.signal, {
      line,
    });
  });
  try {
    await Promise.race([serving, led]);
  } finally {
    end.abort();
    await Promise.allSettled([serving, led]);
  }
  return 0;
}

const CONSOLE_PORT = 6500;

/** Kubernetes leaves a command running whose caller has gone: this one ends with what it reads. */
const WHILE_READ = [
  "sh",
  "-c",
  'exec 3<&0; "$@" & page=$!; { cat <&3 >/dev/null; kill "$page"; } & wait "$page"',
  "vedette",
];

/** The old server's password goes there by a file that the command takes away: arguments are read by others, and Kubernetes passes no variables. */
async function adopt(outside: FromOutside, typed: readonly string[]): Promise<number> {
  const password = process.env["REDISCLI_AUTH"] ?? "";
  if (password === "") return inPod(outside, typed);
  const { topology } = outside;
  const put = ["exec", "--stdin", podOf(topology), "--container", STEWARD, "--", "sh", "-c", KEEP_LOGIN];
  await new Kubectl(topology.kubernetes).run(
    "telling the steward's pod the old server's password",
    put,
    password,
  );
  return inPod(outside, typed, WITH_LOGIN);
}

const LOGIN = `${POD_STATE}/adopt-login`;
const KEEP_LOGIN = `umask 077 && cat >${LOGIN}`;
const WITH_LOGIN = [
  "sh",
  "-c",
  `REDISCLI_AUTH=$(cat ${LOGIN}) && export REDISCLI_AUTH && rm ${LOGIN} && exec "$@"`,
  "vedette",
];

/** Without the options that say which cluster it is: in its pod there is one. */
function withoutPlace(typed: readonly string[]): string[] {
  const named = new Set(["-f", "--file", "--runtime"]);
  return typed.filter(
    (word, at) => !named.has(word) && !named.has(typed[at - 1] ?? "") && !/^--(?:file|runtime)=/.test(word),
  );
}
