import { getOrInsert, nearestName } from '@millrace/base'

interface Field {
  readonly name: string
  readonly aliases: readonly string[]
}

const MAX_CACHED_NAMES = 1000

/**
 * Returns a check for an object that omits fields of a record. A schema may select from a larger object, so the check
 * throws only if a default would replace content: for a misnamed field, and for an object without any of the fields.
 */
export function unknownFieldCheck(
  record: string,
  fields: readonly Field[],
): (value: Readonly<Record<string, unknown>>) => void {
  const names = new Set(fields.map(({ name }) => name))
  const similar = new Map<string, readonly Field[]>()
  return (value) => {
    if (similar.size > MAX_CACHED_NAMES) similar.clear()
    for (const key of Object.keys(value)) {
      if (names.has(key) || value[key] === undefined || value[key] === null) continue
      const candidates = getOrInsert(similar, key, () => fields.filter((field) => isMisnamed(key, field)))
      const meant = candidates.find(({ name }) => !(name in value))
      if (meant !== undefined) throw new Error(`${key} is not a field of ${record}; did you mean ${meant.name}?`)
      if (!fields.some(({ name }) => name in value))
        throw new Error(`the object has ${key}, but none of the fields of ${record}`)
    }
  }
}

/** Numbered names, such as `line2` and `line3`, differ on purpose. */
function isMisnamed(key: string, { name, aliases }: Field): boolean {
  return aliases.includes(key) || nearestName(key, [name], /\d/.test(key + name) ? 0 : 1) !== null
}
