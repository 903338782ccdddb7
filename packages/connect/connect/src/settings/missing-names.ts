import { bySimilarity } from '@millrace/base'

/** The maximum number of unmatched entries to list in a status text, so that the text stays readable. */
const MAX_NAMED = 3
/** The maximum number of names to search for a spelling suggestion, which keeps the search fast. */
const MAX_NAMES = 10_000

/**
 * Returns a status text that lists the unmatched entries (`missing`) of the setting `key`. For each entry, the text
 * suggests the closest of the existing `names`. Returns an empty string if `missing` is empty.
 *
 * `names` may be qualified, as in `schema.table`, and an entry may omit some of the qualifiers.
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
