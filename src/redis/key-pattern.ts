const [STAR, QUESTION_MARK, OPEN_BRACKET, CLOSE_BRACKET, CARET, DASH, BACKSLASH] = Buffer.from("*?[]^-\\");

/**
 * Returns true if a key matches a glob-style pattern, as in `SCAN MATCH` (util.c, stringmatchlen). The time is at most
 * the product of the two lengths.
 */
export function matchesKeyPattern(pattern: Buffer, key: Buffer): boolean {
  let [position, index] = [0, 0];
  let [afterStar, starEnd] = [-1, 0];
  while (index < key.length) {
    if (pattern[position] === STAR) {
      afterStar = ++position;
      starEnd = index;
      if (position === pattern.length) return true;
      continue;
    }
    position = matchByte(pattern, position, key[index++] ?? 0);
    if (position !== -1) continue;
    if (afterStar === -1) return false;
    position = afterStar;
    index = ++starEnd;
  }
  // Only the pattern `*` matches an empty key, because SCAN does not compare it.
  if (key.length === 0) return pattern.length === 1 && pattern[0] === STAR;
  while (pattern[position] === STAR) position++;
  return position === pattern.length;
}

/** Returns the position after the pattern's element at `position` if it matches the byte, and otherwise -1. */
function matchByte(pattern: Buffer, position: number, byte: number): number {
  const first = pattern[position];
  if (first === OPEN_BRACKET) return matchClass(pattern, position + 1, byte);
  if (first === BACKSLASH && position + 1 < pattern.length)
    return pattern[position + 1] === byte ? position + 2 : -1;
  return first === QUESTION_MARK || first === byte ? position + 1 : -1;
}

function matchClass(pattern: Buffer, start: number, byte: number): number {
  const isNegated = pattern[start] === CARET;
  let position = isNegated ? start + 1 : start;
  let isMember = false;
  for (; position < pattern.length && pattern[position] !== CLOSE_BRACKET; position++) {
    const first = pattern[position] ?? 0;
    if (first === BACKSLASH && position + 1 < pattern.length)
      isMember = pattern[++position] === byte || isMember;
    else if (pattern[position + 1] === DASH && position + 2 < pattern.length) {
      const last = pattern[(position += 2)] ?? 0;
      isMember ||= Math.min(first, last) <= byte && byte <= Math.max(first, last);
    } else isMember ||= first === byte;
  }
  return isMember === isNegated ? -1 : Math.min(position + 1, pattern.length);
}
