import { createControllerMachine, encodeBatch, createImage } from '@millrace/metadata'
import { SeededRandom } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { ReplicationThrottle } from '../../src/replication/replication-throttle.ts'
import type { SendSession } from '../../src/replication/send-session.ts'
import { ThrottledReplicas } from '../../src/replicas/throttled-replicas.ts'

const list = (text: string, side: 'leader' | 'follower' = 'leader'): ThrottledReplicas | null =>
  ThrottledReplicas.of(new Map([[`${side}.replication.throttled.replicas`, text]]), side)

describe('a list of throttled replicas', () => {
  it('has pairs of partition and broker, or all', () => {
    expect(list('0:1, 3:2')?.has(0, 1)).toBe(true)
    expect(list('0:1, 3:2')?.has(3, 2)).toBe(true)
    expect(list('0:1, 3:2')?.has(3, 1)).toBe(false)
    expect(list(' * ')?.has(7, 9)).toBe(true)
  })

  it.each(['', 'none', ' '])('may be empty: %j', (text) => expect(list(text)).toBeNull())
})

/**
 * Creates broker 1's throttle and its session to follower 3 for partition 0. Broker 3 also copies another partition
 * from broker 2.
 */
function throttle(rates: Record<string, Record<string, string>>, text = '*') {
  const machine = createControllerMachine({ random: new SeededRandom('throttle'), properties: new Map() })
  const image = createImage()
  const commit = (records: ReturnType<typeof machine.handle>['records']): void => {
    for (const record of records) machine.replay(record, image.index + 1)
    image.apply(image.index + 1, encodeBatch(records))
  }
  const decide = (request: Parameters<typeof machine.handle>[0]): void => {
    const { records } = machine.handle(request, 0)
    commit(records)
  }
  decide({ kind: 'formCluster', clusterId: 'c' })
  for (const brokerId of [1, 2, 3]) {
    const id = `${'A'.repeat(20)}${brokerId}w`
    decide({
      kind: 'registerBroker',
      brokerId,
      incarnationId: id,
      rack: null,
      endpoints: [{ name: 'PEER', host: 'h', port: 1, securityProtocol: 'PLAINTEXT' }],
      directories: [id],
      flushMode: 'fsync',
      protocolVersion: 1,
      previousBrokerEpoch: -1,
      damaged: [],
      generations: [],
      previousIsLive: false,
    })
    const alive = { wantFence: false, wantShutdown: false, offlineDirectories: [] }
    decide({ kind: 'heartbeat', brokerId, brokerEpoch: image.index, appliedIndex: image.index, ...alive })
  }
  const lists = ['leader', 'follower'].map((side) => ({ name: `${side}.replication.throttled.replicas`, value: text }))
  const assignments = [[1], [2]].map((replicas, partition) => ({ partition, replicas }))
  const topic = { name: 't', partitions: -1, replicationFactor: -1, assignments, configs: lists }
  decide({ kind: 'createTopics', validateOnly: false, topics: [topic] })
  const to = (partition: number, replicas: number[]) => ({ topic: 't', partition, replicas })
  decide({ kind: 'alterReassignments', mayChangeFactor: true, partitions: [to(0, [1, 3]), to(1, [2, 3])] })
  const set = (name: string, settings: Record<string, string>): void => {
    const operations = Object.entries(settings).map(([key, value]) => ({ name: key, operation: 'set' as const, value }))
    decide({ kind: 'incrementalAlterConfigs', validateOnly: false, resources: [{ kind: 4, name, operations }] })
  }
  for (const [name, settings] of Object.entries(rates)) set(name, settings)
  const clock = { nowUs: 1_000_000, monotonicUs: () => clock.nowUs, wallMs: () => 0 }
  const replica = {
    partition: 0,
    machine: { isr: [1], enoughReplicas: true },
    settings: { throttledLeaders: list(text), throttledFollowers: list(text, 'follower') },
  }
  const session = { replica, brokerId: 3 } as unknown as SendSession
  const counters = { producedBytes: 0 }
  return {
    throttle: new ReplicationThrottle({ clock, counters, image, brokerId: 1 }),
    counters,
    session,
    clock,
    replica,
    set,
    image,
    commit,
    decide,
  }
}

const LEADER = 'leader.replication.throttled.rate'
const FOLLOWER = 'follower.replication.throttled.rate'

describe('a throttle', () => {
  it('allows a batch of any size while bytes are left, and then waits until the debt is paid', () => {
    const { throttle: one, session, clock } = throttle({ '1': { [LEADER]: '1000' } })
    expect(one.waitUs(session)).toBe(0)
    expect(one.sent(session, 1500)).toBe(true)
    expect(one.waitUs(session)).toBe(500_000)
    clock.nowUs += 499_000
    expect(one.waitUs(session)).toBe(1_000)
    clock.nowUs += 1_000
    expect(one.waitUs(session)).toBe(0)
  })

  it('saves the bytes of at most one second', () => {
    const { throttle: one, session, clock } = throttle({ '1': { [LEADER]: '1000' } })
    one.sent(session, 1)
    clock.nowUs += 60_000_000
    one.waitUs(session)
    one.sent(session, 2000)
    expect(one.waitUs(session)).toBe(1_000_000)
  })

  it('divides the rate of a follower between the leaders that send to it', () => {
    const { throttle: one, session, clock } = throttle({ '3': { [FOLLOWER]: '1000' } })
    one.waitUs(session)
    one.sent(session, 501)
    expect(one.waitUs(session)).toBe(2_000)
    clock.nowUs += 1_002_000
    one.waitUs(session)
    one.sent(session, 750)
    expect(one.waitUs(session)).toBe(500_000)
  })

  it('prefers the rate of one broker to that of all, and applies a new rate at once', () => {
    const { throttle: one, session, set } = throttle({ '': { [LEADER]: '1' }, '1': { [LEADER]: '1000000' } })
    one.sent(session, 500_000)
    expect(one.waitUs(session)).toBe(0)
    set('1', { [LEADER]: '10' })
    one.sent(session, 20)
    expect(one.waitUs(session)).toBe(1_000_000)
    set('1', { [LEADER]: '9223372036854775807' })
    expect(one.waitUs(session)).toBe(0)
  })

  it('does not apply to replicas that are in sync or not listed', () => {
    const named = throttle({ '1': { [LEADER]: '0' } })
    expect(named.throttle.waitUs(named.session)).toBe(1_000_000)
    named.replica.machine.isr.push(3)
    expect([named.throttle.waitUs(named.session), named.throttle.sent(named.session, 9)]).toEqual([0, false])
    const other = throttle({ '1': { [LEADER]: '0' }, '3': { [FOLLOWER]: '0' } }, '1:1,0:2')
    expect(other.throttle.waitUs(other.session)).toBe(0)
  })
})

describe('a demoted replica', () => {
  const MIB = 1024 * 1024

  function demoted() {
    const made = throttle({ '1': { [LEADER]: '0' } })
    const demotion = { stage: 'demoted', cause: 'network', sinceMs: 0, probationMs: 30_000 } as const
    made.decide({ kind: 'setDemotion', brokerIds: [3], demotion })
    Object.assign(made.replica, { image: { addingReplicas: [] } })
    made.replica.machine.isr.push(2)
    const follower = { brokerId: 3, joining: false, lagUs: 0 }
    Object.assign(made.replica.machine, { followers: [follower], followerLagUs: () => follower.lagUs })
    /** Returns the MiB that the replica gets in 10 s, if it can take 1,000 MiB/s and producers write 200 MiB/s. */
    const receivedMiB = (ack: { brokerId: number; delayUs: number; replica?: object } | null): number => {
      let received = 0
      for (let step = 0; step < 1_000; step++) {
        made.clock.nowUs += 10_000
        made.counters.producedBytes += 2 * MIB
        if (ack !== null) made.throttle.acked({ replica: made.replica, ...ack } as unknown as SendSession, ack.delayUs)
        for (let sent = 0; sent < 10 && made.throttle.waitUs(made.session) === 0; sent++, received++)
          made.throttle.sent(made.session, MIB)
      }
      return received
    }
    return { ...made, follower, receivedMiB }
  }
  const LATE = { brokerId: 2, delayUs: 100_000 }

  it('ignores throttle rates, and its own late acks', () => {
    expect(demoted().receivedMiB({ brokerId: 2, delayUs: 5_000 })).toBe(10_000)
    expect(demoted().receivedMiB({ brokerId: 3, delayUs: 900_000 })).toBe(10_000)
  })

  it('gains on the producers only slowly while the in-sync followers are late, whatever it got before', () => {
    const { receivedMiB } = demoted()
    receivedMiB(null)
    expect(receivedMiB(LATE) / 2_000).toBeCloseTo(1.5, 1)
  })

  it('is back at full speed soon after the in-sync followers have stopped acknowledging', () => {
    const { receivedMiB } = demoted()
    receivedMiB(LATE)
    expect(receivedMiB(null)).toBeGreaterThan(9_500)
  })

  it('is not paced by its own late acks in another partition, whose ISR needs it', () => {
    const { receivedMiB } = demoted()
    const replica = { machine: { isr: [1, 3] } }
    expect(receivedMiB({ brokerId: 3, delayUs: 900_000, replica })).toBe(10_000)
  })

  it.each([{ lagUs: 30_000_000 }, { joining: true }])('is not paced with %j', (state) => {
    const { receivedMiB, follower } = demoted()
    Object.assign(follower, state)
    expect(receivedMiB(LATE)).toBe(10_000)
  })

  it('is not paced if writes wait for it', () => {
    const { receivedMiB, replica } = demoted()
    replica.machine.enoughReplicas = false
    expect(receivedMiB(LATE)).toBe(10_000)
  })
})

describe('a move of the balancer', () => {
  function moving(from: number[]) {
    const made = throttle({}, '')
    const topicId = made.image.topicByName('t')?.id
    Object.assign(made.replica, { topicId })
    const stored = [0, 1].map((partition) => {
      const move = { topicId, partition, from, to: [3], sinceMs: 0 }
      return [`move/${topicId}/${partition}`, JSON.stringify(move)] as const
    })
    const record = ([name, value]: readonly [string, string]) =>
      ({ name: 'config', value: { resourceKind: 4, resourceName: 'balancer', name, value } }) as const
    made.commit([...stored, ['rate', '1000'] as const].map(record))
    return made
  }

  it('shares the rate of its target with the moves of other leaders', () => {
    const { throttle: one, session } = moving([1])
    expect(one.sent(session, 750)).toBe(true)
    expect(one.waitUs(session)).toBe(500_000)
  })

  it('does not share it with a move that copies nothing', () => {
    const { throttle: one, session, decide, image } = moving([1])
    decide({ kind: 'fenceBrokers', brokers: [{ brokerId: 2, brokerEpoch: image.brokers.get(2)?.epoch ?? -1 }] })
    one.sent(session, 750)
    expect(one.waitUs(session)).toBe(0)
  })

  it('does not slow down an old replica that catches up', () => {
    const { throttle: one, session } = moving([1, 3])
    expect(one.sent(session, 5000)).toBe(false)
  })
})
