// Import only the array diff. The package's root loads every kind of diff, which takes four times as long.
import { diffArrays } from 'diff/lib/diff/array.js'

/** A line of a diff. */
export interface Line {
  readonly text: string
  readonly in: 'both' | 'old' | 'new'
}

/**
 * Limits the work spent on a diff, because the computation blocks the event loop, which the console may share with a
 * broker. A diff is slow if many lines are changed or repeated.
 */
const LIMITS = { maxEditLength: 4_000, timeout: 200 }

/** Returns the line diff of two texts, or null if they differ too much to compare. */
export function lineDifferences(old: string, current: string): readonly Line[] | null {
  const changes = diffArrays(old.split('\n'), current.split('\n'), LIMITS)
  if (changes === undefined) return null
  return changes.flatMap(({ value, added, removed }) =>
    value.map((text): Line => ({ text, in: added ? 'new' : removed ? 'old' : 'both' })),
  )
}
