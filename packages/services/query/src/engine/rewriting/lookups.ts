// SQLite cannot use an index for our comparison functions. So the equality of a join gets a second condition in front
// of it: both sides must have the same join key (`joinKeySql`), which SQLite compares itself and can look up.
// - A topic gets an index on the key's expression.
// - A subquery can have no index. It gets the key as an extra column, on which SQLite builds an automatic index.
import type { Equality, Names, Scope, Source } from './scope.ts'
import { isRandom, joinKeySql, quoteIdentifier, type Term } from './terms.ts'

/** A side of an equality that uses only one source, whose rows can thus be looked up by the other side. */
export interface Lookup {
  /** A unique name, which is also that of the key's column in a subquery. */
  readonly name: string
  readonly scope: Scope
  readonly source: Source
  /** The topic, or null if the source is a subquery or a common table expression. */
  readonly topic: string | null
  readonly columns: readonly string[] | null
  readonly keySql: string
  /** The same for all lookups that join this source to the same other sources, and so can share an index. */
  readonly join: string
}

export function findLookups(scope: Scope, names: Names): readonly Lookup[] {
  return scope.equalities.flatMap((equality) =>
    equality.sides.flatMap(({ term }, side): Lookup | [] => {
      const sources = equality.sides.map(({ references }) => new Set(references.map((to) => names.sourceOf(to, scope))))
      const [[source = null, ...more] = [], others = []] = [sources[side], sources[1 - side]].map((set) => [
        ...(set ?? []),
      ])
      if (source === null || more.length > 0 || others.length === 0 || others.includes(source)) return []
      if (isRandom(term) || /\(\s*(?:select|with)\b/i.test(term.sql)) return []
      const lookup = {
        name: lookupName(equality.position, side),
        scope,
        source,
        topic: names.topicOf(source),
        columns: names.columnsOf(source),
        keySql: joinKeySql(term),
        join: [source, ...others].map((joined) => joined?.position).join(),
      }
      return lookup.topic !== null || canAddColumn(lookup, equality, term) ? lookup : []
    }),
  )
}

/** Whether a subquery can get a key column without changing the result. */
function canAddColumn({ scope, source, columns }: Lookup, { joined }: Equality, term: Term): boolean {
  // In the rows that an outer join adds, the key column is null, but an expression such as `coalesce(b.n, 0)` is not.
  const keepsNull = !scope.hasOuterJoin || joined === source || term.column !== undefined
  const hasStar = scope.outputs.some(
    (output) => typeof output !== 'string' && (output.star ?? source.alias) === source.alias,
  )
  const canExpand = columns !== null && !scope.hasMergedColumns && scope.sources.every(({ alias }) => alias !== null)
  return source.table !== null && keepsNull && (!hasStar || canExpand)
}

function lookupName(position: number, side: number): string {
  return `key ${position}.${side}`
}

/** Writes the SQL of the lookups that a statement is to use. They come from an earlier pass over the same statement. */
export class LookupWriter {
  private readonly lookups: readonly Lookup[]

  constructor(lookups: readonly Lookup[]) {
    this.lookups = lookups
  }

  /** Returns the join keys of both sides of an equality, or null if neither side is looked up. */
  keys(position: number, sides: readonly Term[]): readonly string[] | null {
    const found = sides.map((_, side) => this.lookups.find(({ name }) => name === lookupName(position, side)))
    if (found.every((lookup) => lookup === undefined)) return null
    return sides.map((term, side) => {
      const lookup = found[side]
      return lookup?.topic === null ? `${aliasSql(lookup.source)}.${quoteIdentifier(lookup.name)}` : joinKeySql(term)
    })
  }

  /** Returns a source's SQL without its alias, and with its key columns if it has any. */
  source(source: Source, sql: string): string {
    const keys = this.keyColumns(source).map(({ keySql, name }) => `${keySql} as ${quoteIdentifier(name)}`)
    if (keys.length === 0) return sql
    // Without `materialized`, SQLite would replace the columns with their expressions again.
    return `(with "with keys" as materialized (select *, ${keys.join()} from ${sql} as ${aliasSql(source)}) select * from "with keys")`
  }

  /** Returns the columns of `*` or `alias.*` without the key columns, or null if it covers none of them. */
  star({ position }: Scope, alias: string | null): string | null {
    const sources = this.lookups.find(({ scope }) => scope.position === position)?.scope.sources ?? []
    const covered = sources.filter((source) => alias === null || source.alias === alias)
    if (covered.every((source) => this.keyColumns(source).length === 0)) return null
    const expand = (source: Source): readonly string[] =>
      this.keyColumns(source)[0]
        ?.columns?.map(quoteIdentifier)
        .map((name) => `${name} as ${name}`) ?? ['*']
    return covered.flatMap((source) => expand(source).map((column) => `${aliasSql(source)}.${column}`)).join(', ')
  }

  private keyColumns({ position }: Source): readonly Lookup[] {
    return this.lookups.filter(({ source, topic }) => topic === null && source.position === position)
  }
}

function aliasSql({ alias }: Source): string {
  return quoteIdentifier(alias ?? '')
}
