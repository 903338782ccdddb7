import { COLUMNS, type ColumnFormat } from '../messages.ts'
import { commonType, type HoldsJson, typeOf } from './json-operands.ts'
import type { Term } from './terms.ts'

/** What a column passes on from the expression that defines it. */
export interface ColumnType {
  readonly holdsJson: HoldsJson
  readonly isDecimal: boolean
  readonly format: ColumnFormat
}

const PLAIN: ColumnType = { holdsJson: 'never', isDecimal: false, format: 'plain' }

/** The columns of topics, and `atom` of `json_each`. */
const BUILT_IN: ReadonlyMap<string, ColumnType> = new Map([
  ...COLUMNS.map((name) => [name, PLAIN] as const),
  ...['key', 'value', 'headers'].map((name) => [name, { ...PLAIN, isDecimal: true, format: 'json' }] as const),
  ['atom', { ...PLAIN, isDecimal: true }],
])

export function columnTypeOf(term: Term): ColumnType {
  return { holdsJson: typeOf(term), isDecimal: term.isDecimal === true, format: term.format ?? 'plain' }
}

/** The types of a statement's columns. Columns of the same name count as one, whichever query they belong to. */
export class ColumnTypes {
  /** The types that the previous pass over the statement has found. */
  private previous = BUILT_IN
  private found = new Map(BUILT_IN)

  define(name: string, type: ColumnType): void {
    const before = this.found.get(name) ?? type
    this.found.set(name, {
      holdsJson: commonType([before.holdsJson, type.holdsJson]),
      isDecimal: before.isDecimal || type.isDecimal,
      format: before.format === type.format ? type.format : 'plain',
    })
  }

  get(name: string): ColumnType {
    return this.previous.get(name) ?? PLAIN
  }

  /** The type of a column whose name is unknown, such as one of `*`. */
  get unknown(): ColumnType {
    const hasJson = this.previous.values().some(({ holdsJson }) => holdsJson !== 'never')
    return { holdsJson: hasJson ? 'sometimes' : 'never', isDecimal: true, format: 'plain' }
  }

  /** Ends a pass, and returns whether it has found other types than the previous one. */
  endPass(): boolean {
    const hasChanged = [...this.found].some(([name, type]) => JSON.stringify(type) !== JSON.stringify(this.get(name)))
    this.previous = this.found
    this.found = new Map(BUILT_IN)
    return hasChanged
  }
}
