import type { Column, TopicColumn, Uses } from '../messages.ts'
import type { Origin } from './json-operands.ts'
import type { Term } from './terms.ts'

/** Collects how a statement uses the columns of topics, under whatever names they have there. */
export class RecordUses {
  private readonly read: Origin[] = []
  private readonly validated: Origin[] = []
  private readonly withFields: TopicColumn[] = []

  get uses(): Omit<Uses, 'matchesTables'> {
    const { read, validated } = this
    const topicsOf = (all: readonly Origin[], wanted: Column): ReadonlySet<string> =>
      new Set(all.flatMap(({ column, topics }) => (column === wanted ? topics : [])))
    const withValidKeys = topicsOf(validated, 'key').difference(topicsOf(read, 'value'))
    return {
      fieldsOf: this.withFields,
      named: read,
      checkedTopics: [...topicsOf(read, 'error').union(topicsOf(validated, 'value')).union(withValidKeys)],
    }
  }

  addColumn({ origin }: Term): void {
    if (origin !== undefined) this.read.push(origin)
  }

  /** Records a lookup of fields. JSON that an expression computes may come from the value. */
  addFields({ origin, literal, isJson }: Term): void {
    if (literal === undefined && isJson !== true) this.withFields.push(origin ?? { column: 'value', topics: [] })
  }

  /** Records an argument of `json_valid`. */
  addValidation({ origin }: Term): void {
    if (origin !== undefined) this.validated.push(origin)
  }
}
