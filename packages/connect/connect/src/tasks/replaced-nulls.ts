import type { Converter } from '../converters/converter.ts'
import type { Data } from '../record.ts'
import type { Schema } from '../schema.ts'
import { columnError, type Losses } from '../values/losses.ts'

type Fields = Readonly<Record<string, unknown>>
type Check = (struct: Fields) => void

/** Reports the nulls that a converter is about to replace with other values. */
export class ReplacedNulls {
  private readonly converter: Converter
  private readonly losses: Losses
  private readonly checks = new WeakMap<Schema, readonly Check[]>()

  constructor(converter: Converter, losses: Losses) {
    this.converter = converter
    this.losses = losses
  }

  check(topic: string, { schema, value }: Data): void {
    if (schema === null || value === null || value === undefined) return
    let checks = this.checks.get(schema)
    if (checks === undefined) this.checks.set(schema, (checks = this.compile(schema, topic)))
    for (const check of checks) check(value as Fields)
  }

  private compile({ type, name = '', fields = [], values }: Schema, path: string): readonly Check[] {
    if (values !== undefined)
      return this.compile(values, path).map((check) => (collection) => {
        for (const item of itemsOf(type, collection)) if (item !== null && item !== undefined) check(item as Fields)
      })
    // In a change event, only the new row matters. Elsewhere, a null means that the value is unknown or does not apply.
    if (name.startsWith('io.debezium.')) return []
    const checked = name.endsWith('.Envelope') ? fields.filter((field) => field.name === 'after') : fields
    return checked.flatMap(({ name: field, schema }): Check | [] => {
      const column = `${path}.${field}`
      const inner = this.compile(schema, column)
      const problem = schema.optional === true ? (this.converter.nullProblem?.(schema) ?? null) : null
      if (problem === null && inner.length === 0) return []
      const report = this.losses.reporter(column)
      return (struct) => {
        const value = struct[field]
        if (value !== null && value !== undefined) for (const check of inner) check(value as Fields)
        else if (value === null && problem !== null)
          try {
            report(problem)
          } catch (error) {
            throw columnError(column, error)
          }
      }
    })
  }
}

/** Returns the values of a list or map. In JSON, a map can also be a list of `[key, value]` or `{ key, value }`. */
function itemsOf(type: Schema['type'], collection: object): Iterable<unknown> {
  if (collection instanceof Map) return collection.values()
  if (type !== 'map' || !Array.isArray(collection)) return Object.values(collection)
  return collection.map((entry: Fields | null) => entry?.[Array.isArray(entry) ? 1 : 'value'])
}
