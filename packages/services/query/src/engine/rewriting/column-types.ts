import { type Column, COLUMNS } from '../messages.ts'
import { type HoldsJson, type Origin, typeOf, typeOfChoice } from './json-operands.ts'
import { formatOfChoice, hasDecimal, isRandom, type Term, type TermFormat } from './terms.ts'

/** What a column passes on from the expression that defines it. */
export interface ColumnType {
  readonly holdsJson: HoldsJson
  readonly isDecimal: boolean
  readonly format: TermFormat
  readonly origin?: Origin | undefined
}

/**
 * The forms of a term that its SQL value does not preserve, such as the text of `true` or `1.50`. A subquery returns
 * each in an extra column, if the statement uses it.
 */
const FORMS = ['text', 'json'] as const
export type Form = (typeof FORMS)[number]

/** A column of a topic, subquery or table function. */
export interface TableColumn {
  /** Null stands for any number of unknown columns. */
  readonly name: string | null
  readonly type: ColumnType
  readonly forms?: readonly Form[]
  /** How the statement refers to the column, if it belongs to a join in parentheses. */
  readonly inner?: ColumnName
}

export interface ColumnName {
  readonly alias: string | null
  readonly name: string | null
  /** Whether `using` has replaced the column, so that only `alias.name` finds it. */
  readonly isMerged?: boolean
}

/** A column of a select list. */
export interface Output {
  readonly name: string | null
  readonly term: Term
}

const PLAIN: ColumnType = { holdsJson: 'never', isDecimal: false, format: 'plain' }
const JSON_TEXT: ColumnType = { ...PLAIN, isDecimal: true, format: 'json' }

export function topicColumns(originOf: (column: Column) => Origin): readonly TableColumn[] {
  return COLUMNS.map((name) => ({
    name,
    type: { ...(/^(?:key|value|headers)$/.test(name) ? JSON_TEXT : PLAIN), origin: originOf(name) },
  }))
}

/** The columns that are assumed for a name whose table is not known. */
export const TOPIC_COLUMNS = topicColumns((column) => ({ column, topics: [], isHex: false, isChecked: false }))

/** Returns the forms of the column `value` of `json_each`, which its column `type` determines. */
export function elementForms(prefix: string): Pick<Term, Form> {
  const [type, value] = [`${prefix}"type"`, `${prefix}"value"`]
  return {
    text: `iif(${type} in ('true', 'false'), ${type}, ${value})`,
    json: `iif(${type} in ('array', 'object'), json(${value}), ${value})`,
  }
}

export const JSON_EACH_COLUMNS: readonly TableColumn[] = [
  { name: 'key', type: PLAIN },
  { name: 'value', type: { ...JSON_TEXT, format: 'mixed' } },
  { name: 'type', type: PLAIN },
  { name: 'atom', type: { ...PLAIN, isDecimal: true } },
  ...['id', 'parent', 'fullkey', 'path'].map((name) => ({ name, type: PLAIN })),
]

export const UNKNOWN_COLUMNS: readonly TableColumn[] = [{ name: null, type: PLAIN }]

export function columnTypeOf(term: Term): ColumnType {
  const { isDecimal = false, format = 'plain', origin } = term
  return { holdsJson: typeOf(term), isDecimal, format, origin }
}

/** Returns the type of a column that has one of these values. */
export function commonColumnType(terms: readonly Term[]): ColumnType {
  const [first, second] = terms
  if (first !== undefined && second === undefined) return columnTypeOf(first)
  const origin = commonOrigin(terms)
  return { holdsJson: typeOfChoice(terms), isDecimal: hasDecimal(terms), format: formatOfChoice(terms), origin }
}

/** Returns the origin of a value that is one of these. */
export function commonOrigin(terms: readonly Term[]): Origin | undefined {
  const origins = terms.flatMap(({ origin }) => origin ?? [])
  const [first] = origins
  return (
    first && {
      column: first.column,
      topics: [...new Set(origins.flatMap(({ column, topics }) => (column === first.column ? topics : [])))],
      isHex: origins.some(({ isHex }) => isHex),
      isChecked: origins.every(({ isChecked }) => isChecked),
    }
  )
}

/** Returns the forms in which one of these terms differs from its SQL value. */
export function formsOf(terms: readonly Term[]): readonly Form[] {
  if (terms.some(isRandom)) return []
  return FORMS.filter((form) =>
    terms.some(
      (term) => term[form] !== undefined || (form === 'json' && (term.isJson === true || term.format === 'mixed')),
    ),
  )
}

/** Returns the columns of a query from the select lists that `union` and similar operators combine. */
export function combineOutputs(lists: readonly (readonly Output[])[]): readonly TableColumn[] {
  const isKnown = lists.every((list) => list.every(({ name }) => name !== null))
  const taken = new Set<string>()
  return (lists[0] ?? []).map(({ name, term }, at) => {
    const terms = isKnown ? lists.flatMap((list) => list[at]?.term ?? []) : [term]
    return {
      name: name && uniqueName(name, taken),
      type: commonColumnType(terms),
      forms: isKnown ? formsOf(terms) : [],
    }
  })
}

/** SQLite appends a number to a repeated name, as in `value:1`. */
function uniqueName(name: string, taken: Set<string>): string {
  let unique = name
  for (let count = 1; taken.has(unique.toLowerCase()); count++) unique = `${name.replace(/:\d*$/, '')}:${count}`
  taken.add(unique.toLowerCase())
  return unique
}
