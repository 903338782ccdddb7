import { expect, it } from 'vitest'
import type { BinlogEvent, EventData } from '../src/binlog/events.ts'
import { startPosition, toOffset } from '../src/binlog/position.ts'
import { PreparedTransactions } from '../src/binlog/prepared.ts'
import { LogCursor } from '../src/changes/cursor.ts'

const header = { end: 100, size: 10 } as BinlogEvent['header']
const TABLE = { kind: 'table', read: () => ({ database: 'shop', name: 't' }) } as EventData

it('keeps the offset within a record, and delivers each transaction once, however many are prepared', async () => {
  const gtids = Array.from({ length: 300 }, (_, domain) => `${domain}-1000000-1000000000`).join()
  const start = startPosition('binlog.000001', 4, gtids)
  const xids = Array.from({ length: 200 }, (_, at) => `X'${at}'`)
  async function* binlog(): AsyncGenerator<readonly BinlogEvent[]> {
    yield xids.flatMap((prepares): BinlogEvent[] => [
      { header, data: { kind: 'begin', thread: 1 }, prepares },
      { header, data: TABLE },
      { header, data: { kind: 'commit' } },
    ])
    yield xids.map((xid) => ({ header, data: { kind: 'query', sql: `XA COMMIT ${xid}`, thread: 1 } as EventData }))
  }
  const warned: string[] = []
  const prepared = new PreparedTransactions({
    start,
    includes: () => true,
    reread: () => expect.unreachable(),
    onUnknownCommit: () => expect.unreachable(),
    onOverflow: (path) => void warned.push(path.join('.')),
  })
  const batches: (readonly BinlogEvent[])[] = []
  for await (const batch of prepared.defer(binlog())) batches.push(batch)
  const early = batches[0] ?? []
  const cursor = new LogCursor(start, true)
  for (const { data } of early) if (data.kind === 'commit') cursor.commit(100, data.xa)
  expect(JSON.stringify(toOffset(cursor.position, { serverId: 1, seconds: 0 })).length).toBeLessThan(600_000)
  expect(warned).toEqual(early.filter(({ data }) => data === TABLE).map(() => 'shop.t'))
  expect(batches.flat().filter(({ data }) => data === TABLE)).toHaveLength(xids.length)
})
