import { expect, it } from 'vitest'
import {
  isPartOfSnapshot,
  parseLsn,
  formatLsn,
  toOffset,
  parsePosition,
  snapshotOffset,
} from '../src/replication/position.ts'

const POSITION = {
  committed: 100,
  transaction: 7,
  change: 90,
  done: 2,
  identity: { systemId: '7721', timeline: 1 },
  timeMicros: 5,
  progress: {},
}

it("an offset stores the position under Debezium's field names", () => {
  expect(toOffset(POSITION)).toMatchObject({ lsn: 90, lsn_proc: 90, lsn_commit: 100, lsn_events_processed: 2, txId: 7 })
  expect(parsePosition(toOffset(POSITION))).toEqual(POSITION)
  const between = { ...POSITION, done: 0, horizon: 6 }
  expect(parsePosition(toOffset(between))).toEqual(between)
  const reading = {
    ...POSITION,
    progress: { incremental_snapshot_collections: '[]', incremental_snapshot_after: '["7"]' },
  }
  expect(parsePosition(toOffset(reading))).toEqual(reading)
  const remembering = { ...POSITION, keys: '{"16384":["id"]}' }
  expect(parsePosition(toOffset(remembering))).toEqual(remembering)
})

it('an offset of Debezium is understood, also without the number of changes', () => {
  const offset = { lsn_proc: 90, lsn_commit: 100, lsn: 90, txId: 7, ts_usec: 5, messageType: 'INSERT' }
  expect(parsePosition(offset)).toEqual({ ...POSITION, done: null, identity: null })
  const afterSnapshot = { lsn: 90, txId: 7, ts_usec: 5, snapshot: 'INITIAL', last_snapshot_record: true }
  expect(parsePosition(afterSnapshot)).toMatchObject({ committed: 0 })
  expect(() => parsePosition({ file: 'binlog.1' })).toThrow('lsn_commit')
})

it('an unfinished snapshot is recognised', () => {
  expect(isPartOfSnapshot(snapshotOffset(POSITION))).toBe(true)
  expect(isPartOfSnapshot({ lsn: 1, snapshot: true })).toBe(true)
  expect(isPartOfSnapshot({ lsn: 1, snapshot: 'INITIAL', last_snapshot_record: true })).toBe(false)
  expect(isPartOfSnapshot(toOffset(POSITION))).toBe(false)
  expect(isPartOfSnapshot({ lsn: 1, snapshot: 'INCREMENTAL' })).toBe(false)
})

it('LSNs are written as PostgreSQL does', () => {
  expect(parseLsn('16/B374D848')).toBe(97_500_059_720)
  expect(formatLsn(parseLsn('16/B374D848'))).toBe('16/B374D848')
  expect(formatLsn(0)).toBe('0/0')
})
