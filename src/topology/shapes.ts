import * as z from "zod";
import { isBind, isHost } from "./names.ts";
import { DURATION, SIZE } from "./units.ts";

/** The shapes of the values of a topology file. Each says in its own words what it must be. */

export function must(be: string) {
  return { error: `must ${be}` };
}

export function described(shape: z.ZodType, about: string | undefined): z.ZodType {
  return about === undefined ? shape : shape.describe(about);
}

export const MAPPING = must("be a mapping");

export function text(what: string, fits: RegExp | ((text: string) => boolean)): z.ZodString {
  const message = must(`be ${what}`);
  const any = z.string(message);
  return fits instanceof RegExp ? any.regex(fits, message) : any.refine(fits, message);
}

export function oneOf<const Options extends readonly string[]>(options: Options) {
  return z.enum(options, must(`be one of ${options.join(", ")}`));
}

export function onOff() {
  return z.enum(["on", "off"], must("be on or off"));
}

export function yesNo() {
  return z.boolean(must("be true or false"));
}

export function whole(min: number, max: number) {
  const message = must(`be a whole number from ${min} to ${max}`);
  return z.int(message).min(min, message).max(max, message);
}

export function port() {
  return whole(1, 65_535);
}

export function portOrOff() {
  return z.union([z.literal("off"), port()], must("be a port or off"));
}

export function duration() {
  return text("a duration with its unit, such as 5s, 500ms or 2m", DURATION);
}

export function size() {
  const message = must("be a size such as 10mb, 512kb or a number of bytes");
  return z.union([z.string(message).regex(SIZE, message), z.int(message).min(0, message)], message);
}

export function path(what: string) {
  const message = must(`be the path of ${what}`);
  return z
    .string(message)
    .min(1, message)
    .regex(/^\P{Cc}*$/u, message);
}

export function host() {
  return text("an IP address or a host name", isHost);
}

export function addresses() {
  const message = must("be an address or a list of addresses to listen on");
  const entry = z.string(message).refine(isBind, message);
  return z.union([entry, z.array(entry, message).min(1, message)], message);
}
