import { type Data, OPTIONAL_STRING, type Schema } from '@millrace/connect'

/** The columns to include in a record, and the resulting schema. */
interface Columns {
  readonly names: readonly string[]
  /** The position of each named column in a row. */
  readonly indexes: readonly number[]
  readonly schema: Schema
}

/**
 * The maximum number of cached column sets. Each unnamed column needs one, and real files have only one or two such
 * columns.
 */
const MAX_KNOWN = 16

/** Converts the rows of a CSV file to structs of strings. */
export class CsvTable {
  private readonly names: readonly string[]
  /**
   * Caches the column sets that rows use. A column without a header, such as a row index, is included only in rows
   * where it has a value. The cache key is that column's position, or undefined for the set of named columns alone.
   */
  private readonly columns = new Map<number | undefined, Columns>()

  constructor(header: readonly string[]) {
    this.names = columnNames(header.map((name) => name.trim()))
  }

  /**
   * Converts a row to a struct. Returns null for a blank row, which spreadsheets often leave below a table. Throws if
   * the field count does not match the header.
   */
  toData(row: readonly string[], line: number): Data | null {
    const { length } = this.names
    if ((length > 1 || row.length > 1) && row.every(isBlank)) return null
    if (row.length < length || !row.slice(length).every(isBlank))
      throw new Error(
        `line ${line} has ${row.length} field${row.length === 1 ? '' : 's'}, but the header has ${length}${length === 1 ? '. If the first line is a title, remove it' : ''}`,
      )
    const unnamed = this.names.flatMap((name, at) => (name === '' && !isBlank(row[at] as string) ? at : []))
    if (unnamed.length > 1)
      throw new Error(
        `line ${line} has values in columns without a name (${unnamed.map((at) => at + 1).join(', ')}). Remove what is above the header`,
      )
    const { names, indexes, schema } = this.columnsWith(unnamed[0])
    return { schema, value: Object.fromEntries(names.map((name, at) => [name, row[indexes[at] as number]])) }
  }

  private columnsWith(unnamed: number | undefined): Columns {
    const known = this.columns.get(unnamed)
    if (known !== undefined) return known
    const indexes = this.names.flatMap((name, at) => (name !== '' || at === unnamed ? at : []))
    const names = indexes.map((at) => this.names[at] as string)
    const fields = names.map((name) => ({ name, schema: OPTIONAL_STRING }))
    const columns = { names, indexes, schema: Object.freeze({ type: 'struct', fields } as const) }
    if (this.columns.size === MAX_KNOWN) this.columns.clear()
    this.columns.set(unnamed, columns)
    return columns
  }
}

function isBlank(field: string): boolean {
  return field.trim() === ''
}

/** Makes the header names unique, so that no value is lost: a second `name` becomes `name_1`. */
function columnNames(header: readonly string[]): readonly string[] {
  const used = new Set(header)
  const seen = new Set<string>()
  const counts = new Map<string, number>()
  return header.map((name) => {
    let own = name
    let count = counts.get(name) ?? 1
    for (; own !== '' && (seen.has(own) || (own !== name && used.has(own))); count++) own = `${name}_${count}`
    counts.set(name, count)
    seen.add(own)
    return own
  })
}
