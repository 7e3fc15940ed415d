import { asProcess } from "./io.ts";
import { main } from "./main.ts";

/** The `vedette` process. */
export const ended = asProcess(main);
