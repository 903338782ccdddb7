/**
 * Returns the known name that is most similar to a misspelled name, or null if no name is similar. Only letters and
 * digits are compared, so `client.id` equals `clientId`. At most `maxDistance` letters may differ.
 */
export function nearestName(name: string, known: Iterable<string>, maxDistance = 3): string | null {
  const typed = normalize(name)
  let best: string | null = null
  let bestDistance = Math.min(maxDistance + 1, Math.ceil(typed.length / 3))
  for (const candidate of known) {
    const distance = editDistance(typed, normalize(candidate), bestDistance)
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance]
  }
  return best
}

/**
 * Sorts the known names by similarity to a misspelled name. It must take only microseconds, because a request can
 * contain thousands of wrong names.
 */
export function bySimilarity(name: string, known: Iterable<string>): readonly string[] {
  const typed = normalize(name.slice(0, 100))
  const pairs = [...new Set(Array.from(typed.slice(1), (_, at) => typed.slice(at, at + 2)))]
  // The similarity is the fraction of letter pairs (bigrams) that two names have in common.
  const similarity = (letters: string): number =>
    pairs.filter((pair) => letters.includes(pair)).length / (pairs.length + letters.length - 1)
  return Array.from(known, (candidate) => ({ candidate, score: similarity(normalize(candidate)) }))
    .sort((a, b) => b.score - a.score || (a.candidate < b.candidate ? -1 : 1))
    .map(({ candidate }) => candidate)
}

function normalize(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z0-9]/g, '')
}

/**
 * The edit distance (insertions, deletions, substitutions and transpositions) between two strings, capped at `limit`.
 */
function editDistance(a: string, b: string, limit: number): number {
  if (Math.abs(a.length - b.length) >= limit) return limit
  let before: number[] = []
  let row = Array.from({ length: b.length + 1 }, (_, at) => at)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const change = (row[j - 1] as number) + (a[i - 1] === b[j - 1] ? 0 : 1)
      const isSwapped = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      const swap = isSwapped ? (before[j - 2] as number) + 1 : Number.POSITIVE_INFINITY
      next.push(Math.min(change, swap, (row[j] as number) + 1, (next[j - 1] as number) + 1))
    }
    before = row
    row = next
  }
  return Math.min(limit, row[b.length] as number)
}
