import { bySimilarity } from '@millrace/base'

/** A status names at most this many entries, so that it remains readable. */
const MAX_NAMED = 3
/** The nearest name is searched among the first names only, because a search among all would take long. */
const MAX_NAMES = 10_000

/**
 * The status text for the entries of a setting that match nothing, each with the nearest existing name. Empty if there are no such entries. `names`
 * may be qualified with dots, and users omit some of the qualifiers.
 */
export function missingNames(key: string, missing: readonly string[], names: readonly string[]): string {
  if (missing.length === 0) return ''
  const each = missing.slice(0, MAX_NAMED).map((entry) => {
    const nearest = findNearest(entry.replaceAll(/\\(.)/g, '$1').toLowerCase(), names)
    return nearest === null ? entry : `${entry} (the nearest name is ${nearest})`
  })
  const more = missing.length > MAX_NAMED ? ` and ${missing.length - MAX_NAMED} more` : ''
  return `; ${key} has entries that match nothing: ${each.join(', ')}${more}`
}

function findNearest(entry: string, names: readonly string[]): string | null {
  const isPart = (name: string): boolean => name.endsWith(`.${entry}`) || entry.endsWith(`.${name}`)
  return names.find((name) => isPart(name.toLowerCase())) ?? bySimilarity(entry, names.slice(0, MAX_NAMES))[0] ?? null
}
