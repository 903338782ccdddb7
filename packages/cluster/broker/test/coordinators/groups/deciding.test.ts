import { ErrorCode } from '@millrace/base'
import { describe, expect, test, vi } from 'vitest'
import { logRecord, written } from '../runtime/test-replica.ts'
import { answerOf, GroupFixture } from './fixture.ts'

const OK = { error: ErrorCode.NONE }
const inLoad = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
const notThere = ErrorCode.COORDINATOR_NOT_AVAILABLE
const elsewhere = ErrorCode.NOT_COORDINATOR

/** A loaded coordinator whose appends are committed only when the test calls `replica.replicate()`. */
function replicated(): GroupFixture {
  const fixture = new GroupFixture().lead()
  fixture.replica.hasNoFollowers = false
  return fixture
}

describe('a response', () => {
  test('waits until its records are committed', () => {
    const fixture = replicated()
    const commit = fixture.commit('g', 5)
    fixture.world.time.pass(1000)
    expect(written(fixture.replica)).toEqual(['g=5'])
    expect(commit.outcome).toBe(null)
    fixture.replica.replicate()
    expect(commit.outcome).toMatchObject({ topics: [{ name: 't' }] })
  })

  test('without records waits for earlier records of its group, but not for those of other groups', () => {
    const fixture = replicated()
    fixture.commit('g', 5)
    const own = fixture.heartbeat('g')
    const other = fixture.heartbeat('h')
    expect(own.outcome).toBe(null)
    expect(other.outcome).toEqual(OK)
    fixture.world.time.turn()
    fixture.replica.replicate()
    expect(own.outcome).toEqual(OK)
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
  })

  test('waits for the last append of its group, even if an earlier one is committed', () => {
    const fixture = replicated()
    fixture.commit('g', 5)
    fixture.world.time.turn()
    const second = fixture.commit('g', 6)
    const after = fixture.heartbeat('g')
    fixture.replica.replicate()
    expect(second.outcome).toBe(null)
    expect(after.outcome).toBe(null)
    fixture.world.time.turn()
    fixture.replica.replicate()
    expect(second.outcome).not.toBe(null)
    expect(after.outcome).toEqual(OK)
  })

  test('waits for the records of a tick, which may belong to any group', () => {
    const fixture = replicated()
    fixture.shard.due = { records: [logRecord('any', '1')] }
    fixture.shard.nextDueMs = fixture.world.clock.wallMs() + 100
    fixture.heartbeat('h')
    fixture.world.time.pass(200)
    const asked = fixture.heartbeat('h')
    expect(asked.outcome).toBe(null)
    fixture.replica.replicate()
    expect(asked.outcome).toEqual(OK)
  })

  test('to ListGroups does not wait', () => {
    const fixture = replicated()
    fixture.commit('g', 5)
    expect(fixture.coordinator.list([], [])).toMatchObject([{ groupId: 'g' }])
  })

  test('is sent in the order of the requests', () => {
    const fixture = replicated()
    const order: string[] = []
    for (const name of ['a', 'b', 'c'])
      fixture.coordinator.submit({
        groupId: 'g',
        request: (reply) => ({
          kind: 'heartbeat',
          groupId: 'g',
          memberId: name,
          groupInstanceId: null,
          generation: 1,
          reply,
        }),
        completed: () => order.push(name),
        failed: () => order.push('failed'),
      })
    expect(order).toEqual(['a', 'b', 'c'])
  })

  test('waits at most five seconds; the records may still be committed afterwards', () => {
    const fixture = replicated()
    const commit = fixture.commit('g', 5)
    fixture.world.time.pass(3000)
    const heartbeat = fixture.heartbeat('g')
    fixture.world.time.pass(2001)
    expect(commit.outcome).toBe(notThere)
    expect(heartbeat.outcome).toBe(null)
    fixture.world.time.pass(3000)
    expect(heartbeat.outcome).toBe(notThere)
    fixture.replica.replicate()
    expect(fixture.shards).toHaveLength(1)
    expect(fixture.shard.offsets.get('g')).toBe('5')
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
    expect(commit.outcomes).toHaveLength(1)
    expect(fixture.world.time.pendingTimers).toBe(0)
  })

  test('is not sent when the request was dropped', () => {
    const fixture = replicated()
    const commit = fixture.commit('g', 5)
    commit.drop()
    const join = fixture.join('g')
    join.drop()
    fixture.world.time.turn()
    fixture.replica.replicate()
    fixture.coordinator.end()
    expect(commit.outcomes).toEqual([])
    expect(join.outcomes).toEqual([])
  })
})

describe('the records of one decision', () => {
  test('are one batch', () => {
    const fixture = new GroupFixture().lead()
    fixture.shard.more = { records: ['a', 'b', 'c'].map((name) => logRecord(name, '1')) }
    fixture.commit('g', 1)
    fixture.world.time.turn()
    expect(fixture.replica.batches).toHaveLength(1)
    expect(written(fixture.replica)).toEqual(['a=1', 'b=1', 'c=1'])
  })

  test('are several batches if one would be too large, and the response waits for the last one', () => {
    const fixture = replicated()
    fixture.replica.maxMessageBytes = 1000
    fixture.shard.more = { records: Array.from({ length: 10 }, (_, at) => logRecord(`g${at}`, 'x'.repeat(300))) }
    const commit = fixture.commit('g', 1)
    fixture.world.time.turn()
    expect(fixture.replica.batches.length).toBeGreaterThan(3)
    expect(fixture.replica.batches.every(({ length }) => length <= 1000)).toBe(true)
    expect(written(fixture.replica)).toHaveLength(10)
    expect(commit.outcome).toBe(null)
    fixture.replica.replicate()
    expect(commit.outcome).not.toBe(null)
  })

  test('are written even if one is larger than max.message.bytes, because the group could not continue otherwise', () => {
    const fixture = new GroupFixture().lead()
    fixture.replica.maxMessageBytes = 1000
    fixture.shard.more = { records: [logRecord('g', 'x'.repeat(5000))] }
    const commit = fixture.commit('g', 1)
    fixture.world.time.turn()
    expect(commit.outcome).toMatchObject({ topics: [{}] })
  })

  test('are refused if one is larger than any allowed batch, and the groups are loaded again from the log', () => {
    const fixture = new GroupFixture().lead()
    fixture.commit('g', 1)
    fixture.world.time.turn()
    const other = fixture.join('h')
    fixture.shard.more = { records: [logRecord('g', 'x'.repeat(17 * 1024 * 1024))] }
    expect(fixture.commit('g', 2).outcome).toBe(ErrorCode.UNKNOWN_SERVER_ERROR)
    expect(other.outcome).toBe(notThere)
    expect(fixture.heartbeat('g').outcome).toBe(inLoad)
    fixture.world.time.pass(1000)
    expect(fixture.shard.replayed).toEqual(['g=1'])
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
  })
})

describe('a failed append', () => {
  test.each([
    [ErrorCode.NOT_ENOUGH_REPLICAS, notThere],
    [ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, notThere],
    [ErrorCode.REQUEST_TIMED_OUT, notThere],
    [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, notThere],
    [ErrorCode.NOT_LEADER_OR_FOLLOWER, elsewhere],
    [ErrorCode.KAFKA_STORAGE_ERROR, elsewhere],
    [ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.UNKNOWN_SERVER_ERROR],
    [ErrorCode.RECORD_LIST_TOO_LARGE, ErrorCode.UNKNOWN_SERVER_ERROR],
    [ErrorCode.INVALID_FETCH_SIZE, ErrorCode.UNKNOWN_SERVER_ERROR],
  ])('with error %i is reported as error %i, and the state is loaded again from the log', (error, spy) => {
    const fixture = new GroupFixture().lead()
    fixture.commit('g', 1)
    fixture.world.time.turn()
    fixture.replica.appendError = error
    const commit = fixture.commit('g', 2)
    const parked = fixture.join('g')
    fixture.world.time.turn()
    expect(commit.outcome).toBe(spy)
    expect(parked.outcome).toBe(spy)
    expect(fixture.heartbeat('g').outcome).toBe(inLoad)
    fixture.replica.appendError = ErrorCode.NONE
    fixture.world.time.pass(1000)
    expect(fixture.shards).toHaveLength(2)
    expect(fixture.shard.replayed).toEqual(['g=1'])
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
  })

  test('leads to a reload only after all other appends have ended', () => {
    const fixture = replicated()
    const first = fixture.commit('g', 1)
    fixture.world.time.turn()
    fixture.replica.appendError = ErrorCode.NOT_ENOUGH_REPLICAS
    const second = fixture.commit('g', 2)
    fixture.world.time.turn()
    expect([first.outcome, second.outcome]).toEqual([notThere, notThere])
    fixture.replica.appendError = ErrorCode.NONE
    fixture.world.time.pass(5000)
    expect(fixture.shards).toHaveLength(1)
    expect(fixture.heartbeat('g').outcome).toBe(inLoad)
    fixture.replica.replicate()
    fixture.world.time.pass(1000)
    expect(fixture.shard.replayed).toEqual(['g=1'])
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
    expect(first.outcomes).toHaveLength(1)
  })
})

describe('while the log accepts no records', () => {
  test('requests that would write are refused, and the state is kept', () => {
    const fixture = new GroupFixture().lead()
    const parked = fixture.join('g')
    fixture.replica.refusal = ErrorCode.NOT_ENOUGH_REPLICAS
    expect(fixture.commit('g', 1).outcome).toBe(notThere)
    expect(fixture.join('h').outcome).toBe(notThere)
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
    expect(parked.outcome).toBe(null)
    fixture.replica.refusal = ErrorCode.NONE
    expect(fixture.commit('g', 1).outcome).toBe(null)
    expect(fixture.shards).toHaveLength(1)
  })

  test('deleted topics are reported to the state machine later', () => {
    const fixture = new GroupFixture().lead()
    fixture.replica.refusal = ErrorCode.NOT_ENOUGH_REPLICAS
    const { id } = fixture.image.addTopic('gone', [{}])
    fixture.changes((changes) => (changes.all = true))
    fixture.image.topics.delete(id)
    fixture.changes((changes) => changes.deletedTopics.set(id, 'gone'))
    fixture.world.time.pass(2000)
    expect(fixture.shard.gone).toEqual([])
    fixture.replica.refusal = ErrorCode.NONE
    fixture.world.time.pass(500)
    expect(fixture.shard.gone).toEqual(['gone/0'])
    expect(fixture.shards).toHaveLength(1)
  })

  test('deleted topics are reported before new commits for topics with the same names', () => {
    const fixture = new GroupFixture().lead()
    const { id } = fixture.image.addTopic('again', [{}])
    fixture.changes((changes) => (changes.all = true))
    fixture.replica.refusal = ErrorCode.NOT_ENOUGH_REPLICAS
    fixture.image.topics.delete(id)
    fixture.image.addTopic('again', [{}])
    fixture.changes((changes) => changes.deletedTopics.set(id, 'again'))
    fixture.replica.refusal = ErrorCode.NONE
    const spy = vi.spyOn(fixture.shard, 'partitionsDeleted')
    const committed = vi.spyOn(fixture.shard, 'handle')
    fixture.commit('g', 1)
    fixture.world.time.pass(500)
    expect(spy).toHaveBeenCalledOnce()
    expect(spy).toHaveBeenCalledBefore(committed)
  })

  test('a loaded shard answers requests that only read, and starts its timeouts later', () => {
    const fixture = new GroupFixture()
    fixture.replica.refusal = ErrorCode.NOT_ENOUGH_REPLICAS
    fixture.lead()
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
    expect(fixture.shard.loadedAtMs).toBe(-1)
    fixture.replica.refusal = ErrorCode.NONE
    fixture.world.time.pass(500)
    expect(fixture.shard.loadedAtMs).toBeGreaterThan(0)
    expect(fixture.shards).toHaveLength(1)
  })

  test('no session ends; what is due is done later', () => {
    const fixture = new GroupFixture().lead()
    fixture.shard.nextDueMs = fixture.world.clock.wallMs() + 1000
    fixture.heartbeat('g')
    fixture.replica.refusal = ErrorCode.NOT_ENOUGH_REPLICAS
    fixture.world.time.pass(5000)
    expect(fixture.shard.ticks).toEqual([])
    fixture.replica.refusal = ErrorCode.NONE
    fixture.world.time.pass(500)
    expect(fixture.shard.ticks).toHaveLength(1)
  })
})

describe('the end of the leadership', () => {
  test('during a commit is answered once with NOT_COORDINATOR', () => {
    const fixture = replicated()
    const commit = fixture.commit('g', 5)
    const heartbeat = fixture.heartbeat('g')
    const join = fixture.join('h')
    fixture.world.time.turn()
    fixture.replica.role = 'follower'
    fixture.partition({ leader: 2 })
    fixture.coordinator.replicaChanged(fixture.replica)
    expect([commit.outcome, heartbeat.outcome, join.outcome]).toEqual([elsewhere, elsewhere, elsewhere])
    fixture.replica.replicate()
    fixture.world.time.pass(10_000)
    expect(commit.outcomes).toHaveLength(1)
    expect(fixture.heartbeat('g').outcome).toBe(elsewhere)
    expect(fixture.world.time.pendingTimers).toBe(0)
  })

  test('also happens when the replica fails or the broker stops', () => {
    for (const end of [
      (fixture: GroupFixture) => {
        fixture.replica.outOfService = ErrorCode.KAFKA_STORAGE_ERROR
        fixture.coordinator.replicaChanged(fixture.replica)
      },
      (fixture: GroupFixture) => fixture.coordinator.end(),
    ]) {
      const fixture = replicated()
      const join = fixture.join('g')
      end(fixture)
      expect(join.outcome).toBe(elsewhere)
      expect([...fixture.coordinator.views()]).toEqual([])
    }
  })
})

describe('a state machine that throws', () => {
  test('is discarded, and a new one is loaded from the log', () => {
    const fixture = new GroupFixture().lead()
    fixture.commit('g', 1)
    fixture.world.time.turn()
    fixture.shard.fails = new Error('a bug')
    expect(fixture.heartbeat('g').outcome).toBe(ErrorCode.UNKNOWN_SERVER_ERROR)
    fixture.world.time.pass(1000)
    expect(fixture.heartbeat('g').outcome).toEqual(OK)
    expect(fixture.shard.replayed).toEqual(['g=1'])
  })
})

describe('the timer', () => {
  test('calls the state machine when something is due, and not earlier', () => {
    const fixture = new GroupFixture().lead()
    const dueMs = fixture.world.clock.wallMs() + 3000
    fixture.shard.nextDueMs = dueMs
    fixture.heartbeat('g')
    fixture.world.time.pass(2999)
    expect(fixture.shard.ticks).toEqual([])
    fixture.world.time.pass(2)
    expect(fixture.shard.ticks).toHaveLength(1)
    expect(fixture.shard.ticks[0]).toBeGreaterThanOrEqual(dueMs)
    fixture.world.time.pass(60_000)
    expect(fixture.shard.ticks).toHaveLength(1)
  })

  test('follows a due time that becomes earlier or later', () => {
    const fixture = new GroupFixture().lead()
    const start = fixture.world.clock.wallMs()
    for (const due of [5000, 1000, 3000]) {
      fixture.shard.nextDueMs = start + due
      fixture.heartbeat('g')
    }
    fixture.world.time.pass(2900)
    expect(fixture.shard.ticks).toEqual([])
    fixture.world.time.pass(200)
    expect(fixture.shard.ticks).toHaveLength(1)
  })

  test('waits until a suspended node serves requests again', () => {
    const fixture = new GroupFixture().lead()
    fixture.shard.nextDueMs = fixture.world.clock.wallMs() + 1000
    fixture.heartbeat('g')
    fixture.isServing = false
    fixture.world.time.pass(5000)
    expect(fixture.shard.ticks).toEqual([])
    fixture.isServing = true
    fixture.world.time.pass(500)
    expect(fixture.shard.ticks).toHaveLength(1)
  })

  test('can cause the responses to waiting requests', () => {
    const fixture = new GroupFixture().lead()
    const join = fixture.join('g')
    fixture.shard.due = { responses: fixture.shard.parked }
    fixture.shard.nextDueMs = fixture.world.clock.wallMs() + 1000
    fixture.heartbeat('g')
    fixture.world.time.pass(1001)
    expect(join.outcome).toMatchObject({ memberId: 'm1', generation: 1 })
  })
})

describe('topics', () => {
  test('that are deleted are reported to the state machine by name', () => {
    const fixture = new GroupFixture().lead()
    const { id } = fixture.image.addTopic('gone', [{}])
    fixture.changes((changes) =>
      changes.add({
        all: false,
        partitions: [],
        createdTopics: [fixture.image.topicByName('gone')!],
        deletedTopics: [],
        brokers: [],
        configs: [],
      }),
    )
    expect(fixture.shard.ticks).toHaveLength(1)
    const [gone] = [fixture.image.topics.get(id)!]
    fixture.image.topics.delete(id)
    fixture.changes((changes) =>
      changes.add({ all: false, partitions: [], createdTopics: [], deletedTopics: [gone], brokers: [], configs: [] }),
    )
    expect(fixture.shard.gone).toEqual(['gone/0'])
    expect(fixture.shard.ticks).toHaveLength(2)
  })

  test('that are missing in a snapshot of the metadata are reported as deleted', () => {
    const fixture = new GroupFixture().lead()
    fixture.commit('there', 1)
    fixture.commit('missing', 1)
    fixture.world.time.turn()
    fixture.broker.topic('there')
    fixture.changes((changes) => {
      changes.all = true
    })
    expect(fixture.shard.gone).toEqual(['missing/0'])
  })
})

test('each rebalance is logged once with its causes, duration, members and moved partitions', () => {
  const fixture = new GroupFixture().lead()
  const causes = [{ reason: 'left' as const, memberId: 'm', clientId: 'c', detail: 'closing' }]
  const rebalances = [
    { groupId: 'g', generation: 3, causes, startedMs: 10, endedMs: 35, members: 2, moved: 4, moves: [] },
  ]
  fixture.shard.more = { rebalances, responses: [answerOf('x', () => {}, {})] }
  fixture.heartbeat('g')
  expect(fixture.world.log.lines.filter(({ event }) => event === 'group rebalanced')).toMatchObject([
    { level: 'info', fields: { group: 'g', generation: 3, causes, durationMs: 25, members: 2, moved: 4 } },
  ])
})
