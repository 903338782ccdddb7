import { describe, expect, it } from 'vitest'
import {
  type BinlogPosition,
  isReached,
  isWithinSnapshot,
  toOffset,
  parsePosition,
  startPosition,
} from '../src/binlog/position.ts'
import { LogCursor } from '../src/changes/cursor.ts'

const A = '3e11fa47-71ca-11e1-9e33-c80aa9429562'
const B = '944e6792-fddc-11f1-911f-02fc00000001'

/**
 * Feeds a MySQL transaction to the cursor: GTID, `BEGIN`, several pairs of table map and rows, and the commit. Returns
 * the rows that are not skipped, as EVENT:ROW.
 */
function transaction(
  cursor: LogCursor,
  gtid: string | null,
  { events = 3, rows = 2, end = 900 } = {},
): readonly string[] {
  const read: string[] = []
  cursor.setGtid(gtid)
  cursor.begin()
  for (let event = 0; event < events; event++) {
    cursor.next()
    for (let row = 0; row < rows; row++)
      if (row >= cursor.skippedRows) {
        read.push(`${event}:${row}`)
        cursor.markDelivered(row + 1)
      }
    cursor.next()
  }
  cursor.commit(end)
  return read
}

const START = startPosition('binlog.000001', 100, `${A}:1-5`)

/** Returns the position after the first `rows` rows of a transaction. */
function within(rows: number): BinlogPosition {
  const cursor = new LogCursor(START, false)
  cursor.setGtid(`${A}:6`)
  cursor.begin()
  for (let row = 0; row < rows; row++) {
    if (row % 2 === 0) cursor.next()
    cursor.markDelivered((row % 2) + 1)
    if (row % 2 === 1) cursor.next()
  }
  return cursor.position
}

describe('after a restart', () => {
  it.each([1, 2, 3, 5])('resumes within a transaction after %i rows', (rows) => {
    const all = ['0:0', '0:1', '1:0', '1:1', '2:0', '2:1']
    expect(transaction(new LogCursor(within(rows), false), `${A}:6`)).toEqual(all.slice(rows))
  })

  it('skips rows of the transaction that was delivered in part, not of another one that comes first', () => {
    const cursor = new LogCursor(within(3), false)
    expect(transaction(cursor, `${B}:1`)).toHaveLength(6)
    expect(transaction(cursor, `${A}:6`)).toHaveLength(3)
    expect(transaction(cursor, `${A}:7`)).toHaveLength(6)
  })

  it('applies a Debezium offset without a GTID to the first transaction', () => {
    const { gtid: _, ...offset } = toOffset(within(3), { serverId: 1, seconds: 5 })
    const cursor = new LogCursor(parsePosition(offset), false)
    expect(transaction(cursor, `${A}:6`)).toHaveLength(3)
    expect(transaction(cursor, `${A}:7`)).toHaveLength(6)
  })

  it("applies Debezium's event count to a standalone statement, not to the next transaction", () => {
    const cursor = new LogCursor({ ...startPosition('binlog.000001', 100, '0-1-5'), event: 7 }, true)
    cursor.setGtid('0-1-6')
    cursor.commit(400)
    expect(transaction(cursor, '0-1-7')).toHaveLength(6)
  })

  it('resumes by the number of rows where another server has logged other events', () => {
    const all = ['0:0', '0:1', '1:0', '1:1', '2:0', '2:1']
    const start = { ...startPosition('binlog.000001', 100, `${A}:1-5`), gtid: `${A}:6`, event: 9, row: 1 }
    const rest = (position: BinlogPosition): readonly string[] => {
      const cursor = new LogCursor(parsePosition(toOffset(position, { serverId: 1, seconds: 5 })), false)
      cursor.rotate('other.000007', 4)
      cursor.setGtid(`${A}:6`)
      cursor.begin(200)
      const read: string[] = []
      for (let event = 0; event < 3; event++) {
        for (let row = 0; row < 2; row++)
          if (row >= cursor.skippedRows) {
            read.push(`${event}:${row}`)
            cursor.markDelivered(row + 1)
          }
        cursor.next(2)
      }
      expect(cursor.position).toMatchObject({ file: 'other.000007', rows: 6 })
      return read
    }
    expect(rest({ ...start, rows: 3 })).toEqual(all.slice(3))
    // Older offsets have no row count, so all rows are replayed.
    expect(rest(start)).toEqual(all)
  })

  it('skips nothing after a statement that changes tables', () => {
    const before = new LogCursor(START, false)
    before.setGtid(`${A}:6`)
    before.commit(400)
    expect(transaction(new LogCursor(before.position, false), `${A}:7`)).toHaveLength(6)
  })
})

it('tracks GTIDs only if the start position has a GTID set', () => {
  const cursor = new LogCursor(startPosition('binlog.000001', 100, null), false)
  transaction(cursor, `${A}:6`)
  expect(cursor.position).toMatchObject({ pos: 900, gtids: null })
  const counting = new LogCursor(START, false)
  transaction(counting, `${A}:6`)
  expect(counting.position).toMatchObject({ pos: 900, gtids: `${A}:1-6`, event: 0, row: 0 })
})

it('advances over files and events outside transactions, but stays at the start of an open transaction', () => {
  const cursor = new LogCursor(START, false)
  cursor.rotate('binlog.000002', 4)
  cursor.advance(157)
  expect(cursor.position).toMatchObject({ file: 'binlog.000002', pos: 157 })
  cursor.setGtid(`${A}:6`)
  cursor.advance(230)
  cursor.begin()
  cursor.advance(300)
  expect(cursor.position.pos).toBe(157)
})

it('compares positions by GTID if possible, and otherwise by file and position', () => {
  const at = (file: string, pos: number, gtids: string | null) => ({ file, pos, gtids })
  expect(isReached(at('binlog.000009', 500, null), at('binlog.000010', 4, null))).toBe(true)
  expect(isReached(at('binlog.000010', 5, null), at('binlog.000010', 4, null))).toBe(false)
  expect(isReached(at('other.000099', 5, `${A}:1-3`), at('binlog.000001', 4, `${A}:1-4`))).toBe(true)
  expect(isReached(at('binlog.000001', 5, '0-1-7'), at('binlog.000002', 4, '0-2-6'))).toBe(false)
})

it('understands the offsets of snapshots', () => {
  expect(isWithinSnapshot({ file: 'a', pos: 4, snapshot: 'INITIAL' })).toBe(true)
  expect(isWithinSnapshot({ file: 'a', pos: 4, snapshot: true })).toBe(true)
  expect(isWithinSnapshot({ file: 'a', pos: 4, snapshot: 'INITIAL', snapshot_completed: true })).toBe(false)
  expect(isWithinSnapshot({ file: 'a', pos: 4 })).toBe(false)
})

it('refuses offsets without a position', () => {
  expect(() => parsePosition({ pos: 4 })).toThrow(/no file/)
  expect(() => parsePosition({ file: 'binlog.000001', pos: 'x' })).toThrow(/no valid pos/)
  expect(() => parsePosition({ file: 'binlog.000001', gtids: "0-1-2'" })).toThrow(/not a valid GTID/)
})
