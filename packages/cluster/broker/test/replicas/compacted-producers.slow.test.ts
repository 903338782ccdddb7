import { encodeMarker, setBaseOffset } from '@millrace/records'
import type { LogConfig, PartitionLog } from '@millrace/storage'
import { describe, expect, it } from 'vitest'
import {
  COMPACTED,
  compact,
  keyedBatch,
  commitAndCheckpoint,
  UNLIMITED,
} from '../../../storage/test/compaction/compaction-fixture.ts'
import { createLog, type Opened, openDirectory } from '../../../storage/test/log-fixture.ts'
import { SimWorld } from '../../../storage/test/sim-world.ts'
import { ReplicaProducers } from '../../src/replicas/replica-producers.ts'

const HOUR_MS = 3_600_000
const OPTIONS = { tailCacheBytes: 0, observe: () => new ReplicaProducers() }
/** Rolls a segment every hour, so that each record from `Writer` has its own segment. */
const HOURLY: LogConfig = { ...COMPACTED, segmentMs: HOUR_MS }

/** Writes records as producer 7, one hour apart. */
class Writer {
  private readonly of: Opened & { log: PartitionLog }
  private hour = 0
  private sequence = 0

  constructor(of: Opened & { log: PartitionLog }) {
    this.of = of
  }

  write(key: string, value: string, how: 'plain' | 'idempotent' | 'transactional' = 'plain'): void {
    const { log, world } = this.of
    const producer = { id: 7, epoch: 0, sequence: how === 'plain' ? -1 : this.sequence++ }
    const own = how === 'plain' ? {} : { producer, transactional: how === 'transactional' }
    const records = [{ key, value, timestamp: this.nextMs() }]
    log.append([keyedBatch({ at: log.endOffset, records, ...own })], world.clock.wallMs())
  }

  end(type: 'commit' | 'abort'): void {
    const { log } = this.of
    const producer = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 0 }
    const marker = { type, offset: log.endOffset, leaderEpoch: 0, timestamp: this.nextMs(), ...producer }
    log.append([encodeMarker(marker)], 0)
  }

  private nextMs(): number {
    return this.of.world.clock.wallMs() + this.hour++ * (HOUR_MS + 1)
  }
}

function setup(config: LogConfig): Opened & { log: PartitionLog; writer: Writer } {
  const opened = openDirectory(new SimWorld(1), OPTIONS)
  const of = { ...opened, ...createLog(opened, config) }
  return { ...of, writer: new Writer(of) }
}

/**
 * Restarts and rebuilds the producer state from the log alone. Producer snapshots are only a cache, which a power
 * failure can lose.
 */
function readAgain({ world }: Opened): ReplicaProducers {
  world.kill()
  for (const path of world.disk.paths()) if (/snapshot$|settled-logs$/.test(path)) world.disk.drop(path)
  const { found } = openDirectory(new SimWorld(2, world.disk), OPTIONS)
  return found.logs[0]!.observer as ReplicaProducers
}

describe('after a compaction, a start from the log alone', () => {
  it('knows which transactions were committed, also when old records were deleted meanwhile', () => {
    const of = setup({ ...HOURLY, cleanupPolicy: ['compact', 'delete'], retentionMs: -1 })
    const { writer, log, world, directory } = of
    writer.write('old', 'x'.repeat(1000))
    writer.write('user', 'committed', 'transactional')
    writer.write('other', 'x'.repeat(1500))
    writer.end('commit')
    writer.write('user2', 'aborted', 'transactional')
    writer.end('abort')
    writer.write('last', 'v')
    commitAndCheckpoint(of, log)
    directory.compact({ ...UNLIMITED, bytesPerSecond: 500 })
    world.run(3_000_000)
    log.advanceLogStart(1)
    world.run(60_000_000)
    expect(log.inspection.cleanedEnd).toBe(6)
    expect(readAgain(of).isAborted(7, 1)).toBe(false)
  })

  it('remembers a producer whose records were all replaced for as long as a producer that still has records', () => {
    const of = setup(HOURLY)
    of.writer.write('user', 'v', 'idempotent')
    for (let i = 0; i < 3; i++) of.writer.write('user', 'w')
    commitAndCheckpoint(of, of.log)
    compact(of)
    const wroteMs = 1_700_000_000_000
    const producers = readAgain(of)
    expect(producers.expire(wroteMs + HOUR_MS - 1000, HOUR_MS)).toBe(0)
    expect(producers.lastBatchOf(7)).toBe(0)
    expect(producers.expire(wroteMs + HOUR_MS + 1000, HOUR_MS)).toBe(1)
  })
})

it('a compaction stops at a transaction whose marker can still be truncated', () => {
  const { writer, log } = setup(HOURLY)
  writer.write('user', 'v')
  writer.write('user', 'w', 'transactional')
  writer.end('commit')
  const producers = log.observer as ReplicaProducers
  expect([producers.firstUndecidedOffset(2), producers.firstOpenOffset]).toEqual([1, Infinity])
  log.truncate(2)
  expect(producers.firstUndecidedOffset(2)).toBe(1)
  writer.end('abort')
  expect([producers.firstUndecidedOffset(2), producers.firstUndecidedOffset(3)]).toEqual([1, Infinity])
})

it('any number of transactions can end above the high watermark', () => {
  const producers = new ReplicaProducers()
  const producer = { id: 7, epoch: 0, sequence: 0 }
  const records = [{ key: 'user', value: 'v', timestamp: 1 }]
  const batch = keyedBatch({ at: 0, records, producer, transactional: true })
  const epochs = { producerEpoch: 0, coordinatorEpoch: 0, leaderEpoch: 0 }
  const marker = encodeMarker({ type: 'commit', offset: 0, timestamp: 1, producerId: 7, ...epochs })
  for (let offset = 0; offset < 400_000; offset += 2) {
    setBaseOffset(batch, 0, offset)
    producers.appended(batch, 0)
    setBaseOffset(marker, 0, offset + 1)
    producers.appended(marker, 0)
  }
  expect(producers.firstUndecidedOffset(101)).toBe(100)
})
