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
  const typed = new Set(bigrams(name.slice(0, 100)))
  return Array.from(known, (one) => ({ one, similarity: similarity(typed, one) }))
    .sort((a, b) => b.similarity - a.similarity || (a.one < b.one ? -1 : 1))
    .map(({ one }) => one)
}

/** Returns the fraction of letter pairs (bigrams) that two names have in common. */
function similarity(typed: ReadonlySet<string>, known: string): number {
  let pairs = BIGRAM_CACHE.get(known)
  if (pairs === undefined) {
    if (BIGRAM_CACHE.size >= MAX_KNOWN) BIGRAM_CACHE.clear()
    BIGRAM_CACHE.set(known, (pairs = bigrams(known)))
  }
  let common = 0
  for (const pair of pairs) if (typed.has(pair)) common++
  return common / (typed.size + pairs.length)
}

/**
 * The capacity of the bigram cache. It fits all setting names, which are compared repeatedly, but not necessarily all
 * table names of a database.
 */
const MAX_KNOWN = 2000
const BIGRAM_CACHE = new Map<string, readonly string[]>()

function bigrams(name: string): readonly string[] {
  const letters = normalize(name)
  return [...new Set(Array.from({ length: Math.max(0, letters.length - 1) }, (_, at) => letters.slice(at, at + 2)))]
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
