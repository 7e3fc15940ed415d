import type { Readable } from "node:stream";
import { tryOrNull } from "../base/errors.ts";
import { getPromptInput } from "./relayed-process.ts";

/** In raw mode, the terminal passes Ctrl-C on as a key. */
const QUIT_KEYS = ["q", "Q", "\u0003"];

/**
 * Reads keys from the terminal until the result is disposed. Its signal aborts on `q` or Ctrl-C.
 * @param isEnabled if false, the input is left alone and the signal never aborts
 */
export function listenForQuitKey(isEnabled: boolean): { signal: AbortSignal } & Disposable {
  const controller = new AbortController();
  if (!isEnabled) return { signal: controller.signal, [Symbol.dispose]: () => {} };
  const input: Readable & { setRawMode?: (isOn: boolean) => unknown } = getPromptInput();
  const quit = (): void => controller.abort();
  const onData = (keys: Buffer): void => (QUIT_KEYS.some((key) => keys.includes(key)) ? quit() : undefined);
  // Changing the mode fails after a hangup.
  const setRawMode = (isOn: boolean): unknown => tryOrNull(() => input.setRawMode?.(isOn));
  input.on("error", quit).on("data", onData).resume();
  setRawMode(true);
  return {
    signal: controller.signal,
    [Symbol.dispose]: () => {
      setRawMode(false);
      input.off("data", onData).pause();
    },
  };
}
