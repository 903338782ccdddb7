import type { Uses } from '../messages.ts'
import type { Term } from './terms.ts'

const PARTS = ['key', 'value'] as const

/** Collects how a statement uses the columns of topics, under whatever names they have there. */
export class RecordUses {
  private readonly read = new Set<Term['origin']>()
  private readonly withFields = new Set<Term['origin']>()
  private readonly validated = new Set<Term['origin']>()

  get uses(): Uses {
    const { read, validated } = this
    return {
      fieldsOf: new Set(PARTS.filter((part) => this.withFields.has(part))),
      named: PARTS.filter((part) => read.has(part)),
      checksRecords: read.has('error') || validated.has(read.has('value') ? 'value' : 'key'),
    }
  }

  addColumn({ origin }: Term): void {
    this.read.add(origin)
  }

  /** Records a lookup of fields. JSON that an expression computes may come from the value. */
  addFields({ origin, literal, isJson }: Term): void {
    if (literal === undefined && isJson !== true) this.withFields.add(origin ?? 'value')
  }

  /** Records an argument of `json_valid`. */
  addValidation({ origin }: Term): void {
    this.validated.add(origin)
  }
}
