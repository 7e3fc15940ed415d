/** Suggestions for mistyped names. */

/**
 * Returns the number of insertions, deletions, substitutions and adjacent transpositions that turn `a` into
 * `b`.
 */
export function getEditDistance(a: string, b: string): number {
  let twoRowsBack: number[] = [];
  let previousRow = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const substitutionCost = a[i - 1] === b[j - 1] ? 0 : 1;
      let best = Math.min(
        getCell(previousRow, j) + 1,
        getCell(row, j - 1) + 1,
        getCell(previousRow, j - 1) + substitutionCost,
      );
      const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (swapped) best = Math.min(best, getCell(twoRowsBack, j - 2) + 1);
      row.push(best);
    }
    twoRowsBack = previousRow;
    previousRow = row;
  }
  return getCell(previousRow, b.length);
}

function getCell(row: number[], index: number): number {
  return row[index] ?? Number.POSITIVE_INFINITY;
}

/**
 * Returns the candidate closest to `text`, ignoring case, or null if none is within `limit` edits. The limit
 * is lowered for short texts so that a match cannot replace every character.
 */
export function findClosestMatch(text: string, candidates: Iterable<string>, limit = 2): string | null {
  let best: string | null = null;
  let bestDistance = Math.min(limit, Math.max(1, text.length - 1)) + 1;
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - text.length) >= bestDistance) continue;
    const edits = getEditDistance(text.toLowerCase(), candidate.toLowerCase());
    if (edits < bestDistance) {
      best = candidate;
      bestDistance = edits;
    }
  }
  return best;
}

/** Returns the hint `did you mean "x"?` for the closest candidate, or null if none is close. */
export function formatTypoSuggestion(text: string, candidates: Iterable<string>): string | null {
  const match = findClosestMatch(text, candidates);
  return match === null ? null : `did you mean "${match}"?`;
}
