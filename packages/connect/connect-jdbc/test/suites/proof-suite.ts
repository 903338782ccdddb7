import { type RecordToPut, runSink } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest'
import { drawOf } from '../../../connect/test/draw.ts'
import { jdbcSink } from '../../src/index.ts'
import { keyed, sinkWith, type TestDatabase } from './place.ts'

const FIRST_SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

interface ChangeFields {
  readonly id?: number
  readonly n?: number | null
  readonly ms?: number
}

/** The change at the log position `at`, which sets the column `n` of a row, or deletes the row if `n` is null. */
function change(table: string, at: number, { id = at, n = at, ms = at }: ChangeFields = {}): RecordToPut {
  const source = { table, ts_ms: ms, txId: at, lsn: 10 * at + 1, sequence: `["${10 * at}","${10 * at + 1}"]` }
  const row = n === null ? { op: 'd', after: null } : { op: 'c', after: { id, code: id, n } }
  return keyed(table, id, { schema: null, value: { ...row, before: null, source } })
}

export function inserts(table: string, length: number): readonly RecordToPut[] {
  return Array.from({ length }, (_, at) => change(table, at))
}

export function inLog(records: readonly RecordToPut[], first = 0): readonly RecordToPut[] {
  return records.map((record, at) => ({ ...record, offset: first + at, timestamp: 1_000 }))
}

export function proofSql(table: string): string {
  return `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, code INTEGER UNIQUE, n INTEGER)`
}

/** Removes the records before `end` whose key occurs again before `end`. */
function compacted(log: readonly RecordToPut[], end: number): readonly RecordToPut[] {
  const last = new Map(log.slice(0, end).map((record) => [JSON.stringify(record.key?.value), record]))
  return log.filter((record, at) => at >= end || last.get(JSON.stringify(record.key?.value)) === record)
}

/** Replaces the text of a table's checkpoint. */
export async function editCheckpoint(
  database: TestDatabase,
  table: string,
  edit: (text: string) => string,
): Promise<void> {
  const where = `WHERE topic = '${table}' AND topic_partition = 0`
  const [row] = await database.query(`SELECT applied FROM millrace_sink_progress ${where}`)
  await database.query(`UPDATE millrace_sink_progress SET applied = '${edit(row?.['applied'] ?? '')}' ${where}`)
}

/** Leaves a table's progress as version 0.2 writes it: without pages, epochs, and the times of digests. */
export async function downgradeProgress(database: TestDatabase, table: string): Promise<void> {
  await database.query(`DELETE FROM millrace_sink_progress WHERE topic = '${table}' AND topic_partition < 0`)
  await editCheckpoint(database, table, (text) => text.replaceAll(/,"(pages|epochEnd)":\d+|(?<=\w):\w{3}/g, ''))
}

/** Tests that the sink skips a record only if it can prove that the record is a duplicate. */
export function describeProofs(open: () => Promise<TestDatabase>, seeds: number): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })

  /** Stores records with a new task that commits no offset, and returns the number of duplicates. */
  const store = async (records: readonly RecordToPut[], settings = {}, sink = jdbcSink): Promise<number> => {
    const common = { 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'delete.enabled': 'true' }
    await using run = await runSink(sink, { 'connection.url': database.url, ...common, ...settings })
    await run.put(records)
    expect(run.rejected).toEqual([])
    return run.reports.gauges.get('duplicate_records') ?? 0
  }
  const rowsOf = async (table: string): Promise<Map<number, number>> =>
    new Map((await database.query(`SELECT id, n FROM ${table}`)).map(({ id, n }) => [Number(id), Number(n)]))

  describe('the proof of a duplicate', () => {
    const all = Array.from({ length: seeds * inject('depth') }, (_, at) => FIRST_SEED + at)
    it.each(all)('holds when compaction overtakes a sink whose source repeats changes (seed %i)', async (seed) => {
      const [draw, table, rows] = [drawOf(seed), `compacted_${seed}`, new Map<number, number>()]
      await database.query(proofSql(table))
      const changes = Array.from({ length: 700 }, (_, at) => {
        const id = draw(1, 400)
        if (draw(1, 3) === 1 && rows.delete(id)) return [change(table, at, { id, n: null }), keyed(table, id)]
        rows.set(id, at)
        return [change(table, at, { id })]
      })
      const original = changes.slice(0, draw(500, 700)).flat()
      const log = inLog([...original, ...changes.slice(draw(0, 200)).flat()])
      const read = [0, draw(0, original.length), original.length][seed % 3] as number
      await store(log.slice(0, read), { 'batch.size': String(draw(50, 700)) })
      const rest = compacted(log, original.length + draw(0, 300)).filter(({ offset = 0 }) => offset >= read)
      await store(rest, { 'batch.size': String(draw(50, 700)) })
      expect(await rowsOf(table)).toEqual(rows)
    })

    it.each(['insert', 'upsert'])('is missing if only the second copy is left, in the mode %s', async (mode) => {
      const table = `second_copy_${mode}`
      await database.query(proofSql(table))
      await store(inLog([...inserts(table, 300), ...inserts(table, 300)]).slice(10), { 'insert.mode': mode })
      expect((await rowsOf(table)).size).toBe(300)
    })

    it('ends at the first change that a rewound source had left out', async () => {
      await database.query(proofSql('rewound'))
      await store(inLog(inserts('rewound', 2_000).toSpliced(1_200, 1)))
      expect(await store(inLog(inserts('rewound', 2_000), 1_999))).toBe(1_200)
      expect((await rowsOf('rewound')).size).toBe(2_000)
    })

    it('is missing for a restored source that reuses a position and a key at an earlier time', async () => {
      await database.query(proofSql('clock_back'))
      await store(inLog([...inserts('clock_back', 9), change('clock_back', 5, { n: -1, ms: 1 })]))
      expect((await rowsOf('clock_back')).get(5)).toBe(-1)
    })

    it('needs the leader epoch of the record that was stored at the offset', async () => {
      await database.query(proofSql('elected'))
      const records = inserts('elected', 5).map((record, at) => ({ ...record, leaderEpoch: at < 3 ? 4 : 5 }))
      await store(inLog(records.slice(0, 3)))
      expect(await store(inLog(records.toSpliced(1, 2)))).toBe(1)
      expect(await store(inLog(records.toSpliced(1, 2)))).toBe(3)
      expect((await rowsOf('elected')).size).toBe(5)
    })

    it('does not survive an offset reset before the first commit', async () => {
      await database.query(proofSql('early_reset'))
      const duplicates: number[] = []
      for (const lastReset of [undefined, 'first', 'first', 'second'])
        duplicates.push(await store(inLog(inserts('early_reset', 3)), {}, sinkWith({ lastReset })))
      expect(duplicates).toEqual([0, 0, 3, 0])
    })

    /** Stores three parts of 300 records, as if 500 pages lay between them. The last overwrites the first's page. */
    const outgrowHistory = async (table: string, records: readonly RecordToPut[]): Promise<void> => {
      await database.query(proofSql(table))
      for (const part of [0, 1, 2]) {
        if (part > 0)
          await editCheckpoint(database, table, (text) => text.replace(/"pages":\d+/, `"pages":${500 * part}`))
        await store(inLog(records).slice(300 * part, 300 * (part + 1)))
      }
    }

    it('cannot exist beyond the history, where a replay is skipped only on request', async () => {
      const records = inserts('expired', 901)
      await outgrowHistory('expired', records)
      await expect(store(inLog(records, 900))).rejects.toThrow('Cannot tell')
      expect(await store(inLog(records, 900), { 'old.changes': 'skip' })).toBe(899)
      expect((await rowsOf('expired')).size).toBe(901)
    })

    it.each(['fail', 'skip'])('is missing for a late change within a full history (old.changes=%s)', async (old) => {
      const table = `full_history_${old}`
      const records = inserts(table, 901)
      await outgrowHistory(table, records.toSpliced(500, 1))
      expect(await store(inLog(records.slice(400), 900), { 'old.changes': old })).toBe(100)
      expect((await rowsOf(table)).size).toBe(901)
    })

    it('needs a progress table', async () => {
      await database.query(proofSql('untracked'))
      const settings = { 'progress.table': 'nowhere.progress' }
      await expect(store(inserts('untracked', 1), settings)).rejects.toThrow('nowhere')
    })

    it('includes what version 0.2 has stored', async () => {
      await database.query(proofSql('upgraded'))
      const records = inserts('upgraded', 800)
      await store(inLog(records.slice(0, 400)))
      await downgradeProgress(database, 'upgraded')
      expect(await store(inLog(records, 400), { 'insert.mode': 'insert' })).toBe(400)
      expect(await store(inLog(records.slice(0, -1), 1_200))).toBe(799)
    })
  })
}
