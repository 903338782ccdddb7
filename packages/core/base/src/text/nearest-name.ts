/**
 * The known name that is most similar to a misspelled one; null if none is similar. Only
 * letters and digits are compared, so `client.id` equals `clientId`. At most `most` letters may differ.
 */
export function nearestName(name: string, known: Iterable<string>, most = 3): string | null {
  const typed = plain(name)
  let best: string | null = null
  let least = Math.min(most + 1, Math.ceil(typed.length / 3))
  for (const one of known) {
    const distance = editDistance(typed, plain(one), least)
    if (distance < least) [best, least] = [one, distance]
  }
  return best
}

/**
 * The known names sorted by similarity to a misspelled one. It takes some microseconds, because a request can have
 * thousands of wrong names.
 */
export function byLikeness(name: string, known: Iterable<string>): readonly string[] {
  const typed = new Set(pairsOf(name.slice(0, 100)))
  return Array.from(known, (one) => ({ one, likeness: likeness(typed, one) }))
    .sort((a, b) => b.likeness - a.likeness || (a.one < b.one ? -1 : 1))
    .map(({ one }) => one)
}

/** The share of common pairs of letters. */
function likeness(typed: ReadonlySet<string>, known: string): number {
  let pairs = KNOWN_PAIRS.get(known)
  if (pairs === undefined) {
    if (KNOWN_PAIRS.size >= MAX_KNOWN) KNOWN_PAIRS.clear()
    KNOWN_PAIRS.set(known, (pairs = pairsOf(known)))
  }
  let common = 0
  for (const pair of pairs) if (typed.has(pair)) common++
  return common / (typed.size + pairs.length)
}

/** Room for the names of all settings, which are compared again and again. A database can have more tables than that. */
const MAX_KNOWN = 2000
const KNOWN_PAIRS = new Map<string, readonly string[]>()

function pairsOf(name: string): readonly string[] {
  const letters = plain(name)
  return [...new Set(Array.from({ length: Math.max(0, letters.length - 1) }, (_, at) => letters.slice(at, at + 2)))]
}

function plain(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z0-9]/g, '')
}

/** The edit distance (insertions, deletions, substitutions and transpositions) between two strings, capped at `limit`. */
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
