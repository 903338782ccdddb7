import { overrideLimits } from '@millrace/base'
import { encodeBatch, encodeGap, setLeaderEpoch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { swapMarkerName } from '../../src/disk/file-names.ts'
import { type Damage, type Donor, type RepairFailure, repairLog } from '../../src/index.ts'
import { COMPACTED, compact, keyedBatch, latestOf, recordsOf } from '../compaction/compaction-fixture.ts'
import { batchAt, openDirectory, readAll, readLog } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'
import { Replica } from './replica.ts'

const BATCHES = Array.from({ length: 60 }, (_, at) =>
  batchAt({ at, epoch: at >> 4, timestamp: 1_700_000_000_000 + at }),
)
const SIZE = (BATCHES[0] as Uint8Array).length
const hex = (batches: readonly Uint8Array[]): string => Buffer.concat(batches).toString('hex')
const written = (): Replica => new Replica().append(BATCHES)

it.each([0, 3, 4])('no changed bit in the header of batch %i is served, and each is repaired', (batch) => {
  using _ = overrideLimits({ scrubChunkBytes: 512 })
  const [own, other] = [written(), written()]
  const readOne = (from: number): string | null => {
    try {
      return hex(readLog(own.world, own.log, from, 1).parts)
    } catch {
      return null
    }
  }
  for (let bit = 0; bit < 8 * 62; bit++) {
    own.flip(own.path(0), batch * SIZE + (bit >> 3), bit % 8)
    for (let from = 7; from >= 0; from--)
      expect([hex(BATCHES.slice(from, from + 1)), null], `bit ${bit}`).toContain(readOne(from))
    expect(own.integrity.suspects, `bit ${bit}`).toEqual([0])
    expect(own.repair(other.donor), `bit ${bit}`).toEqual(['repaired'])
    expect(hex(own.batches)).toBe(hex(BATCHES))
  }
})

describe('the batch after one whose header is damaged', () => {
  const batches = Array.from({ length: 30 }, (_, at) => batchAt({ at: 3 * at, records: 3, bytes: 300 }))
  const withZeros = (batch: number): Replica => {
    const replica = new Replica().append(batches)
    replica.world.disk.file(replica.path(0)).overwrite(batch * (batches[0]?.length ?? 0), new Uint8Array(100))
    return replica
  }

  it('is served from each of its offsets, but not in place of the damaged one', () => {
    const { world, log } = withZeros(4)
    for (const from of [15, 16, 17]) expect(hex(readLog(world, log, from, 1).parts)).toBe(hex(batches.slice(5, 6)))
    for (const from of [12, 13, 14]) expect(() => readLog(world, log, from, 1)).toThrow('at byte')
  })

  it('repairs another replica', () => {
    expect(withZeros(5).repair(withZeros(4).donor)).toEqual(['repaired'])
  })
})

describe.each([0, 1, -1])('segment %i', (segment) => {
  it.each<[string, (own: Replica, path: string) => void]>([
    ['is shortened', ({ world }, path) => world.disk.file(path).resize(SIZE + 7)],
    ['is shortened between two batches', ({ world }, path) => world.disk.file(path).resize(SIZE)],
    ['is lost', ({ world }, path) => world.disk.drop(path)],
    ['is damaged twice', (own, path) => [100, 6 * SIZE].forEach((at) => own.flip(path, at))],
  ])('is repaired if it %s', (_, spoil) => {
    const own = written()
    spoil(own, own.path(segment))
    expect(own.repair(written().donor)).toEqual(['repaired'])
    const next = batchAt({ at: 60, epoch: 9 })
    expect(hex(own.append([next]).batches)).toBe(hex([...BATCHES, next]))
  })
})

it('two replicas that are damaged in neighboring batches repair each other', () => {
  const [a, b] = [written(), written()]
  a.flip(a.path(0), 4 * SIZE + 100)
  b.flip(b.path(0), 5 * SIZE + 100)
  expect([a.repair(b.donor), b.repair(a.donor)]).toEqual([['repaired'], ['repaired']])
  expect([hex(a.batches), hex(b.batches)]).toEqual([hex(BATCHES), hex(BATCHES)])
})

it('a lost segment is put together from two damaged copies', () => {
  const [own, a, b] = [written(), written(), written()]
  own.world.disk.drop(own.path(0))
  a.flip(a.path(0), 4 * SIZE + 100)
  b.flip(b.path(0), 9 * SIZE + 100)
  expect(own.repair(a.donor, b.donor)).toEqual(['repaired'])
  expect(hex(own.batches)).toBe(hex(BATCHES))
})

it('without an intact copy nothing changes, until the damaged records are deleted', () => {
  const [a, b] = [written(), written()]
  for (const own of [a, b]) own.flip(own.path(0), 4 * SIZE + 100)
  const before = hex([a.world.disk.file(a.path(0)).content])
  expect(a.repair(b.donor)).toEqual(['noCopy'])
  expect(hex([a.world.disk.file(a.path(0)).content])).toBe(before)
  expect(hex(readAll(a.world, a.log, 1500, 5))).toBe(hex(BATCHES.slice(5)))
  const { below } = a.integrity.damage[0] as Damage
  a.log.advanceLogStart(below)
  expect(a.repair()).toEqual(['repaired'])
  expect(hex(a.batches)).toBe(hex(BATCHES.slice(below)))
})

describe('a segment that no donor can complete', () => {
  const attempt = ({ world, integrity }: Replica, donor: Donor): RepairFailure | null =>
    world.awaitCall((done) =>
      integrity.repair(integrity.damage[0] as Damage, [donor], (failure) => done(null, failure)),
    )

  it('is not copied again until a donor has what was missing', () => {
    const [own, other] = [written(), written()]
    own.world.disk.drop(own.path(0))
    other.flip(other.path(0), 9 * SIZE + 100)
    expect(own.repair(other.donor)).toEqual(['noCopy'])
    const asked: number[] = []
    const failure = attempt(own, (wanted, done) => {
      asked.push(wanted.from)
      other.donor(wanted, done)
    })
    expect([failure?.kind, asked]).toEqual(['noCopy', [9]])
    expect(attempt(own, written().donor)).toBeNull()
    expect(hex(own.batches)).toBe(hex(BATCHES))
  })

  it('tells how far to delete records, even if the first damage is deleted already', () => {
    const own = written()
    for (const batch of [0, 9]) own.flip(own.path(0), batch * SIZE + 100)
    own.scrub()
    const noDonor: Donor = (_, done) => done(null)
    for (let round = 0; round < 2; round++) {
      const [, below] = /ends before offset (\d+)/.exec(attempt(own, noDonor)?.reason ?? '') ?? []
      expect(Number(below)).toBeGreaterThan(own.log.logStart)
      own.log.advanceLogStart(Number(below))
    }
    expect(attempt(own, noDonor)).toBeNull()
    expect(hex(own.batches)).toBe(hex(BATCHES.slice(own.log.logStart)))
  })
})

it('a repair below the log start agrees with the leader epochs that a restart has rebuilt', () => {
  const before = written()
  const { baseOffset } = before.log.inspection.segments[1] as { baseOffset: number }
  before.log.advanceLogStart(baseOffset + 9)
  before.world.awaitCall<void>((done) => before.directory.close(done))
  before.world.disk.drop('/data/topic-0/leader-epoch-checkpoint')
  const own = new Replica(new SimWorld(2, before.world.disk))
  own.flip(own.path(0), 100)
  expect([own.repair(written().donor), own.repair()]).toEqual([['repaired'], []])
  expect(hex(own.batches)).toBe(hex(BATCHES.slice(baseOffset + 9)))
})

it.each<[string, (own: Replica) => void]>([
  ['shortened', (own) => own.world.disk.file(own.path(-1)).resize(SIZE)],
  ['lost', (own) => own.world.disk.drop(own.path(-1))],
])('new records do not go into a file that was %s, even if no repair is possible', (_, spoil) => {
  const own = written()
  spoil(own)
  const damaged = own.path(-1)
  expect(own.repair()).toEqual(['noCopy'])
  const next = batchAt({ at: 60, epoch: 9 })
  expect(own.append([next]).path(-1)).not.toBe(damaged)
  expect(hex(readAll(own.world, own.log, 1500, 60))).toBe(hex([next]))
})

it('a replica that has diverged is no donor', () => {
  const own = written()
  own.flip(own.path(0), 100)
  expect(own.repair(new Replica().append([batchAt({ at: 0, epoch: 1 })]).donor)).toEqual(['mismatch'])
})

it('a log in stray/ is a donor, but only for its own topic', () => {
  const [own, other] = [written(), written()]
  own.world.disk.drop(own.path(1))
  other.world.awaitCall<void>((done) => other.directory.moveAside(other.log, done))
  const { topic, topicId, partition } = own.log
  const donor = (id: string) =>
    other.serving(other.directory.strays.donor({ topic, topicId: id, partition, incarnation: 0 }))
  expect([own.repair(donor('AAAAAAAAAAAAAAAAAAAAAQ')), own.repair(donor(topicId))]).toEqual([['noCopy'], ['repaired']])
  expect(hex(own.batches)).toBe(hex(BATCHES))
})

it('a power cut at any step of a repair loses nothing', () => {
  const other = written()
  const state = { isDone: false }
  for (let steps = 0; !state.isDone; steps++) {
    const own = written()
    own.world.run(20_000_000)
    own.flip(own.path(1), 100)
    own.scrub()
    own.integrity.repair(own.integrity.damage[0] as Damage, [other.donor], () => (state.isDone = true))
    for (let step = 0; step < steps; step++) own.world.step()
    own.world.kill()
    own.world.disk.crash(new TestRandom(steps))
    const restarted = new Replica(new SimWorld(steps, own.world.disk))
    restarted.repair(other.donor)
    expect(hex(restarted.batches), `step ${steps}`).toBe(hex(BATCHES))
  }
})

it.each([4, 23])('a startup that finds the marker of an aborted repair ignores a wrong byte %i of a batch', (at) => {
  const before = written()
  const { world } = before
  world.awaitCall<void>((done) => before.directory.close(done))
  const path = before.path(0)
  before.flip(path, world.disk.file(path).size - SIZE + at)
  world.disk.put(`/data/topic-0/${swapMarkerName(0)}`, new TextEncoder().encode('4000\n'))
  const own = new Replica(new SimWorld(2, world.disk))
  expect(own.log.inspection.segments).toHaveLength(3)
  expect(own.repair(written().donor)).toEqual(['repaired'])
  expect(hex(own.batches)).toBe(hex(BATCHES))
})

it('an offline repair rebuilds leader epochs that contradict the batches', () => {
  const before = written()
  const { disk } = before.world
  before.world.awaitCall<void>((done) => before.directory.close(done))
  const path = '/data/topic-0/leader-epoch-checkpoint'
  disk.put(path, Buffer.from(Buffer.from(disk.file(path).content).toString().replace('1 16', '1 12')))
  const own = new Replica(new SimWorld(2, disk))
  expect(own.repair()).toEqual(['noCopy'])
  own.world.awaitCall<void>((done) => own.directory.close(done))
  const request = { disk, dir: '/data/topic-0', dryRun: false }
  expect(own.world.awaitCall((done) => repairLog(request, done))).toMatchObject({ kind: 'repaired', lost: [] })
  expect(hex(new Replica(new SimWorld(3, disk)).batches)).toBe(hex(BATCHES))
})

it('a repair does not bring back aborted records that the log was copied without', () => {
  const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }
  const aborted = encodeBatch([{ timestamp: 1, key: Buffer.from('key'), value: Buffer.from('aborted') }], producer)
  setLeaderEpoch(aborted, 0, 0)
  const other = new Replica().append([aborted, ...BATCHES.slice(1)])
  const own = new Replica()
  own.world.awaitCall<void>((done) => own.log.adoptCompaction({ epoch: 3, endOffset: 50 }, done))
  own.append([encodeGap({ baseOffset: 0, lastOffset: 0, leaderEpoch: 0 }), ...BATCHES.slice(1)])
  own.flip(own.path(0), 30)
  expect(own.repair(other.donor)).toEqual(['mismatch'])
})

it.each(['.index', '.timeindex'])('any changed byte of a %s file is found and undone', (suffix) => {
  const own = written()
  const path = own.path(0).replace('.log', suffix)
  const intact = Uint8Array.from(own.world.disk.file(path).content)
  for (let at = 0; at < intact.length; at++) {
    own.flip(path, at)
    expect(
      own.scrub().map(({ hasRebuiltIndex }) => hasRebuiltIndex),
      `byte ${at}`,
    ).toEqual([true, false, false])
    own.world.run(100_000)
    expect(hex([own.world.disk.file(path).content])).toBe(hex([intact]))
  }
})

it('a move to another disk copies no damage, and goes on after the repair', () => {
  const own = written()
  const { world } = own
  own.flip(own.path(1), 100)
  const { directory } = openDirectory(world, { path: '/other' })
  const copy = directory.copy(own.log, {
    acquire: (bytes, granted) => world.timers.after(0, () => granted(Math.min(bytes, 99))),
  })
  expect(() => world.awaitCall<void>((done) => copy.catchUp(done))).toThrow(/CRC.*EAGAIN/)
  expect(own.repair(written().donor)).toEqual(['repaired'])
  world.awaitCall<void>((done) => copy.catchUp(done))
  expect(
    hex(
      readAll(
        world,
        world.awaitCall((done) => copy.finish(60, done)),
      ),
    ),
  ).toBe(hex(BATCHES))
})

it('compaction does not hide a wrong base offset in a gap', () => {
  const batches = Array.from({ length: 60 }, (_, at) => keyedBatch({ at, records: [{ key: 'key', value: 'a' }] }))
  const own = new Replica(new SimWorld(1), COMPACTED).append(batches)
  own.flip(own.path(0), 7)
  compact(own)
  expect([own.integrity.suspects, own.log.inspection.cleanedEnd]).toEqual([[0], 0])
})

it('replicas that compact differently never bring a deleted key back by a repair', () => {
  const outcomes = { repaired: 0, mismatch: 0, noCopy: 0, busy: 0, disk: 0 }
  for (let seed = 0; seed < 300; seed++) {
    const random = new TestRandom(seed)
    const record = () => ({ key: `key-${random.below(30)}`, value: random.chance(30) ? null : `${random.below(1e6)}` })
    const batches = Array.from({ length: 60 }, (_, at) => keyedBatch({ at: 2 * at, records: [record(), record()] }))
    const [own, other] = [0, 1].map(() => {
      const config = { ...COMPACTED, segmentBytes: 400 + random.below(900), deleteRetentionMs: 1000 }
      const replica = new Replica(new SimWorld(seed), config)
      for (let at = 0; at < 50; at += 10) {
        replica.append(batches.slice(at, at + 10))
        if (random.chance(35)) compact(replica)
      }
      return replica
    }) as [Replica, Replica]
    const path = own.path(random.below(own.log.inspection.segments.length - 1))
    if (random.chance(50)) own.world.disk.drop(path)
    else own.flip(path, random.below(own.world.disk.file(path).size))
    const [outcome = 'disk'] = own.repair(other.donor)
    outcomes[outcome]++
    if (outcome !== 'repaired') continue
    for (const at of [50, 55]) compact(own.append(batches.slice(at, at + 5)))
    expect(latestOf(recordsOf(own.batches)), `seed ${seed}`).toEqual(latestOf(recordsOf(batches)))
  }
  expect(outcomes).toMatchObject({ noCopy: 0, busy: 0, disk: 0 })
  expect(outcomes.repaired).toBeGreaterThan(200)
  expect(outcomes.mismatch).toBeGreaterThan(0)
})
