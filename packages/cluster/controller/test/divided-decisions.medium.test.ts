import { ErrorCode, overrideLimits } from '@millrace/base'
import { decodeBatch, hasSplitDecisions } from '@millrace/metadata'
import { ElectLeadersApi, IncrementalAlterConfigsApi } from '@millrace/protocol'
import { PROTOCOL_VERSION } from '@millrace/rpc'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { Cluster, FakeBroker } from './cluster.ts'

const PARTITIONS = 24
const CURRENT = { version: PROTOCOL_VERSION }
const ELECT_ALL = { electionType: 0, topicPartitions: null, timeoutMs: 1000 }

let limits: Disposable
beforeEach(() => {
  limits = overrideLimits({ decisionPartitions: 4, undividedPartitions: 10, uncommittedParts: 1, displacedLeaders: 10 })
})
afterEach(() => limits[Symbol.dispose]())

type Three = [FakeBroker, FakeBroker, FakeBroker]

/** Creates three brokers, and a topic whose partitions all have these replicas. */
function large(replicas: readonly number[], properties = {}): { cluster: Cluster; brokers: Three } {
  const { cluster } = Cluster.led([], properties)
  const brokers = [1, 2, 3].map((id) => cluster.broker(id).join(CURRENT)) as Three
  for (const broker of brokers) broker.heartbeat()
  brokers[2].createTopic(
    't',
    Array.from({ length: PARTITIONS }, () => replicas),
  )
  brokers[2].heartbeat()
  return { cluster, brokers }
}

function leaders({ controller }: Cluster): readonly number[] {
  return controller.image.topicByName('t')?.partitions.map(({ leader }) => leader) ?? []
}

const all = (leader: number): readonly number[] => Array.from({ length: PARTITIONS }, () => leader)

/** Switches to manual commits, and commits `count` entries. */
function commitParts({ quorum, time }: Cluster, count: number): void {
  quorum.delayMs = null
  for (let part = 0; part < count; part++) {
    time.pass(1)
    quorum.commit()
  }
  time.pass(1)
}

/** Fails over to a new controller, and reconnects the `living` brokers to it. */
function failOver({ quorum, time }: Cluster, living: readonly FakeBroker[] = []): void {
  quorum.follow(null)
  time.pass(1)
  quorum.delayMs = 1
  quorum.lead()
  time.pass(50)
  for (const broker of living) {
    broker.open(CURRENT)
    broker.register(CURRENT)
  }
  time.pass(50)
}

describe('brokers that die together', () => {
  test('lose their leaderships once, by records that name no partition but the first', () => {
    const { cluster, brokers } = large([1, 2, 3])
    const before = cluster.quorum.entries.length
    // Keep broker 3 alive, so that only the other two sessions expire, in the same tick.
    for (let second = 0; second < 10; second++) {
      brokers[2].heartbeat()
      cluster.time.pass(1000)
    }
    const names = cluster.quorum.entries
      .slice(before)
      .map(({ payload }) => decodeBatch(payload).map(({ name }) => name))
    expect(names).toEqual([...Array.from({ length: 6 }, () => ['brokersLeave']), ['brokerChange', 'brokerChange']])
    expect(leaders(cluster)).toEqual(all(3))
    expect(cluster.partition('t', 23)).toMatchObject({ isr: [3], leaderEpoch: 1, partitionEpoch: 1 })
    expect(brokers[2].image.topicByName('t')?.partitions[23]).toEqual(cluster.partition('t', 23))
  })
})

describe('a controller that takes over in the middle of a decision', () => {
  test('elects the leaders that wait for a broker that has returned', () => {
    const { cluster, brokers } = large([1])
    brokers[0].heartbeat({ wantFence: true })
    cluster.quorum.delayMs = null
    brokers[0].sendHeartbeat()
    commitParts(cluster, 2)
    expect(leaders(cluster).filter((leader) => leader === 1)).toHaveLength(8)
    failOver(cluster, brokers)
    expect(leaders(cluster)).toEqual(all(1))
  })

  test('makes these elections even if another broker never connects', () => {
    const { cluster, brokers } = large([1])
    brokers[0].heartbeat({ wantFence: true })
    cluster.quorum.delayMs = null
    brokers[0].sendHeartbeat()
    commitParts(cluster, 2)
    failOver(cluster, [brokers[0]])
    for (let second = 0; second < 10; second++) {
      brokers[0].heartbeat()
      cluster.time.pass(1000)
    }
    expect(leaders(cluster)).toEqual(all(1))
  })

  test('resumes a fencing, so that it completes even if no single controller lasts long enough', () => {
    const { cluster } = large([1, 2, 3])
    const progress = Array.from({ length: 3 }, () => {
      cluster.quorum.delayMs = null
      cluster.time.pass(10_000)
      commitParts(cluster, 2)
      failOver(cluster)
      return leaders(cluster).filter((leader) => leader === -1).length
    })
    expect(progress).toEqual([8, 16, 24])
    cluster.time.pass(10_000)
    expect([...cluster.controller.image.brokers.values()].map(({ fenced }) => fenced)).toEqual([true, true, true])
    expect(cluster.partition('t')).toMatchObject({ leaderEpoch: 1, elr: [1, 2, 3] })
  })

  test('returns the leaderships to a broker that was not fenced after all', () => {
    const { cluster, brokers } = large([1])
    cluster.quorum.delayMs = null
    brokers[0].sendHeartbeat({ wantFence: true })
    commitParts(cluster, 2)
    expect(leaders(cluster).filter((leader) => leader === -1)).toHaveLength(8)
    failOver(cluster, brokers)
    expect(leaders(cluster)).toEqual(all(1))
    expect(cluster.partition('t')).toMatchObject({ leaderRecovery: 'recovered', lostToEpoch: 0 })
  })
})

describe('while a long decision is made', () => {
  test('a broker reconnects, receives messages from the controller, and gets the reply to its heartbeat afterwards', () => {
    const { cluster, brokers } = large([1, 2, 3])
    const [one, two] = brokers
    cluster.quorum.delayMs = null
    one.sendHeartbeat({ wantShutdown: true })
    two.break()
    two.open(CURRENT)
    two.register(CURRENT)
    commitParts(cluster, 1)
    expect(two.all('registered')).toHaveLength(2)
    const [frames, replies] = [two.frames.length, two.all('heartbeatReply').length]
    two.heartbeat()
    expect(two.frames.slice(frames)).toMatchObject([{ kind: 'records', entries: [] }])
    commitParts(cluster, 20)
    expect(two.all('heartbeatReply')).toHaveLength(replies + 1)
    expect(leaders(cluster)).toEqual(all(2))
  })

  test('a broker that starts receives messages from the controller until it is registered', () => {
    const { cluster, brokers } = large([1, 2, 3])
    cluster.quorum.delayMs = null
    brokers[0].sendHeartbeat({ wantShutdown: true })
    const started = cluster.broker(4)
    started.open(CURRENT)
    started.register(CURRENT)
    cluster.time.pass(3020)
    expect(started.frames).toMatchObject(Array.from({ length: 3 }, () => ({ kind: 'records', entries: [] })))
    // A controller that cannot confirm its leadership must stop sending keep-alives, so that the broker looks for
    // another controller.
    cluster.quorum.confirms = false
    cluster.time.pass(2000)
    expect(started.frames).toHaveLength(3)
    cluster.quorum.confirms = true
    commitParts(cluster, 20)
    expect(started.all('registered')).toHaveLength(1)
    const frames = started.frames.length
    cluster.time.pass(2000)
    expect(started.frames).toHaveLength(frames)
  })

  test('the heartbeat of a broker that dies meanwhile does not unfence it', () => {
    const { cluster, brokers } = large([1, 2, 3])
    const [one, two] = brokers
    two.heartbeat({ wantFence: true })
    cluster.quorum.delayMs = null
    one.sendHeartbeat({ wantShutdown: true })
    two.sendHeartbeat()
    two.break()
    commitParts(cluster, 20)
    expect(cluster.controller.image.brokers.get(2)?.fenced).toBe(true)
  })

  test('requests of clients wait up to a limit, and can be sent to the next controller', () => {
    using _small = overrideLimits({ waitingDecisionBytes: 8192 })
    const { cluster, brokers } = large([1, 2, 3])
    cluster.quorum.delayMs = null
    brokers[0].sendHeartbeat({ wantShutdown: true })
    brokers[2].frames.length = 0
    for (let request = 0; request < 20; request++) brokers[2].forward(ElectLeadersApi, 2, ELECT_ALL)
    const errors = (): readonly number[] => brokers[2].all('forwardReply').map(({ error }) => error)
    expect(errors().filter((error) => error === ErrorCode.REQUEST_TIMED_OUT)).toHaveLength(4)
    failOver(cluster)
    expect(errors().filter((error) => error === ErrorCode.NOT_CONTROLLER)).toHaveLength(16)
  })
})

describe('a request that turns out to be too large in a later turn', () => {
  const set = (name: string, value: string) => ({ name, configOperation: 0, value })
  const configs = [
    set('consumer.session.timeout.ms', '50000'),
    set('consumer.heartbeat.interval.ms', '5000'),
    set('share.auto.offset.reset', 'earliest'),
  ]
  const resources = [
    // This change visits every partition, which makes the request span several turns.
    { resourceType: 2, resourceName: 't', configs: [set('min.insync.replicas', '1')] },
    // Long group names make the entry too large, because every record repeats the name.
    ...Array.from({ length: 160 }, (_, at) => ({
      resourceType: 32,
      resourceName: `${at}`.padEnd(32_000, 'g'),
      configs,
    })),
  ]
  const alter = (broker: FakeBroker): number =>
    broker.forward(IncrementalAlterConfigsApi, 1, { resources, validateOnly: false }).error

  test('is rejected for good, and the brokers keep their sessions', () => {
    const { cluster, brokers } = large([1, 2, 3])
    expect(alter(brokers[2])).toBe(ErrorCode.POLICY_VIOLATION)
    expect(brokers.map(({ closed }) => closed)).toEqual([null, null, null])
    brokers[2].createTopic('next', [[1]])
    expect(cluster.partition('next').leader).toBe(1)
  })

  test('has an unknown outcome if parts of it were written, and is rejected when it is retried', () => {
    const { cluster, brokers } = large([1, 2], { 'min.insync.replicas': '2' })
    brokers[1].heartbeat({ wantFence: true })
    expect(alter(brokers[2])).toBe(ErrorCode.REQUEST_TIMED_OUT)
    cluster.time.pass(200)
    brokers[2].open(CURRENT)
    brokers[2].register(CURRENT)
    cluster.time.pass(20)
    expect(alter(brokers[2])).toBe(ErrorCode.POLICY_VIOLATION)
  })
})

describe('a broker that has caught up after a restart', () => {
  function returned(properties = {}): Cluster {
    const { cluster, brokers } = large([1, 2], properties)
    const [one, two] = brokers
    one.heartbeat({ wantFence: true })
    one.heartbeat()
    const isr = [one, two].map(({ id, epoch }) => ({ brokerId: id, brokerEpoch: epoch }))
    const items = (cluster.controller.image.topicByName('t')?.partitions ?? []).map((partition) => ({
      ...partition,
      requestId: 1,
      isr,
      resignsTo: [],
      successor: null,
    }))
    two.send({ kind: 'alterPartitions', brokerEpoch: two.epoch, items })
    cluster.time.pass(6000)
    expect(two.last('alterReply')?.items.map(({ error }) => error)).toEqual(all(ErrorCode.NONE))
    return cluster
  }

  test('leads its partitions again within seconds', () => {
    expect(leaders(returned())).toEqual(all(1))
  })

  test('waits for the interval that an operator has set', () => {
    expect(leaders(returned({ 'leader.imbalance.check.interval.seconds': '300' }))).toEqual(all(2))
  })
})

test('decisions are split once the cluster is large, which the log says once', () => {
  const { cluster, brokers } = Cluster.led([1])
  const broker = brokers[0] as FakeBroker
  expect(hasSplitDecisions(cluster.controller.image)).toBe(false)
  broker.createTopic(
    't',
    Array.from({ length: PARTITIONS }, () => [1]),
  )
  broker.heartbeat()
  expect(hasSplitDecisions(cluster.controller.image)).toBe(true)
  broker.heartbeat({ wantFence: true })
  expect(cluster.log.lines.filter(({ event }) => event.startsWith('the metadata has switched'))).toHaveLength(1)
})
