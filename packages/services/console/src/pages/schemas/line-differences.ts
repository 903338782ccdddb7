// The package's root loads all its kinds of diff, which takes four times as long.
import { diffArrays } from 'diff/lib/diff/array.js'

/** A line of one or both of two texts. */
export interface Line {
  readonly text: string
  /** Which text has it. */
  readonly in: 'both' | 'old' | 'new'
}

/** A comparison blocks the process, which may be a broker. Its time grows with the number of changed lines, and with lines that repeat. */
const LIMITS = { maxEditLength: 4_000, timeout: 200 }

/** The lines of two texts in one list, with as many common ones as possible. Null if they differ too much to be compared. */
export function lineDifferences(old: string, current: string): readonly Line[] | null {
  const changes = diffArrays(old.split('\n'), current.split('\n'), LIMITS)
  if (changes === undefined) return null
  return changes.flatMap(({ value, added, removed }) =>
    value.map((text): Line => ({ text, in: added ? 'new' : removed ? 'old' : 'both' })),
  )
}
