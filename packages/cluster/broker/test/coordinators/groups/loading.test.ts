import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import { CreateTopicsApi } from '@millrace/protocol'
import { encodeBatch, encodeMarker, setBaseOffset } from '@millrace/records'
import { decode, DecodeError } from '@millrace/codec'
import { describe, expect, test } from 'vitest'
import { logRecord, TestReplica } from '../runtime/test-replica.ts'
import { GroupFixture } from './fixture.ts'

/** Appends committed records, as if a previous leader had written them. */
function leave(
  replica: TestReplica,
  records: readonly [key: string | null, value: string | null][],
  codec: 'none' | 'gzip' | 'snappy' = 'none',
): void {
  const batch = encodeBatch(
    records.map(([key, value]) => {
      const record = logRecord(key ?? '', value)
      return { timestamp: 1, key: key === null ? null : record.key, value: record.value }
    }),
    { codec },
  )
  setBaseOffset(batch, 0, replica.endOffset)
  replica.batches.push(batch)
  replica.highWatermark = replica.endOffset
}

const inLoad = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS

describe('while a partition is loading', () => {
  test('requests fail with COORDINATOR_LOAD_IN_PROGRESS until the whole log is replayed', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g1', '5']])
    fixture.replica.readsFromDisk = true
    fixture.coordinator.replicaChanged(fixture.replica)
    expect(fixture.commit('g1', 6).outcome).toBe(inLoad)
    expect(fixture.heartbeat('g2').outcome).toBe(inLoad)
    expect(fixture.coordinator.list([], [])).toBe(inLoad)
    fixture.world.time.pass(20)
    expect(fixture.shard.replayed).toEqual(['g1=5'])
    expect(fixture.heartbeat('g1').outcome).toEqual({ error: ErrorCode.NONE })
    expect(fixture.coordinator.list([], [])).toHaveLength(1)
  })

  test('JoinGroup requests wait and are processed afterwards', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.readsFromDisk = true
    fixture.coordinator.replicaChanged(fixture.replica)
    const [join, dropped, droppedLater] = [fixture.join('g'), fixture.join('g'), fixture.join('g')]
    dropped.drop()
    fixture.world.time.pass(20)
    expect(fixture.shard.asked.map(({ kind }) => kind)).toEqual(['joinGroup', 'joinGroup'])
    droppedLater.drop()
    for (const { reply, response } of fixture.shard.parked) reply(response)
    expect(join.outcome).toMatchObject({ memberId: 'm1' })
    expect([dropped.outcome, droppedLater.outcome]).toEqual([null, null])
    fixture.world.time.pass(10_000)
    expect(join.outcomes).toHaveLength(1)
  })

  test('JoinGroup requests fail after five seconds, or as soon as another broker becomes leader', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.highWatermark = 0
    fixture.lead()
    const first = fixture.join('g')
    fixture.world.time.pass(4_000)
    const second = fixture.join('g')
    expect(first.outcome).toBe(null)
    fixture.world.time.pass(1_000)
    expect(first.outcome).toBe(inLoad)
    expect(second.outcome).toBe(null)
    fixture.replica.role = 'follower'
    fixture.coordinator.replicaChanged(fixture.replica)
    expect(second.outcome).toBe(ErrorCode.NOT_COORDINATOR)
  })

  test('records are replayed in log order, including tombstones and compressed batches', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [
      ['a', '1'],
      ['b', '2'],
    ])
    leave(fixture.replica, [['a', '3']], 'gzip')
    leave(
      fixture.replica,
      [
        ['b', null],
        ['c', '4'],
      ],
      'snappy',
    )
    leave(fixture.replica, [['c', '5']])
    fixture.lead()
    expect(fixture.shard.replayed).toEqual(['a=1', 'b=2', 'a=3', 'b=null', 'c=4', 'c=5'])
  })

  test('control batches and records without a key are skipped', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [
      ['a', '1'],
      [null, 'x'],
    ])
    const marker = encodeMarker({
      type: 'commit',
      offset: fixture.replica.endOffset,
      leaderEpoch: 5,
      producerId: 1,
      producerEpoch: 0,
      coordinatorEpoch: 0,
      timestamp: 1,
    })
    fixture.replica.batches.push(marker)
    leave(fixture.replica, [['b', '2']])
    fixture.lead()
    expect(fixture.shard.replayed).toEqual(['a=1', 'b=2'])
  })

  test('records that cannot be read are counted, logged and skipped, and all other groups are available', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [
      ['good', '1'],
      ['bad', '2'],
      ['fine', '3'],
      ['bad', null],
    ])
    fixture.coordinator.replicaChanged(fixture.replica)
    const { shard } = fixture
    const replay = shard.replay.bind(shard)
    shard.replay = (key, value) => {
      if (new TextDecoder().decode(key) === 'bad')
        throw value === null ? new TypeError('a bug') : new DecodeError('no such record')
      replay(key, value)
    }
    fixture.world.time.pass(10)
    expect(shard.replayed).toEqual(['good=1', 'fine=3'])
    const lines = fixture.world.log.lines.filter(({ level }) => level === 'error')
    expect(lines).toHaveLength(1)
    expect(lines[0]?.fields).toMatchObject({ records: 2, skipped: 2, firstSkipped: { offset: 1 } })
    expect(fixture.heartbeat('good').outcome).toEqual({ error: ErrorCode.NONE })
  })

  test('a large log is read in several turns of the event loop', () => {
    const fixture = new GroupFixture()
    for (let at = 0; at < 40; at++) leave(fixture.replica, [[`g${at}`, 'x'.repeat(60_000)]])
    fixture.coordinator.replicaChanged(fixture.replica)
    let most = 0
    for (let turn = 0; fixture.shard.replayed.length < 40 && turn < 100; turn++) {
      const before = fixture.shard.replayed.length
      fixture.world.time.step()
      most = Math.max(most, fixture.shard.replayed.length - before)
    }
    expect(fixture.shard.replayed).toHaveLength(40)
    expect(most).toBeLessThanOrEqual(5)
  })

  test('its groups are not available before all records are committed, because these may still be lost', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.highWatermark = 0
    fixture.lead()
    fixture.world.time.pass(10_000)
    expect(fixture.heartbeat('g').outcome).toBe(inLoad)
    fixture.replica.replicate()
    expect(fixture.heartbeat('g').outcome).toEqual({ error: ErrorCode.NONE })
    expect(fixture.replica.watchers.size).toBe(0)
  })

  test('a cancelled load ignores a notification that was already under way', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.highWatermark = 0
    fixture.lead()
    const watchers = [...fixture.replica.watchers]
    expect(watchers).toHaveLength(1)
    fixture.coordinator.end()
    fixture.replica.replicate()
    for (const watcher of watchers) expect(watcher).not.toThrow()
  })

  test('a failed read is repeated', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.readErrors = 2
    fixture.lead()
    expect(fixture.heartbeat('g').outcome).toBe(inLoad)
    fixture.world.time.pass(1000)
    expect(fixture.heartbeat('g').outcome).toEqual({ error: ErrorCode.NONE })
    expect(fixture.shard.replayed).toEqual(['g=5'])
  })

  test('empty reads are repeated, because compaction may replace the files at the same time', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.emptyReads = 50
    fixture.lead()
    fixture.world.time.pass(1000)
    expect(fixture.shard.replayed).toEqual(['g=5'])
    expect(fixture.heartbeat('g').outcome).toEqual({ error: ErrorCode.NONE })
  })

  test('too many empty reads are logged as an error and repeated later', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.emptyReads = 101
    fixture.lead()
    fixture.world.time.pass(1)
    expect(fixture.heartbeat('g').outcome).toBe(inLoad)
    const [line] = fixture.world.log.lines.filter(
      ({ event }) => event === 'cannot load the coordinator state; retrying',
    )
    expect(String(line?.fields.error)).toContain('reads at offset 0 return nothing, but the log ends at 1')
    fixture.world.time.pass(1000)
    expect(fixture.shard.replayed).toEqual(['g=5'])
    expect(fixture.heartbeat('g').outcome).toEqual({ error: ErrorCode.NONE })
  })

  test('the replay stops when another broker becomes leader', () => {
    const fixture = new GroupFixture()
    leave(fixture.replica, [['g', '5']])
    fixture.replica.readsFromDisk = true
    fixture.coordinator.replicaChanged(fixture.replica)
    fixture.replica.role = 'follower'
    fixture.partition({ leader: 2 })
    fixture.coordinator.replicaChanged(fixture.replica)
    fixture.world.time.pass(100)
    expect(fixture.shard.loadedAtMs).toBe(-1)
    expect(fixture.heartbeat('g').outcome).toBe(ErrorCode.NOT_COORDINATOR)
  })

  test('the offsets of topics that were deleted in the meantime are removed', () => {
    const fixture = new GroupFixture()
    fixture.broker.topic('still')
    leave(fixture.replica, [
      ['still', '1'],
      ['gone', '2'],
    ])
    fixture.lead()
    expect(fixture.shard.gone).toEqual(['gone/0'])
  })

  test("a deleted topic's offsets are removed afterwards, even if the topic was recreated", () => {
    const fixture = new GroupFixture()
    fixture.broker.topic('again')
    const topicId = 'id-of-the-deleted-one'
    fixture.changes((changes) => (changes.all = true))
    leave(fixture.replica, [['again', '1']])
    fixture.replica.readsFromDisk = true
    fixture.coordinator.replicaChanged(fixture.replica)
    fixture.changes(({ deletedTopics }) => deletedTopics.set(topicId, 'again'))
    fixture.world.time.pass(20)
    expect(fixture.shard.gone).toEqual(['again/0'])
  })

  test("a deleted topic's offsets are removed again after a failed write, even if the topic was recreated", () => {
    const fixture = new GroupFixture()
    fixture.broker.topic('again')
    fixture.broker.topic('other')
    const [topicId, otherId] = ['id-of-the-deleted-one', 'id-of-another-one']
    fixture.changes((changes) => (changes.all = true))
    leave(fixture.replica, [['again', '1']])
    fixture.lead()
    fixture.replica.appendError = ErrorCode.NOT_ENOUGH_REPLICAS
    fixture.changes(({ deletedTopics }) => deletedTopics.set(topicId, 'again'))
    fixture.world.time.pass(1)
    fixture.replica.appendError = ErrorCode.NONE
    fixture.world.time.pass(10_000)
    expect(fixture.shards.map(({ gone }) => gone)).toEqual([['again/0'], ['again/0']])
    // The offsets of topic `again` have now been removed, so deleting another topic must not remove them again.
    fixture.changes(({ deletedTopics }) => deletedTopics.set(otherId, 'other'))
    fixture.world.time.pass(10)
    expect(fixture.shard.gone).toEqual(['again/0', 'other/0'])
  })

  test('a new leader epoch of the same broker starts the loading again', () => {
    const fixture = new GroupFixture().lead()
    const join = fixture.join('g')
    fixture.replica.leaderEpoch++
    fixture.coordinator.replicaChanged(fixture.replica)
    expect(join.outcome).toBe(ErrorCode.NOT_COORDINATOR)
    expect(fixture.heartbeat('g').outcome).toBe(inLoad)
    fixture.world.time.pass(10)
    expect(fixture.shards).toHaveLength(2)
    expect(fixture.heartbeat('g').outcome).toEqual({ error: ErrorCode.NONE })
  })

  test('a change of the replica that does not affect its leadership is ignored', () => {
    const fixture = new GroupFixture().lead()
    const join = fixture.join('g')
    fixture.coordinator.replicaChanged(fixture.replica)
    expect(join.outcome).toBe(null)
    expect(fixture.shards).toHaveLength(1)
  })
})

describe('a broker that cannot answer', () => {
  test('returns COORDINATOR_LOAD_IN_PROGRESS if it is leader but has no replica yet', () => {
    expect(new GroupFixture().heartbeat('g').outcome).toBe(inLoad)
  })

  test('returns NOT_COORDINATOR if another broker is leader', () => {
    const fixture = new GroupFixture()
    fixture.partition({ leader: 2 })
    expect(fixture.heartbeat('g').outcome).toBe(ErrorCode.NOT_COORDINATOR)
  })

  test('returns COORDINATOR_NOT_AVAILABLE while it is suspended or not registered', () => {
    const fixture = new GroupFixture().lead()
    fixture.isServing = false
    expect(fixture.heartbeat('g').outcome).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    expect(fixture.coordinator.coordinatorPartition('g')).toBe(null)
    expect(fixture.controller.requests).toHaveLength(0)
  })
})

describe('__consumer_offsets', () => {
  function without(brokers: number, controllers = 1): GroupFixture {
    const fixture = new GroupFixture()
    fixture.image.topics.clear()
    for (let id = 2; id <= brokers; id++) fixture.image.addBroker(id)
    Object.assign(fixture.config, { controllers: Array.from({ length: controllers }, (_, id) => ({ id })) })
    return fixture
  }

  function made(fixture: GroupFixture) {
    return fixture.controller.requests.flatMap(
      ({ body, apiVersion }) => decode(CreateTopicsApi.request, apiVersion, body).topics,
    )
  }

  test('is created when it is first needed, compacted, and asks for three replicas even of one broker', () => {
    const fixture = without(1)
    expect(fixture.commit('g', 1).outcome).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    expect(made(fixture)).toMatchObject([{ name: OFFSETS_TOPIC, numPartitions: 50, replicationFactor: 3 }])
    expect(made(fixture)[0]?.configs).toContainEqual({ name: 'cleanup.policy', value: 'compact' })
    expect(made(fixture)[0]?.configs).toContainEqual({ name: 'segment.bytes', value: '104857600' })
  })

  test('is requested once at a time, and again after a failure', () => {
    const fixture = without(1)
    fixture.coordinator.coordinatorPartition('g')
    fixture.coordinator.coordinatorPartition('h')
    expect(made(fixture)).toHaveLength(1)
    fixture.world.time.pass(10)
    fixture.coordinator.coordinatorPartition('g')
    expect(made(fixture)).toHaveLength(2)
    expect(
      fixture.world.log.lines.some(
        ({ event }) => event === 'cannot create __consumer_offsets; retrying when a client needs it',
      ),
    ).toBe(true)
  })

  test('is not created before the brokers of a new cluster have started, but after a while in any case', () => {
    const fixture = without(1, 3)
    fixture.coordinator.coordinatorPartition('g')
    expect(made(fixture)).toHaveLength(0)
    fixture.world.time.pass(11_000)
    fixture.coordinator.coordinatorPartition('g')
    expect(made(fixture)).toHaveLength(1)
  })
})
