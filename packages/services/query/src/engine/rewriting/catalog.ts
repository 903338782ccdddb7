import type { Findings } from '../messages.ts'
import { type Form, JSON_EACH_COLUMNS, type TableColumn, topicColumns, UNKNOWN_COLUMNS } from './column-types.ts'
import { asJsonElement, asText, firstSpellingSql, quoteIdentifier, type Term } from './terms.ts'

/** What a name or subquery in a `from` clause stands for. A query is identified by its position in the statement. */
export type Table = { readonly topic: string } | { readonly query: number } | 'json_each' | 'unknown'

/** A table in a `from` clause. */
export interface Source {
  /** Where it begins in the statement. */
  readonly position: number
  /** The lowercase name by which columns refer to it. */
  readonly alias: string
  readonly table: Table
  /** The lowercase names of the columns by which `using` or `natural` joins it. */
  readonly merged: readonly string[]
  readonly join: 'left' | 'right' | 'full' | 'inner'
}

/** A column that a query returns only for the rewritten statement: another form of the column at index `at`. */
interface ExtraColumn {
  readonly name: string
  readonly at: number
  readonly form: Form
}

/**
 * The tables and columns of a statement, by position. A name can be used before its definition, as a select list comes
 * before its `from` clause, so the statement is read again until the catalog stays the same.
 */
export class Catalog {
  readonly queries = new Map<number, readonly TableColumn[]>()
  /** The sources of each `select`. */
  readonly sources = new Map<number, readonly Source[]>()
  /** The queries of each `with` clause, by lowercase name. */
  readonly commonTables = new Map<number, Readonly<Record<string, number>>>()
  /** The queries with `union`, `intersect` or `except`, by where they begin, and which of their columns are binary. */
  readonly sets = new Map<number, readonly boolean[]>()
  private readonly topics: readonly string[]
  private readonly hexParts: ReadonlyMap<string, ReadonlySet<string>>
  private checkedTopics: readonly string[] = []
  private usedExtras: ReadonlySet<string> = new Set()
  private state = ''

  constructor(topics: readonly string[], hexParts: Findings['hexParts'] = new Map()) {
    this.hexParts = hexParts
    this.topics = topics
  }

  /** Resolves a lowercase name inside these `with` clauses, of which the innermost comes last. */
  findTable(name: string, withClauses: readonly number[]): Table {
    const tables = withClauses.map((at) => this.commonTables.get(at) ?? {}).findLast((own) => Object.hasOwn(own, name))
    if (tables !== undefined) return { query: tables[name] as number }
    const topic = this.topics.find((candidate) => candidate.toLowerCase() === name)
    return topic === undefined ? 'unknown' : { topic }
  }

  columnsOf(table: Table): readonly TableColumn[] {
    if (typeof table === 'string') return table === 'json_each' ? JSON_EACH_COLUMNS : UNKNOWN_COLUMNS
    if ('query' in table) return this.queries.get(table.query) ?? UNKNOWN_COLUMNS
    const { topic } = table
    return topicColumns((column) => ({
      column,
      topics: [topic],
      isHex: this.hexParts.get(topic)?.has(column) === true,
      isChecked: this.checkedTopics.includes(topic),
    }))
  }

  /** Returns the extra columns of a table that the statement uses. */
  extrasOf(table: Table): readonly ExtraColumn[] {
    return this.columnsOf(table)
      .flatMap(({ forms = [] }, at) => forms.map((form) => ({ name: extraName(table, at, form), at, form })))
      .filter(({ name }) => this.usedExtras.has(name))
  }

  /**
   * Returns the select items of a query's extra columns, given the terms of its other columns. `set` is the position of
   * the `distinct` or set operator that compares the rows, which must not differ in their extra columns alone.
   */
  extraItems(query: number, terms: readonly Term[], set: number | null = null): readonly string[] {
    return this.extrasOf({ query }).map(({ name, at, form }, index) => {
      const term = terms[at] ?? { sql: 'null' }
      const sql = form === 'text' ? `cast(${asText(term)} as text)` : `json_quote(${asJsonElement(term)})`
      return `${set === null ? sql : firstSpellingSql(term, set, terms.length + index, sql)} as ${name}`
    })
  }

  /** Ends a pass that has written `sql`, and returns whether it has changed the catalog. */
  endPass(sql: string, checkedTopics: readonly string[]): boolean {
    const before = this.state
    this.checkedTopics = checkedTopics
    this.usedExtras = new Set(sql.match(/(?<=\.)"(?:text|json) \d+\.\d+"/g))
    const { queries, sources, commonTables, sets, usedExtras } = this
    this.state = JSON.stringify(
      [queries, sources, commonTables, sets, usedExtras, checkedTopics].map((all) => [...all]),
    )
    return this.state !== before
  }
}

/** Returns the quoted name of the column that holds a form of a query's column. */
export function extraName(table: Table, at: number, form: Form): string {
  return quoteIdentifier(`${form} ${queryOf(table)}.${at}`)
}

export function queryOf(table: Table): number | null {
  return typeof table === 'object' && 'query' in table ? table.query : null
}
