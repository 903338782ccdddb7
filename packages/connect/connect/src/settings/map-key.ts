import type { SourceMap } from '../record.ts'

/** The same text for maps with the same fields, in whatever order. */
export function mapKey(map: SourceMap): string {
  const names = Object.keys(map).toSorted()
  return JSON.stringify(names.map((name) => [name, typeof map[name] === 'bigint' ? `${map[name]}n` : map[name]]))
}
