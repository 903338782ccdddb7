// SQLite cannot use an index for our comparison functions. So the equality of a join gets a second condition in front
// of it: both sides must have the same join key (`joinKeySql`), which SQLite compares itself and can look up in an
// index on the key's expression. A subquery can have no index, so its rows are stored in a table first.
import { queryOf } from './catalog.ts'
import type { Scope } from './scope.ts'
import { isRandom, joinKeySql } from './terms.ts'

/** A side of an equality that uses only one source, whose rows can thus be looked up by the other side. */
export interface Lookup {
  /** The positions of the equality and the source. */
  readonly equality: number
  readonly source: number
  /** The topic, or the table that is to hold the rows of the subquery. */
  readonly table: string
  readonly isSubquery: boolean
  readonly keySql: string
  /** The same for all lookups that join this source to the same other sources, and so can share an index. */
  readonly join: string
}

export function findLookups({ equalities, sources }: Scope): readonly Lookup[] {
  return equalities.flatMap(({ position: equality, sides }) =>
    sides.flatMap(({ term, references }, side): Lookup | [] => {
      const others = new Set(sides[1 - side]?.references)
      const { position: source, table } = sources.find(({ position }) => position === references[0]) ?? {}
      if (source === undefined || typeof table !== 'object' || new Set(references).size > 1) return []
      if (others.size === 0 || others.has(source) || isRandom(term) || /\(\s*(?:select|with)\b/i.test(term.sql))
        return []
      return {
        equality,
        source,
        table: 'topic' in table ? table.topic : `query ${table.query}`,
        isSubquery: queryOf(table) !== null,
        keySql: joinKeySql(term),
        join: [source, ...others].join(),
      }
    }),
  )
}
