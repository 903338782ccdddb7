// The behaviour that all coordinators share, tested with a state machine of counters.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ErrorCode } from '@millrace/base'
import { encodeBatch, setBaseOffset } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import { CounterFixture, LIFETIME_MS } from './counters.ts'
import { logRecord, type TestReplica, written } from './test-replica.ts'

/** A loaded shard whose appends are committed only when the test calls `replica.replicate()`. */
function replicated(): CounterFixture {
  const fixture = new CounterFixture().load()
  fixture.replica.hasNoFollowers = false
  return fixture
}

/** Appends committed records, as if a previous leader had written them. */
function appendOld(replica: TestReplica, ...records: readonly [id: string, value: string | null][]): void {
  const batch = encodeBatch(records.map(([id, value]) => ({ timestamp: 1, ...logRecord(id, value) })))
  setBaseOffset(batch, 0, replica.endOffset)
  replica.batches.push(batch)
  replica.highWatermark = replica.endOffset
}

describe('when this broker becomes leader, the shard', () => {
  test('loads its state by replaying the log', () => {
    const fixture = new CounterFixture()
    appendOld(fixture.replica, ['a', '1'], ['b', '2'])
    appendOld(fixture.replica, ['a', '5'])
    fixture.load()
    expect([fixture.send('get', 'a'), fixture.send('get', 'b')]).toEqual([[5], [2]])
  })

  test('refuses requests with COORDINATOR_LOAD_IN_PROGRESS while it is loading', () => {
    const fixture = new CounterFixture()
    appendOld(fixture.replica, ['a', '1'])
    fixture.coordinator.replicaChanged(fixture.replica)
    expect(fixture.send('get', 'a')).toEqual(['COORDINATOR_LOAD_IN_PROGRESS'])
  })

  test('is starting until it has loaded, or until loading has taken two seconds', () => {
    const fixture = new CounterFixture()
    const isStarting = (): boolean[] => ['a', null].map((id) => fixture.coordinator.isStarting(id))
    expect(isStarting()).toEqual([true, false])
    appendOld(fixture.replica, ['a', '1'])
    fixture.replica.highWatermark = 0
    fixture.load()
    expect(isStarting()).toEqual([true, true])
    fixture.world.time.pass(2000)
    expect(isStarting()).toEqual([false, false])
    expect(new CounterFixture().load().coordinator.isStarting('a')).toBe(false)
  })

  test('lets requests wait for the end of loading if they ask for it, but only five seconds', () => {
    const fixture = new CounterFixture()
    appendOld(fixture.replica, ['a', '1'])
    fixture.replica.highWatermark = 0
    fixture.load()
    const early = fixture.send('add', 'a', { waitsForLoading: true })
    fixture.world.time.pass(4000)
    const late = fixture.send('add', 'a', { waitsForLoading: true })
    fixture.world.time.pass(1000)
    expect([early, late]).toEqual([['COORDINATOR_LOAD_IN_PROGRESS'], []])
    fixture.replica.replicate()
    fixture.world.time.turn()
    expect(late).toEqual([2])
  })

  test('handles a waiting request before a marker that may end its transaction', () => {
    const fixture = new CounterFixture()
    fixture.replica.refusal = ErrorCode.NOT_ENOUGH_REPLICAS
    fixture.coordinator.replicaChanged(fixture.replica)
    fixture.send('add', 'a', { waitsForLoading: true })
    fixture.world.time.pass(10)
    fixture.replica.refusal = ErrorCode.NONE
    const marker = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, raisedEpoch: false, commit: false }
    const atMarker: unknown[] = []
    fixture.replica.transactions.end = () => void atMarker.push(fixture.machines[0]?.values.get('a'))
    fixture.coordinator.shardAt(0)?.endTransaction(marker, () => {})
    expect(atMarker).toEqual([1])
  })

  test('does not use records before they are committed', () => {
    const fixture = new CounterFixture()
    appendOld(fixture.replica, ['a', '1'])
    fixture.replica.highWatermark = 0
    fixture.load()
    fixture.world.time.pass(60_000)
    expect(fixture.send('get', 'a')).toEqual(['COORDINATOR_LOAD_IN_PROGRESS'])
    fixture.replica.replicate()
    expect(fixture.send('get', 'a')).toEqual([1])
  })

  test('repeats the replay when the log cannot be read', () => {
    const fixture = new CounterFixture()
    appendOld(fixture.replica, ['a', '1'])
    fixture.replica.readErrors = 2
    fixture.load()
    expect(fixture.send('get', 'a')).toEqual(['COORDINATOR_LOAD_IN_PROGRESS'])
    fixture.world.time.pass(1000)
    expect(fixture.send('get', 'a')).toEqual([1])
  })
})

describe('a request', () => {
  test('is decided at once, but its response waits until the records are committed', () => {
    const fixture = replicated()
    const add = fixture.send('add', 'a')
    expect(fixture.machines[0]?.values.get('a')).toBe(1)
    fixture.world.time.turn()
    expect([written(fixture.replica), add]).toEqual([['a=1'], []])
    fixture.replica.replicate()
    expect(add).toEqual([1])
  })

  test('that only reads waits for earlier records of the same id, but not for those of others', () => {
    const fixture = replicated()
    fixture.send('add', 'a')
    const [same, other] = [fixture.send('get', 'a'), fixture.send('get', 'b')]
    fixture.world.time.turn()
    expect([same, other]).toEqual([[], [0]])
    fixture.replica.replicate()
    expect(same).toEqual([1])
  })

  test('can be answered by a later one', () => {
    const fixture = new CounterFixture().load()
    const waiting = fixture.send('await', 'a')
    fixture.world.time.pass(1000)
    expect(waiting).toEqual([])
    fixture.send('add', 'a', { by: 7 })
    fixture.world.time.turn()
    expect(waiting).toEqual([7])
  })

  test('fails with an error that clients retry if its records are not committed in time', () => {
    const fixture = replicated()
    const add = fixture.send('add', 'a')
    fixture.world.time.pass(5001)
    expect(add).toEqual(['COORDINATOR_NOT_AVAILABLE'])
    fixture.replica.replicate()
    expect([add, fixture.send('get', 'a')]).toEqual([['COORDINATOR_NOT_AVAILABLE'], [1]])
  })

  test('that writes is refused while the log accepts no records; one that reads is answered', () => {
    const fixture = new CounterFixture().load()
    fixture.replica.refusal = ErrorCode.NOT_ENOUGH_REPLICAS
    expect([fixture.send('add', 'a'), fixture.send('get', 'a')]).toEqual([['COORDINATOR_NOT_AVAILABLE'], [0]])
    expect(fixture.machines).toHaveLength(1)
  })
})

describe('the records of one decision', () => {
  test('are one batch', () => {
    const fixture = new CounterFixture().load()
    fixture.send('add', 'a')
    fixture.send('add', 'b')
    fixture.world.time.pass(LIFETIME_MS)
    expect(written(fixture.replica)).toEqual(['a=1', 'b=1', 'a=null', 'b=null'])
    expect(fixture.replica.batches).toHaveLength(3)
  })
})

describe('after a failure', () => {
  test('of an append the state is discarded and loaded again from the log', () => {
    const fixture = new CounterFixture().load()
    fixture.send('add', 'a')
    fixture.world.time.turn()
    fixture.replica.appendError = ErrorCode.NOT_ENOUGH_REPLICAS
    const [add, waiting] = [fixture.send('add', 'a'), fixture.send('await', 'b')]
    fixture.world.time.turn()
    expect([add, waiting]).toEqual([['COORDINATOR_NOT_AVAILABLE'], ['COORDINATOR_NOT_AVAILABLE']])
    expect(fixture.send('get', 'a')).toEqual(['COORDINATOR_LOAD_IN_PROGRESS'])
    fixture.replica.appendError = ErrorCode.NONE
    fixture.world.time.pass(1000)
    expect([fixture.machines.length, fixture.send('get', 'a')]).toEqual([2, [1]])
  })

  test('of one append the log is read only when all others have ended', () => {
    const fixture = replicated()
    fixture.send('add', 'a')
    fixture.world.time.turn()
    fixture.replica.appendError = ErrorCode.NOT_ENOUGH_REPLICAS
    fixture.send('add', 'a')
    fixture.world.time.turn()
    fixture.replica.appendError = ErrorCode.NONE
    fixture.world.time.pass(5000)
    expect(fixture.machines).toHaveLength(1)
    fixture.replica.replicate()
    fixture.world.time.pass(1000)
    expect([fixture.machines.length, fixture.send('get', 'a')]).toEqual([2, [1]])
  })

  test('of the state machine the request fails with UNKNOWN_SERVER_ERROR and the state is loaded again', () => {
    const fixture = new CounterFixture().load()
    fixture.send('add', 'a')
    fixture.world.time.turn()
    expect(fixture.send('crash', 'a')).toEqual(['UNKNOWN_SERVER_ERROR'])
    fixture.world.time.pass(1000)
    expect(fixture.send('get', 'a')).toEqual([1])
  })
})

describe('when this broker is no longer leader', () => {
  test('open requests fail once with NOT_COORDINATOR, and no timer is left', () => {
    const fixture = replicated()
    const [add, waiting] = [fixture.send('add', 'a'), fixture.send('await', 'b')]
    fixture.world.time.turn()
    fixture.loseLeadership()
    fixture.replica.replicate()
    fixture.world.time.pass(60_000)
    expect([add, waiting, fixture.send('get', 'a')]).toEqual([
      ['NOT_COORDINATOR'],
      ['NOT_COORDINATOR'],
      ['NOT_COORDINATOR'],
    ])
    expect(fixture.world.time.pendingTimers).toBe(0)
  })

  test('loading stops', () => {
    const fixture = new CounterFixture()
    appendOld(fixture.replica, ['a', '1'])
    fixture.replica.readsFromDisk = true
    fixture.coordinator.replicaChanged(fixture.replica)
    fixture.loseLeadership()
    fixture.world.time.pass(1000)
    expect([...fixture.coordinator.shards()]).toEqual([])
    expect(fixture.machines[0]?.values.size).toBe(0)
  })

  test('and becomes leader again in a later epoch, the state comes from the log', () => {
    const fixture = new CounterFixture().load()
    fixture.send('add', 'a')
    fixture.world.time.turn()
    const waiting = fixture.send('await', 'a')
    fixture.replica.leaderEpoch++
    fixture.load()
    expect([waiting, fixture.machines.length, fixture.send('get', 'a')]).toEqual([['NOT_COORDINATOR'], 2, [1]])
  })
})

test('a removed entry leaves a tombstone, so that the compacted log gives the same state', () => {
  const fixture = new CounterFixture().load()
  fixture.send('add', 'a', { by: 3 })
  fixture.send('add', 'b')
  fixture.send('add', 'a', { by: -3 })
  fixture.world.time.turn()
  expect(written(fixture.replica)).toEqual(['a=3', 'b=1', 'a=null'])
  const compacted = new CounterFixture()
  appendOld(compacted.replica, ['b', '1'], ['a', null])
  compacted.load()
  expect(compacted.machines[0]?.values).toEqual(fixture.machines[0]?.values)
})

describe('the timer', () => {
  test('calls the state machine when something is due, also after loading', () => {
    const fixture = new CounterFixture()
    appendOld(fixture.replica, ['a', '1'])
    fixture.load()
    fixture.world.time.pass(LIFETIME_MS - 20)
    expect(fixture.send('get', 'a')).toEqual([1])
    fixture.world.time.pass(20)
    expect(fixture.send('get', 'a')).toEqual([0])
    expect(written(fixture.replica)).toEqual(['a=1', 'a=null'])
  })

  test('can make the coordinator act once the records are committed', () => {
    const fixture = replicated()
    fixture.send('add', 'a')
    fixture.world.time.turn()
    fixture.replica.replicate()
    fixture.world.time.pass(LIFETIME_MS)
    expect([written(fixture.replica), fixture.expired]).toEqual([['a=1', 'a=null'], []])
    fixture.replica.replicate()
    expect(fixture.expired).toEqual(['a'])
  })

  test.each<[string, (fixture: CounterFixture, isBlocked: boolean) => void]>([
    [
      'the log accepts no records',
      ({ replica }, isBlocked) => (replica.refusal = isBlocked ? ErrorCode.NOT_ENOUGH_REPLICAS : 0),
    ],
    ['the broker is not serving', (fixture, isBlocked) => (fixture.isServing = !isBlocked)],
  ])('waits while %s', (_, block) => {
    const fixture = new CounterFixture().load()
    fixture.send('add', 'a')
    fixture.world.time.turn()
    block(fixture, true)
    fixture.world.time.pass(2 * LIFETIME_MS)
    expect(fixture.machines[0]?.values.get('a')).toBe(1)
    block(fixture, false)
    fixture.world.time.pass(250)
    expect(fixture.machines[0]?.values.get('a')).toBeUndefined()
  })
})

describe('the coordinator', () => {
  test('creates its topic when it is first needed', () => {
    const fixture = new CounterFixture()
    fixture.broker.image.topics.clear()
    expect(fixture.send('get', 'a')).toEqual(['COORDINATOR_NOT_AVAILABLE'])
    expect(fixture.broker.controller.requests).toHaveLength(1)
  })

  test('keeps the shard of a recreated topic when the old replica ends', () => {
    const fixture = new CounterFixture().load()
    const replica = fixture.newReplica(fixture.replica.topicId)
    fixture.coordinator.replicaChanged(replica)
    fixture.replica.role = 'none'
    fixture.coordinator.replicaChanged(fixture.replica)
    fixture.world.time.pass(10)
    expect(fixture.send('get', 'a')).toEqual([0])
  })
})

test('the runtime does not depend on any kind of coordinator', () => {
  const directory = join(import.meta.dirname, '../../../src/coordinators/runtime')
  const sources = readdirSync(directory).map((name) => readFileSync(join(directory, name), 'utf8'))
  expect(sources.join('\n')).not.toMatch(/from '(@millrace\/(groups|transactions)|\.\.\/[a-z])/)
})
