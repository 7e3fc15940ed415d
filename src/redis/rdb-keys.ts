/** Looks for single keys in RDB data, without loading it. Each entry of an RDB is a type byte, a key and a value. */

/** `RDB_TYPE_MODULE_2`. Its value starts with the 64-bit ID of the module's type. */
const MODULE_TYPE = 7;
const MODULE_NAME_ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** An RDB starts with its format, such as `REDIS0011`, and its auxiliary fields, which are pairs of strings. */
const FORMAT_BYTES = 9;
const OPCODE = { aux: 0xfa, eof: 0xff };

/** Longer keys are not decoded. */
export const MAX_KEY_BYTES = 4_096;

/**
 * Decodes the string at `start` (rdbGenericLoadStringObject).
 * @returns its bytes and the position after it, or null if it is invalid, incomplete or too long
 */
export function decodeRdbString(data: Buffer, start: number): { value: Buffer; end: number } | null {
  const integerBytes = { 0xc0: 1, 0xc1: 2, 0xc2: 4 }[data[start] ?? 0];
  if (integerBytes !== undefined) {
    const end = start + 1 + integerBytes;
    return end > data.length
      ? null
      : { value: Buffer.from(`${data.readIntLE(start + 1, integerBytes)}`), end };
  }
  const isCompressed = data[start] === 0xc3;
  const stored = decodeLength(data, isCompressed ? start + 1 : start);
  const plain = isCompressed && stored !== null ? decodeLength(data, stored.end) : stored;
  if (stored === null || plain === null || plain.length > MAX_KEY_BYTES) return null;
  const end = plain.end + stored.length;
  const bytes = data.subarray(plain.end, end);
  const value = isCompressed ? decompressLzf(bytes) : bytes;
  return end <= data.length && value.length === plain.length ? { value, end } : null;
}

/** Returns true if an RDB ends after its auxiliary fields (rdbSaveRio). `data` is the start of the file. */
export function isEmptyRdb(data: Buffer): boolean {
  const skipString = (start: number) => decodeRdbString(data, start)?.end ?? data.length;
  let position = FORMAT_BYTES;
  while (data[position] === OPCODE.aux) position = skipString(skipString(position + 1));
  return data[position] === OPCODE.eof;
}

/** Returns the auxiliary fields of an RDB, such as `repl-id` (rdbSaveInfoAuxFields). `data` is the start of the file. */
export function readRdbAuxFields(data: Buffer): Map<string, string> {
  const fields = new Map<string, string>();
  for (let position = FORMAT_BYTES; data[position] === OPCODE.aux;) {
    const name = decodeRdbString(data, position + 1);
    const value = name && decodeRdbString(data, name.end);
    if (name === null || value === null) break;
    fields.set(name.value.toString("latin1"), value.value.toString("latin1"));
    position = value.end;
  }
  return fields;
}

/** Decodes a length of 6 or 14 bits. */
function decodeLength(data: Buffer, start: number): { length: number; end: number } | null {
  const [first = 0xff, second = 0] = data.subarray(start, start + 2);
  if (first < 0x40) return { length: first, end: start + 1 };
  return first < 0x80 ? { length: (first - 0x40) * 256 + second, end: start + 2 } : null;
}

function decompressLzf(data: Buffer): Buffer {
  const output: number[] = [];
  let position = 0;
  const readByte = () => data[position++] ?? 0;
  while (position < data.length && output.length <= MAX_KEY_BYTES) {
    const control = readByte();
    if (control < 32) {
      for (let i = 0; i <= control; i++) output.push(readByte());
      continue;
    }
    const length = 2 + (control >> 5 === 7 ? 7 + readByte() : control >> 5);
    const distance = 1 + (control & 31) * 256 + readByte();
    for (let i = 0; i < length; i++) output.push(output.at(-distance) ?? 0);
  }
  return Buffer.from(output);
}

/**
 * Finds a key of a module's type in a part of an RDB, without parsing the entries before it. A value that contains RDB
 * data can therefore cause a false match.
 *
 * @param type the type's name of nine characters, such as `ReJSON-RL`
 * @returns the key and the position of its entry
 */
export function findModuleKey(data: Buffer, type: string): { key: Buffer; position: number } | null {
  // The name fills the first 54 bits of the ID (moduleTypeEncodeId), and 0x81 announces a 64-bit number.
  const name = type
    .split("")
    .reduce((bits, char) => bits * 64n + BigInt(MODULE_NAME_ALPHABET.indexOf(char)), 0n);
  const prefix = Buffer.from(`81${(name >> 6n).toString(16).padStart(12, "0")}`, "hex");
  for (let id = data.indexOf(prefix); id !== -1; id = data.indexOf(prefix, id + 1))
    for (let position = id - 2; position >= Math.max(0, id - MAX_KEY_BYTES); position--) {
      const key = data[position] === MODULE_TYPE ? decodeRdbString(data, position + 1) : null;
      if (key?.end === id) return { key: key.value, position };
    }
  return null;
}
