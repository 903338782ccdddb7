import { ErrorCode, type Steps, ZERO_UUID } from '@millrace/base'
import { DirectNetwork, memoryWorld, MemoryLogger, type KillableWorld, killableWorld } from '@millrace/runtime'
import {
  AlterConfigsApi,
  AlterPartitionReassignmentsApi,
  type Api,
  CreatePartitionsApi,
  DeleteTopicsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
} from '@millrace/protocol'
import type { BrokerFrame } from '@millrace/rpc'
import { decode, encodeToBytes, type Schema } from '@millrace/codec'
import { afterEach, describe, expect, it } from 'vitest'
import type { MetadataDelta } from '../../src/controller-link/metadata-delta.ts'
import type { MembershipEvents } from '../../src/controller-link/membership-events.ts'
import { Membership } from '../../src/controller-link/membership.ts'
import { brokerCounters } from '../../src/metrics.ts'
import { PartitionLogger } from '../../src/partition-logger.ts'
import type { ForwardRequest } from '../../src/types.ts'
import { eventually, JumpingClock, SETTINGS, sleep } from '../cluster.ts'
import { FakeController } from '../fake-controller.ts'
import { brokerConfig } from '../broker-config.ts'

class Member implements MembershipEvents {
  readonly clock = new JumpingClock()
  readonly log = new MemoryLogger()
  readonly changes: MetadataDelta[] = []
  readonly events: string[] = []
  readonly learned: string[] = []
  readonly process: KillableWorld
  readonly membership: Membership

  constructor(network: DirectNetwork, controllers: readonly string[], clusterId: string | null = null) {
    const { log, clock } = this
    this.process = killableWorld(memoryWorld({ name: 'b1', network, log, clock }))
    const fatal = (_code: string, cause: unknown): never => void this.events.push(String(cause)) as never
    const world = { ...this.process.world, fatal }
    const config = brokerConfig(1, {
      clusterId,
      clusterIdLearned: (id) => void this.learned.push(id),
      controllers: controllers.map((host, at) => ({ id: 100 + at, address: { host, port: 1 } })),
      logDirs: [{ path: '/data', directoryId: 'AAAAAAAAAAAAAAAAAAAAAw' }],
      ...SETTINGS,
    })
    this.membership = new Membership({
      world,
      config,
      counters: brokerCounters(),
      partitionLogger: new PartitionLogger(log, () => {}),
      schedule: () => world.timers.endOfTurn(() => this.membership.alterRequests.flush()),
    })
    const disks = { damaged: [], offlineDirectories: () => [], fullDirectories: () => [], generations: () => [] }
    this.membership.connect(disks, this)
  }

  *imageChanged(changes: MetadataDelta): Steps {
    this.changes.push(changes)
    yield
  }

  epochLost(): void {
    this.events.push('epoch lost')
  }

  registrationFailed(error: Error): void {
    this.events.push(error.message)
  }

  handoversRequested(): void {}

  mayShutDown(): void {
    this.events.push('may shut down')
  }

  /** Simulates a process pause longer than the session timeout. Returns whether the broker may still serve. */
  pause(): boolean {
    this.clock.jump(3_000)
    return this.membership.serving()
  }

  forward(timeoutMs = 2_000): Promise<[ErrorCode, Uint8Array | null]> {
    return this.send({ apiKey: 19, apiVersion: 7, body: Uint8Array.of(1, 2), timeoutMs })
  }

  send(some: Omit<ForwardRequest, 'clientId'>): Promise<[ErrorCode, Uint8Array | null]> {
    const request = { ...some, clientId: 'me' }
    return new Promise((resolve) =>
      this.membership.forward(request, (error, body) => resolve([error, body && Uint8Array.from(body)])),
    )
  }
}

/** Executes a DeleteTopics request as a controller would. */
function carriedOut(
  controller: FakeController,
  { apiVersion, body }: Extract<BrokerFrame, { kind: 'forward' }>,
): { error: number; body: Uint8Array } {
  const { topics } = decode(DeleteTopicsApi.request, apiVersion, body)
  const results = controller.decide({ kind: 'deleteTopics', topics })
  const responses = results.map(({ error, message, ...topic }) => ({
    ...topic,
    errorCode: error,
    errorMessage: message,
  }))
  return { error: 0, body: encodeToBytes(DeleteTopicsApi.response, apiVersion, { throttleTimeMs: 0, responses }) }
}

/** The requests that modify an existing topic and identify it only by name. */
const byName: readonly [string, Api, (topic: string) => unknown][] = [
  ['AlterConfigs', AlterConfigsApi, (resourceName) => configs({ resourceName, configs: [] })],
  ['IncrementalAlterConfigs', IncrementalAlterConfigsApi, (resourceName) => configs({ resourceName, configs: [] })],
  [
    'CreatePartitions',
    CreatePartitionsApi,
    (name) => ({ topics: [{ name, count: 2, assignments: null }], timeoutMs: 1, validateOnly: false }),
  ],
  [
    'ElectLeaders',
    ElectLeadersApi,
    (topic) => ({ electionType: 0, topicPartitions: [{ topic, partitions: [0] }], timeoutMs: 1 }),
  ],
  [
    'AlterPartitionReassignments',
    AlterPartitionReassignmentsApi,
    (name) => ({
      timeoutMs: 1,
      allowReplicationFactorChange: true,
      topics: [{ name, partitions: [{ partitionIndex: 0, replicas: [1] }] }],
    }),
  ],
]

function configs(topic: { readonly resourceName: string; readonly configs: readonly [] }): unknown {
  return { resources: [{ resourceType: 2, ...topic }], validateOnly: false }
}

const members: Member[] = []

function member(network: DirectNetwork, controllers: readonly string[], clusterId: string | null = null): Member {
  const made = new Member(network, controllers, clusterId)
  members.push(made)
  made.membership.start(-1)
  made.membership.ready()
  return made
}

function kinds(controller: FakeController): BrokerFrame['kind'][] {
  return controller.received.map(({ kind }) => kind)
}

afterEach(() => {
  for (const made of members.splice(0)) made.process.die()
})

/** Starts a controller and a broker with the topics `again` and `once`. */
async function withTopics(): Promise<{ readonly controller: FakeController; readonly made: Member }> {
  const network = new DirectNetwork()
  const controller = new FakeController({ name: 'c0', network })
  const made = member(network, ['c0'])
  await eventually(() => expect(made.membership.fenced).toBe(false))
  for (const name of ['again', 'once']) controller.createTopic(name, [[1]])
  await eventually(() => expect(made.membership.image.topics.size).toBe(2))
  return { controller, made }
}

describe('a broker and its controller', () => {
  it('begin with a registration, from which the broker learns its cluster id', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership, learned } = member(network, ['c0'])
    await eventually(() => expect(membership.applied).toBe(true))
    expect(membership.brokerEpoch).toBe(controller.image.brokers.get(1)?.epoch)
    expect(learned).toEqual([membership.image.clusterId])
    await eventually(() => expect(membership.fenced).toBe(false))
    await eventually(() => expect(kinds(controller).filter((kind) => kind === 'heartbeat').length).toBeGreaterThan(5))
    expect(kinds(controller)[0]).toBe('register')
    expect(kinds(controller).filter((kind) => kind === 'register').length).toBe(1)
    expect(membership.controllerId).toBe(100)
  })

  it('of different clusters refuse each other', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { events, membership } = member(network, ['c0'], 'AAAAAAAAAAAAAAAAAAAABA')
    await eventually(() => expect(events[0]).toMatch('belongs to cluster'))
    expect(membership.applied).toBe(false)
    expect(controller.image.brokers.get(1)?.fenced).toBe(true)
  })

  it('find each other if some nodes are down, and others name the controller', async () => {
    const network = new DirectNetwork()
    const first = new FakeController({ name: 'c1', network })
    const second = new FakeController({ name: 'c2', network })
    first.notLeader = { leaderId: 102, term: 5 }
    second.term = 5
    const { membership } = member(network, ['c0', 'c1', 'c2'])
    await eventually(() => expect(membership.controllerId).toBe(102))
    expect(kinds(first)).toEqual(['register'])
  })

  it('disconnect if the controller has an older term than the broker knows', async () => {
    const network = new DirectNetwork()
    const old = new FakeController({ name: 'c0', network })
    const other = new FakeController({ name: 'c1', network })
    other.notLeader = { leaderId: -1, term: 9 }
    const { membership } = member(network, ['c0', 'c1'])
    await eventually(() => expect(kinds(old).filter((kind) => kind === 'register').length).toBeGreaterThan(1))
    expect(membership.controllerId).toBe(-1)
    old.term = 9
    await eventually(() => expect(membership.controllerId).toBe(100))
  })

  it('do not reconnect without a delay if two nodes name each other as the controller', async () => {
    const network = new DirectNetwork()
    const one = new FakeController({ name: 'c0', network })
    const two = new FakeController({ name: 'c1', network })
    one.notLeader = { leaderId: 101, term: 3 }
    two.notLeader = { leaderId: 100, term: 3 }
    const { membership } = member(network, ['c0', 'c1'])
    await sleep(300)
    expect(one.received.length + two.received.length).toBeLessThan(30)
    one.notLeader = null
    one.term = 4
    await eventually(() => expect(membership.controllerId).toBe(100))
  })

  it('follow redirects again after each delay', async () => {
    const network = new DirectNetwork()
    const standby = new FakeController({ name: 'c0', network })
    const named = new FakeController({ name: 'c1', network })
    standby.notLeader = { leaderId: 101, term: 3 }
    named.notLeader = { leaderId: -1, term: 3 }
    member(network, ['c0', 'c1'])
    await eventually(() => expect(standby.received.length).toBeGreaterThan(8))
    // The named node is tried in its own turn, and once more for each redirect.
    expect(named.received.length).toBeGreaterThanOrEqual(2 * (standby.received.length - 1))
  })

  it('disconnect if the controller does not answer, and connect again later', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership, log } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    const epoch = membership.brokerEpoch
    controller.mute = true
    await eventually(() => expect(membership.controllerId).toBe(-1))
    expect(log.lines.some(({ event }) => event.startsWith('controller does not respond to heartbeats'))).toBe(true)
    controller.mute = false
    await eventually(() => expect(membership.controllerId).toBe(100))
    expect(membership.brokerEpoch).toBe(epoch)
    expect(membership.applied).toBe(true)
  })

  it('continue the metadata after a reconnect, without a second snapshot', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership, changes } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    controller.dropAll()
    controller.createTopic('t', [[1]])
    await eventually(() => expect(membership.image.topicByName('t')).not.toBeNull())
    expect(changes.filter(({ all }) => all).length).toBe(1)
    const registers = controller.received.filter((frame) => frame.kind === 'register')
    expect(registers.map(({ appliedIndex }) => appliedIndex > 0)).toEqual([false, true])
  })

  it('use a snapshot if an entry cannot be decoded', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership, log } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    const session = controller.sessions.get(1)
    const { ControllerFrame } = await import('@millrace/rpc')
    const entries = [
      { index: membership.image.index + 1, term: 1, payload: Uint8Array.of(255, 255, 255), compressed: false },
    ]
    session?.stream.send(ControllerFrame.encode({ kind: 'records', entries, committedIndex: 0, lost: null }))
    await eventually(() => expect(log.lines.some(({ event }) => event.startsWith('cannot decode metadata'))).toBe(true))
    controller.createTopic('t', [[1]])
    await eventually(() => expect(membership.image.topicByName('t')).not.toBeNull())
    const registers = controller.received.filter((frame) => frame.kind === 'register')
    expect(registers.at(-1)?.appliedIndex).toBe(-1)
  })

  it('reconnect after an invalid frame', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    controller.sessions.get(1)?.stream.send(Uint8Array.of(255, 1, 2))
    await eventually(() => expect(kinds(controller).filter((kind) => kind === 'register').length).toBe(2))
    await eventually(() => expect(membership.controllerId).toBe(100))
  })

  it('log why a registration is refused, and try again if the error is retriable', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    controller.refuse = {
      error: ErrorCode.DUPLICATE_BROKER_REGISTRATION,
      message: 'a broker 1 is alive',
      retriable: true,
    }
    const { membership, log, events } = member(network, ['c0'])
    await eventually(() =>
      expect(log.lines.filter(({ event }) => event.startsWith('registration refused')).length).toBeGreaterThan(1),
    )
    expect(events).toEqual([])
    controller.refuse = { ...controller.refuse, retriable: false }
    await eventually(() => expect(events[0]).toMatch('a broker 1 is alive (DUPLICATE_BROKER_REGISTRATION)'))
    controller.refuse = null
    await eventually(() => expect(membership.applied).toBe(true))
  })

  it("disconnect permanently if the controller has lacked the broker's metadata for a session timeout", async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership, clock, events } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    controller.refuse = { error: ErrorCode.INCONSISTENT_CLUSTER_ID, message: 'restored', retriable: false }
    controller.dropAll()
    await eventually(() => {
      clock.jump(SETTINGS.sessionTimeoutMs)
      expect(events[0]).toMatch('has metadata that the controllers lack')
    })
    expect(controller.received.findLast((frame) => frame.kind === 'register')?.appliedTerm).toBe(controller.term)
  })

  it('stop a running broker whose cluster was recovered from another node', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership, events } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    controller.isRecovered = true
    controller.dropAll()
    await eventually(() => expect(events[0]).toMatch('The cluster of this node was replaced'))
  })

  it('register again if the controller has another epoch for the broker', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership, events } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    const before = membership.brokerEpoch
    controller.decide({ kind: 'unregisterBroker', brokerId: 1 })
    await eventually(() => expect(events).toContain('epoch lost'))
    await eventually(() => expect(membership.applied).toBe(true))
    expect(membership.brokerEpoch).toBeGreaterThan(before)
  })
})

describe('a broker that was paused', () => {
  it('serves again after a heartbeat that was sent after the pause, not after an answer to an earlier one', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const paused = member(network, ['c0'])
    const { membership } = paused
    await eventually(() => expect(membership.fenced).toBe(false))
    expect(membership.serving()).toBe(true)
    // Hold back some heartbeats, so that they are sent before the pause but answered after it.
    network.cut('b1', 'c0', 'silent')
    await sleep(100)
    expect(paused.pause()).toBe(false)
    network.heal('b1', 'c0')
    await eventually(() => expect(membership.serving()).toBe(true))
    expect(controller.sessions.size).toBe(1)
  })

  it('serves again after a registration that was sent after the pause', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const paused = member(network, ['c0'])
    const { membership } = paused
    await eventually(() => expect(membership.fenced).toBe(false))
    controller.dropAll()
    await eventually(() => expect(membership.controllerId).toBe(-1))
    expect(paused.pause()).toBe(false)
    await eventually(() => expect(membership.serving()).toBe(true))
  })

  it('neither serves nor calls offsets out of range while metadata of the controller is still on its way', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const paused = member(network, ['c0'])
    const { membership } = paused
    await eventually(() => expect(membership.fenced).toBe(false))
    controller.holdsMetadata = true
    controller.notLeader = { leaderId: -1, term: 1 }
    controller.dropAll()
    controller.createTopic('t', [[1]])
    await eventually(() => expect(membership.controllerId).toBe(-1))
    expect(paused.pause()).toBe(false)
    const heartbeats = (): number => controller.received.filter(({ kind }) => kind === 'heartbeat').length
    const before = heartbeats()
    controller.notLeader = null
    await eventually(() => expect(heartbeats()).toBeGreaterThan(before + 2))
    expect(membership.outOfRangeCheck.errorFor({ touch: () => {} })).not.toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
    expect(membership.serving()).toBe(false)
    controller.holdsMetadata = false
    controller.createTopic('u', [[1]])
    await eventually(() => expect(membership.serving()).toBe(true))
  })
})

describe('a forwarded request', () => {
  it('is answered when this broker has applied the decision', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const made = member(network, ['c0'])
    await eventually(() => expect(made.membership.fenced).toBe(false))
    controller.onForward = ({ body, clientId, apiKey }) => {
      expect([apiKey, clientId, [...body]]).toEqual([19, 'me', [1, 2]])
      // Delay the metadata, so that it reaches the broker after the response.
      const sent = controller.sessions.get(1) as { sent: number }
      const before = sent.sent
      sent.sent = Number.MAX_SAFE_INTEGER
      controller.createTopic('t', [[1]])
      sent.sent = before
      setTimeout(() => controller.createTopic('later', [[1]]), 60)
      return { error: 0, body: Uint8Array.of(9) }
    }
    const answer = await made.forward()
    expect(answer).toEqual([ErrorCode.NONE, Uint8Array.of(9)])
    expect(made.membership.image.topicByName('t')).not.toBeNull()
  })

  it('waits for a controller, and for the next one if that resigns', async () => {
    const network = new DirectNetwork()
    const made = member(network, ['c0'])
    const answer = made.forward()
    await sleep(30)
    const controller = new FakeController({ name: 'c0', network })
    let asked = 0
    controller.onForward = () => {
      if (++asked > 1) return { error: 0, body: Uint8Array.of(7) }
      setTimeout(() => controller.dropAll(), 5)
      return { error: ErrorCode.NOT_CONTROLLER, body: new Uint8Array() }
    }
    expect(await answer).toEqual([ErrorCode.NONE, Uint8Array.of(7)])
    expect(asked).toBe(2)
  })

  it('gets its answer if the broker stops before the metadata arrive', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const made = member(network, ['c0'])
    await eventually(() => expect(made.membership.fenced).toBe(false))
    controller.onForward = () => {
      setTimeout(() => made.membership.end(), 20)
      return { error: ErrorCode.NONE, body: Uint8Array.of(5), index: 1_000 }
    }
    expect(await made.forward()).toEqual([ErrorCode.NONE, Uint8Array.of(5)])
  })

  it.each([1, 5, 6])('does not delete a topic that was recreated in the meantime (version %i)', async (apiVersion) => {
    const { controller, made } = await withTopics()
    controller.onForward = (frame) => carriedOut(controller, frame)
    controller.notLeader = { leaderId: -1, term: 1 }
    controller.dropAll()
    await eventually(() => expect(made.membership.connected).toBe(false))
    const names = ['again', 'once', 'never']
    const topics = names.map((name) => ({ name, topicId: ZERO_UUID }))
    const request = apiVersion < 6 ? { topics: [], topicNames: names } : { topics, topicNames: [] }
    const body = encodeToBytes(DeleteTopicsApi.request, apiVersion, { ...request, timeoutMs: 5_000 })
    const answer = made.send({ apiKey: DeleteTopicsApi.key, apiVersion, body, timeoutMs: 5_000 })
    controller.deleteTopic('again')
    const id = controller.createTopic('again', [[1]])
    controller.notLeader = null
    const [error, response] = await answer
    expect(error).toBe(ErrorCode.NONE)
    const { responses } = decode(DeleteTopicsApi.response, apiVersion, response ?? new Uint8Array())
    expect(responses.map(({ name, errorCode }) => [name, errorCode])).toEqual([
      ['again', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
      ['once', ErrorCode.NONE],
      ['never', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    ])
    expect([...controller.image.topics.keys()]).toEqual([id])
  })

  it('deletes nothing after a delay if it gives both a name and an ID', async () => {
    const { controller, made } = await withTopics()
    controller.onForward = (frame) => carriedOut(controller, frame)
    controller.notLeader = { leaderId: -1, term: 1 }
    controller.dropAll()
    await eventually(() => expect(made.membership.connected).toBe(false))
    const ids = [...controller.image.topics.keys()]
    const topics = [{ name: 'once', topicId: controller.image.topicByName('again')?.id ?? ZERO_UUID }]
    const body = encodeToBytes(DeleteTopicsApi.request, 6, { topics, topicNames: [], timeoutMs: 30_000 })
    const answer = made.send({ apiKey: DeleteTopicsApi.key, apiVersion: 6, body, timeoutMs: 30_000 })
    controller.notLeader = null
    const { responses } = decode(DeleteTopicsApi.response, 6, (await answer)[1] ?? new Uint8Array())
    expect(responses.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.INVALID_REQUEST])
    expect([...controller.image.topics.keys()]).toEqual(ids)
  })

  it.each([
    [4, ''],
    [5, 'User:alice'],
  ])(
    'deletes topics after a delay without returning an error that its client does not know (version %i)',
    async (apiVersion, sent) => {
      const network = new DirectNetwork()
      const made = member(network, ['c0'])
      const topics = { topics: [], topicNames: ['t'], timeoutMs: 5_000 }
      const body = encodeToBytes(DeleteTopicsApi.request, apiVersion, topics)
      const request = { apiKey: DeleteTopicsApi.key, apiVersion, principal: 'User:alice', body, timeoutMs: 5_000 }
      const answer = made.send(request)
      const controller = new FakeController({ name: 'c0', network })
      const principals: string[] = []
      controller.onForward = (frame) => {
        principals.push(frame.principal)
        return carriedOut(controller, frame)
      }
      expect((await answer)[0]).toBe(ErrorCode.NONE)
      // Check the forwarded principal, because it decides whether a quota applies.
      expect(principals).toEqual([sent])
    },
  )

  it.each(byName)('does not change a topic that was recreated in the meantime (%s)', async (_, api, request) => {
    const { controller, made } = await withTopics()
    const carried: string[] = []
    const text = (body: Uint8Array): string => new TextDecoder().decode(body)
    controller.onForward = ({ apiKey, body }) => {
      if (apiKey === api.key) carried.push(text(body).includes('again') ? 'again' : 'once')
      return { error: 0, body: new Uint8Array() }
    }
    controller.notLeader = { leaderId: -1, term: 1 }
    controller.dropAll()
    await eventually(() => expect(made.membership.connected).toBe(false))
    const [, apiVersion] = api.versions
    const send = (name: string): Promise<[ErrorCode, Uint8Array | null]> => {
      const body = encodeToBytes(api.request as Schema<unknown>, apiVersion, request(name))
      return made.send({ apiKey: api.key, apiVersion, body, timeoutMs: 30_000 })
    }
    const answers = Promise.all(['again', 'once', 'never'].map(send))
    controller.deleteTopic('again')
    controller.createTopic('again', [[1]])
    controller.notLeader = null
    expect((await answers).map(([error]) => error)).toEqual([
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      ErrorCode.NONE,
      ErrorCode.NONE,
    ])
    expect(carried).toEqual(['once', 'once'])
  })

  it('gets NOT_CONTROLLER if there was no controller in time, and REQUEST_TIMED_OUT if one may have decided', async () => {
    const network = new DirectNetwork()
    const made = member(network, ['c0'])
    expect(await made.forward(50)).toEqual([ErrorCode.NOT_CONTROLLER, null])
    const controller = new FakeController({ name: 'c0', network })
    await eventually(() => expect(made.membership.fenced).toBe(false))
    expect(await made.forward(50)).toEqual([ErrorCode.REQUEST_TIMED_OUT, null])
    const lost = made.forward(5_000)
    await sleep(20)
    controller.dropAll()
    expect(await lost).toEqual([ErrorCode.REQUEST_TIMED_OUT, null])
  })
})

describe('a quarantined replica', () => {
  it('is reported to every new controller until it is out of ISR and ELR', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    const topicId = controller.createTopic('t', [[1]])
    membership.quarantines.report({
      topicId,
      partition: 0,
      reason: 'rot',
      partitionEpoch: 0,
      blank: false,
      hasNotLed: false,
      revokesAcks: false,
    })
    await eventually(() => expect(controller.partition('t').isr).toEqual([]))
    controller.dropAll()
    await eventually(() => expect(controller.received.filter(({ kind }) => kind === 'quarantined').length).toBe(2))
    membership.quarantines.done(topicId, 0)
    controller.dropAll()
    await sleep(200)
    expect(controller.received.filter(({ kind }) => kind === 'quarantined').length).toBe(2)
  })

  it('is reported once for each partition epoch', async () => {
    const network = new DirectNetwork()
    const controller = new FakeController({ name: 'c0', network })
    const { membership } = member(network, ['c0'])
    await eventually(() => expect(membership.fenced).toBe(false))
    const topicId = controller.createTopic('t', [[1]])
    const report = { topicId, partition: 0, reason: 'rot', blank: false, hasNotLed: false, revokesAcks: false }
    for (const partitionEpoch of [7, 7, 0]) membership.quarantines.report({ ...report, partitionEpoch })
    await eventually(() => expect(controller.partition('t').isr).toEqual([]))
    const reports = controller.received.flatMap((frame) => (frame.kind === 'quarantined' ? frame.partitions : []))
    expect(reports.map(({ partitionEpoch }) => partitionEpoch)).toEqual([7, 0])
  })
})
