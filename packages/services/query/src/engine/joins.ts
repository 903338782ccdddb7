import type { DatabaseSync } from 'node:sqlite'
import { COLUMNS, type ShownNames } from './messages.ts'
import { quoteIdentifier, type RewriteResult, rewriteStatement } from './rewriting/statement.ts'
import { joinKeySql } from './rewriting/terms.ts'

/** The columns of one index. */
type Index = readonly string[]

/**
 * Rewrites a statement so that its joins use indexes instead of comparing all pairs of records. Wherever SQLite would
 * build an automatic index on a topic's columns, this indexes their normalized values (`joinKeySql`) instead. A
 * subquery cannot be indexed that way, so a join with a subquery uses SQLite's comparison rules instead of ours.
 */
export function rewriteWithIndexes(
  db: DatabaseSync,
  sql: string,
  topics: readonly string[],
  names?: ShownNames,
): RewriteResult {
  const plain = explainPlan(db, sql)
  const needed = plain.flatMap((step): readonly Index[] => {
    const terms = /AUTOMATIC [A-Z ]*INDEX \((.*)\)/.exec(step)?.[1]?.split(' AND ')
    return terms === undefined ? [] : [terms.map((term) => term.slice(0, -2).toLowerCase())]
  })
  const native = rewriteStatement(sql, new Set(needed.flat()), new Set(), names)
  // Index `key` for correlated subqueries, such as "the last record of this key". SQLite builds no automatic index for
  // them.
  const helpful = plain.some((step) => step.startsWith('CORRELATED')) && !needed.flat().includes('key') ? [['key']] : []
  if (native.inexactJoins.length === 0 && helpful.length === 0) return native
  const possible = [...(native.inexactJoins.length === 0 ? [] : needed), ...helpful].filter((index) =>
    index.every((name) => COLUMNS.some((column) => column === name)),
  )
  for (const index of possible)
    for (const topic of topics) {
      const keys = index.map((name) => joinKeySql({ sql: quoteIdentifier(name) }))
      db.exec(
        `create index if not exists ${quoteIdentifier(indexName(index) + topic)} on ${quoteIdentifier(topic)} (${keys.join()})`,
      )
    }
  const withKeys = (keyed: readonly Index[]): RewriteResult =>
    rewriteStatement(
      sql,
      new Set(needed.filter((index) => !keyed.includes(index)).flat()),
      new Set(keyed.flat()),
      names,
    )
  const steps = [...explainPlan(db, withKeys(possible).sql)]
  const used = possible.filter((index) => {
    const at = steps.findIndex((step) => step.includes(indexName(index)) && step.split('=?').length > index.length)
    return at >= 0 && steps.splice(at, 1).length > 0
  })
  return withKeys(used)
}

function explainPlan(db: DatabaseSync, sql: string): readonly string[] {
  return db
    .prepare(`explain query plan ${sql}`)
    .all()
    .map(({ detail }) => String(detail))
}

/** Returns the prefix of an index's name. The caller appends the topic. */
function indexName(index: Index): string {
  return `keys of ${index.join()} in `
}
