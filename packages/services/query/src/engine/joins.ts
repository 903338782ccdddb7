import type { DatabaseSync } from 'node:sqlite'
import { COLUMNS, type ShownNames } from './messages.ts'
import { quoteIdentifier, type RewriteResult, rewriteStatement } from './rewriting/statement.ts'
import { joinKeySql } from './rewriting/terms.ts'

/** The columns of one index. */
type Index = readonly string[]

/**
 * Rewrites a statement whose joins must not compare all pairs of records. Where SQLite would build an index of columns, the topics get one of the keys
 * that equal values share. A subquery can have no such index, so a join that needs one there stays as it is.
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
  // SQLite builds none for a subquery that runs for each record, such as that for the last record of its key.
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

/** The name of a topic follows. */
function indexName(index: Index): string {
  return `keys of ${index.join()} in `
}
