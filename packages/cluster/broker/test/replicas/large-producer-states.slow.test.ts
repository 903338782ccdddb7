import { overrideLimits } from '@millrace/base'
import { encodeBatch, encodeMarker } from '@millrace/records'
import { DEFAULT_LOG_CONFIG, type LogConfig, type PartitionLog } from '@millrace/storage'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { createLog, type Opened, openDirectory } from '../../../storage/test/log-fixture.ts'
import { SimWorld } from '../../../storage/test/sim-world.ts'
import { logProducers, ReplicaProducers } from '../../src/replicas/replica-producers.ts'

const OPTIONS = { observe: () => new ReplicaProducers() }
const INTERVAL_BYTES = 16 * 1024
const SEGMENT = '/data/topic-0/00000000000000000000.log'

type Node = Opened & { readonly log: PartitionLog }

beforeEach(() => {
  const limits = overrideLimits({
    producerSnapshotIntervalBytes: INTERVAL_BYTES,
    wholeProducerStateBytes: 1024,
    producerIncrements: 8,
    producerStepEntries: 64,
    producerSnapshotWriteBytes: 4096,
    indexSpillEntries: 1024,
    unindexedBytes: 4096,
    headerChunkBytes: 4096,
  })
  return () => limits[Symbol.dispose]()
})
afterEach(() => vi.restoreAllMocks())

function start(config: Partial<LogConfig> = {}): Node {
  const opened = openDirectory(new SimWorld(1), OPTIONS)
  return { ...opened, log: createLog(opened, { ...DEFAULT_LOG_CONFIG, ...config }).log }
}

/**
 * Aborts one transaction for each of `count` producers, with pauses and checkpoints in between. The last marker stays
 * uncommitted.
 */
function abort({ world, directory, log }: Node, count: number, idOf = (offset: number): number => offset): void {
  for (let at = 1; at <= count; at++) {
    const { endOffset: offset } = log
    const timestamp = 1_700_000_000_000 + offset
    const producer = { leaderEpoch: 0, producerId: idOf(offset), producerEpoch: 0 }
    const records = [{ timestamp, key: null, value: new Uint8Array(300) }]
    const batch = encodeBatch(records, { ...producer, baseOffset: offset, baseSequence: 0, transactional: true })
    const marker = encodeMarker({ ...producer, type: 'abort', offset: offset + 1, coordinatorEpoch: 0, timestamp })
    log.append([batch, marker], timestamp)
    log.checkpointHighWatermark(offset + 1)
    if (at % 50 > 0) continue
    world.run(200_000)
    world.awaitCall<void>((done) => directory.checkpoint(done))
  }
}

function stop({ world, directory }: Node, how: 'stopped' | 'killed'): void {
  world.run(30_000_000)
  if (how === 'stopped') world.awaitCall<void>((done) => directory.close(done))
  else world.kill()
}

function restart({ world }: Node): PartitionLog {
  return openDirectory(new SimWorld(2, world.disk), OPTIONS).found.logs[0] as PartitionLog
}

function stateOf(log: PartitionLog): string {
  const producers = logProducers(log)
  const all = [...producers.all()].sort((a, b) => a.producerId - b.producerId)
  return JSON.stringify([all, producers.abortedWithin(0, Infinity)])
}

function snapshotsOf({ world }: Node): string[] {
  return world.disk.paths().filter((path) => /\.snapshot(\.new)?$/.test(path))
}

/** Counts the bytes read from each file. The returned function gives the total for paths that contain `part`. */
function watchReads({ world }: Node, method: 'read' | 'readBlocking'): (part: string) => number {
  const file = world.disk.openBlocking(SEGMENT, 'read')
  const { mock } = vi.spyOn(Object.getPrototypeOf(file) as typeof file, method)
  const pathOf = (at: number): string => (mock.contexts[at] as typeof file).path
  return (part) => mock.calls.reduce((sum, [, into], at) => sum + (pathOf(at).includes(part) ? into.length : 0), 0)
}

describe('a partition with many producers and aborted transactions', () => {
  it.each(['stopped', 'killed'] as const)('knows them all after it was %s, and reads little of its log', (how) => {
    const node = start()
    abort(node, 400)
    node.world.run(30_000_000)
    abort(node, 1)
    node.world.until(() => node.log.durableEnd === node.log.endOffset)
    if (how === 'killed') node.world.kill()
    else stop(node, how)
    const read = watchReads(node, 'read')
    expect(stateOf(restart(node))).toBe(stateOf(node.log))
    expect(read(SEGMENT)).toBeLessThan(3 * INTERVAL_BYTES)
  })

  it.each(['stopped', 'killed'] as const)('removes its last marker in memory after it was %s', (how) => {
    const node = start()
    abort(node, 400)
    stop(node, how)
    const log = restart(node)
    const read = watchReads(node, 'readBlocking')
    log.truncate(799)
    expect(logProducers(log).firstOpenOffset).toBe(798)
    expect(read('.snapshot')).toBe(0)
    expect(read(SEGMENT)).toBeLessThan(2 * INTERVAL_BYTES)
  })

  it('reads a part of its segment after a kill, also if its timestamps do not rise', () => {
    const node = start({ indexIntervalBytes: 0 })
    const records = [{ timestamp: 1, key: null, value: null }]
    for (const count of [5000, 1]) {
      node.world.run(30_000_000)
      const offsets = Array.from({ length: count }, (_, at) => node.log.endOffset + at)
      for (const baseOffset of offsets) node.log.append([encodeBatch(records, { baseOffset, leaderEpoch: 0 })], 1)
      node.world.until(() => node.log.durableEnd === node.log.endOffset)
    }
    node.world.kill()
    const read = watchReads(node, 'read')
    expect(restart(node).endOffset).toBe(5001)
    expect(read(SEGMENT)).toBeLessThan(node.log.sizeBytes / 3)
  })

  it('has snapshots that are much smaller than its many segments', () => {
    const node = start({ segmentBytes: 2000 })
    abort(node, 600, () => 7)
    stop(node, 'stopped')
    const bytes = snapshotsOf(node).reduce((sum, path) => sum + node.world.disk.file(path).size, 0)
    expect(bytes).toBeLessThan(node.log.sizeBytes / 2)
  })

  it('falls back to the log if an incremental snapshot is lost', () => {
    const node = start()
    abort(node, 200)
    stop(node, 'stopped')
    const increments = snapshotsOf(node).filter((path) => path.endsWith('.new'))
    node.world.awaitCall<void>((done) => node.world.disk.remove(increments.sort().at(-2) as string, done))
    expect(stateOf(restart(node))).toBe(stateOf(node.log))
  })

  it('loads a snapshot of more than 64 MiB', () => {
    const node = start()
    abort(node, 1)
    stop(node, 'stopped')
    const file = node.world.disk.openBlocking(snapshotsOf(node)[0] as string, 'create')
    file.appendBlocking([new Uint8Array(2 ** 26 + 1)])
    const load = vi.spyOn(ReplicaProducers.prototype, 'loadInSteps')
    expect(stateOf(restart(node))).toBe(stateOf(node.log))
    expect(load.mock.calls.map(([{ bytes }]) => bytes.length)).toEqual([2 ** 26 + 1])
  })
})
