import { expect, it } from 'vitest'
import { ByteReader } from '../src/binlog/byte-reader.ts'
import { filterCommitted } from '../src/binlog/committed.ts'
import type { BinlogEvent, EventData } from '../src/binlog/events.ts'

/** Builds MariaDB events. A number becomes a rows event of that many bytes, and a string becomes a statement. */
function log(...all: readonly (number | string)[]): readonly BinlogEvent[] {
  return all.map((item, at) => {
    const header = { timestamp: 5, type: 2, serverId: 1, size: 10, end: 110 + at * 10 }
    return { header, data: typeof item === 'number' ? rows(item) : statement(item) }
  })
}

function rows(bytes: number): EventData {
  const body = new ByteReader(Buffer.alloc(bytes))
  return { kind: 'rows', rows: { table: 1, operation: 'c', before: null, after: null, isPartial: false, body } }
}

function statement(sql: string): EventData {
  if (sql === 'BEGIN' || sql === 'ALONE')
    return { kind: 'gtid', gtid: '0-1-1', committedUs: 0, isStandalone: sql === 'ALONE' }
  return sql === 'COMMIT' ? { kind: 'commit' } : { kind: 'query', thread: 1, database: '', sql }
}

/** Filters the events, and returns the sizes of the surviving rows and the total event count. */
async function remaining(events: readonly BinlogEvent[], maxBytes = 1_000) {
  const found: BinlogEvent[] = []
  const again: number[] = []
  async function* one(from = 0) {
    for (const event of events.slice(from)) yield [event]
  }
  const rereadBinlog = (_: string, position: number) => {
    again.push(position)
    return one(events.findIndex(({ header }) => header.end - header.size === position))
  }
  for await (const some of filterCommitted(one(), { isMariaDb: true, file: 'binlog.1', rereadBinlog, maxBytes }))
    found.push(...some)
  const sizes = found.flatMap(({ data }) => (data.kind === 'rows' ? data.rows.body.remaining : []))
  return { sizes, again, count: found.length }
}

it.each([
  [
    ['BEGIN', 1, 2, 'COMMIT', 'BEGIN', 3, 'ROLLBACK', 'BEGIN', 4, 'COMMIT'],
    [1, 2, 4],
  ],
  [
    ['BEGIN', 1, 'SAVEPOINT `a`', 2, 'ROLLBACK TO `a`', 3, 'ROLLBACK TO `a`', 4, 'COMMIT'],
    [1, 4],
  ],
  [['BEGIN', 'SAVEPOINT `a`', 1, 'SAVEPOINT `b`', 2, 'ROLLBACK TO `b`', 3, 'ROLLBACK TO `a`', 'COMMIT'], []],
  [['BEGIN', 'SAVEPOINT `a`', 1, 'SAVEPOINT `a`', 2, 'ROLLBACK TO `a`', 'COMMIT'], [1]],
  [['BEGIN', 1, 'ROLLBACK TO `unknown`', 'COMMIT'], [1]],
])('removes rolled-back rows: %j', async (events, sizes) => {
  expect(await remaining(log(...events))).toEqual({ sizes, again: [], count: events.length })
  // The result is the same when transactions do not fit in memory.
  expect(await remaining(log(...events), 0)).toMatchObject({ sizes, count: events.length })
})

it('does not hold back events after an unterminated transaction, as a server crash leaves', async () => {
  expect(await remaining(log('BEGIN', 1, 'ALONE', 'CREATE TABLE t (id integer)'))).toMatchObject({ count: 4 })
})

it('scans a large transaction once, then streams it', async () => {
  const events = log('BEGIN', 1, 'COMMIT', 'BEGIN', 600, 'SAVEPOINT `a`', 700, 'ROLLBACK TO `a`', 800, 'COMMIT')
  expect(await remaining(events)).toEqual({ sizes: [1, 600, 800], again: [130], count: 10 })
})

it('does not hold a transaction of very many small statements', async () => {
  const [begin, row, commit] = log('BEGIN', 1, 'COMMIT') as [BinlogEvent, BinlogEvent, BinlogEvent]
  const events = [begin, ...Array.from({ length: 200_000 }, () => row), commit]
  let reads = 0
  async function* all() {
    reads++
    yield events
  }
  let count = 0
  for await (const some of filterCommitted(all(), { isMariaDb: true, file: 'binlog.1', rereadBinlog: all }))
    count += some.length
  expect({ reads, count }).toEqual({ reads: 2, count: events.length })
})
