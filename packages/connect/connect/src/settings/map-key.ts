import type { SourceMap } from '../record.ts'

/** Serializes a map canonically, so that its field order does not matter. */
export function mapKey(map: SourceMap): string {
  const names = Object.keys(map).toSorted()
  return JSON.stringify(names.map((name) => [name, typeof map[name] === 'bigint' ? `${map[name]}n` : map[name]]))
}
