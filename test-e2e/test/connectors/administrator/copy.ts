// The copy that the JDBC sink makes of the topics. It is in SQLite, which outlasts a failover of the source.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { changeOf } from '../../../../packages/connect/cdc/test/records.ts'
import { jdbcSink } from '../../../../packages/connect/connect-jdbc/src/index.ts'
import { runSink, type SourceRecord, STRING } from '../../../../packages/connect/connect/src/index.ts'
import type { Row } from './dialect.ts'

/** The settings of the guide. */
const SETTINGS = { 'table.name.format': '${source.table}', 'auto.create': 'true', 'auto.evolve': 'true' }
/** A worker adds this header to each record. */
const WRITER = { key: '__connect.writer', schema: STRING, value: 'connect/source' }

const keyOf = (record: SourceRecord | undefined): string => Object.keys(record?.key?.value ?? {}).join()

export class Copy implements Disposable {
  private readonly directory = mkdtempDisposableSync(join(tmpdir(), 'millrace-copy-'))
  private readonly file = join(this.directory.path, 'copy.db')
  private readonly database = new DatabaseSync(this.file, { timeout: 10_000 })
  private readonly onStop: (cause: string) => void
  /** How many records of each table the sink has stored. */
  private readonly stored = new Map<string, number>()

  constructor(onStop: (cause: string) => void) {
    this.onStop = onStop
  }

  /** Lets the sink catch up with a table's records, and returns its rows by ID. Throws if it stops unexpectedly. */
  async rowsAfter(name: string, records: readonly SourceRecord[]): Promise<ReadonlyMap<number, Row>> {
    const all = [...records]
    await this.put(all.slice(this.stored.get(name) ?? 0)).catch((error: unknown) => this.rekey(name, all, error))
    this.stored.set(name, all.length)
    const exists = this.database.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?').get(name) !== undefined
    const rows = exists ? this.database.prepare(`SELECT * FROM "${name}"`).all() : []
    const byId = new Map(rows.map((row) => [Number(row['id']), row]))
    if (byId.size < rows.length) throw new Error('it has two rows with one ID')
    return byId
  }

  clear(): void {
    for (const name of [...this.stored.keys(), 'millrace_sink_progress']) this.drop(name)
    this.stored.clear()
  }

  [Symbol.dispose](): void {
    this.database.close()
    this.directory.remove()
  }

  /** Does what the manual asks for when the source table has another key: the copy is made again, with that key. */
  private async rekey(name: string, records: readonly SourceRecord[], error: unknown): Promise<void> {
    const writes = records.filter((record) => /^[cur]$/.test(changeOf(record)[0]))
    if (new Set(writes.map(keyOf)).size === 1) throw error
    this.onStop('the sink, because the key of a source table has changed')
    this.drop(name)
    const outdated = new Set(writes.filter((record) => keyOf(record) !== keyOf(writes.at(-1))))
    await this.put(records.filter((record) => !outdated.has(record)))
  }

  private async put(records: readonly SourceRecord[]): Promise<void> {
    if (records.length === 0) return
    await using sink = await runSink(jdbcSink, { 'connection.url': `jdbc:sqlite:${this.file}`, ...SETTINGS })
    await sink.put(records.map((record) => ({ ...record, headers: [...(record.headers ?? []), WRITER] })))
    for (const { error } of sink.rejected) throw error
  }

  private drop(name: string): void {
    this.database.exec(`DROP TABLE IF EXISTS "${name}"`)
  }
}
