import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { COLUMNS, createTableSql, type Requests } from './messages.ts'
import { quoteIdentifier } from './rewriting/terms.ts'

/** Inserting several rows per statement halves the load time. */
const ROWS_PER_INSERT = 20

/** The tables that hold the records of topics. */
export class TopicTables {
  readonly topics: string[] = []
  private readonly db: DatabaseSync
  private readonly insertions = new Map<string, StatementSync>()

  constructor(db: DatabaseSync) {
    this.db = db
  }

  create(topic: string): void {
    this.db.exec(createTableSql(quoteIdentifier(topic)))
    this.topics.push(topic)
  }

  clear(topic: string): void {
    this.db.exec(`delete from ${quoteIdentifier(topic)}`)
  }

  insert({ topic, rows, fields }: Requests['insert']['ask']): void {
    const [several, single] = [this.insertion(topic, ROWS_PER_INSERT, fields), this.insertion(topic, 1, fields)]
    this.db.exec('begin')
    const together = rows.length - (rows.length % ROWS_PER_INSERT)
    for (let at = 0; at < together; at += ROWS_PER_INSERT) several.run(...rows.slice(at, at + ROWS_PER_INSERT).flat())
    for (const row of rows.slice(together)) single.run(...row)
    this.db.exec('commit')
  }

  private insertion(topic: string, rows: number, fields: readonly string[] | null): StatementSync {
    const columns = COLUMNS.map((name, at) =>
      name === 'value' && fields !== null ? withOnlyFields(`column${at + 1}`, fields) : `column${at + 1}`,
    )
    const values = Array.from({ length: rows }, () => `(${COLUMNS.map(() => '?').join()})`)
    const sql = `insert into ${quoteIdentifier(topic)} select ${columns.join()} from (values ${values.join()})`
    const statement = this.insertions.get(sql) ?? this.db.prepare(sql)
    this.insertions.set(sql, statement)
    return statement
  }
}

/** Returns SQL that copies these fields of JSON as they are written. Other text stays as it is. */
function withOnlyFields(column: string, fields: readonly string[]): string {
  const members = fields
    .map((name) => JSON.stringify(name).replaceAll("'", "''"))
    .map((name) => `'${name}:' || (${column} -> '$.${name}')`)
  return `iif(json_valid(${column}), '{' || concat_ws(',', ${members.join()}) || '}', ${column})`
}
