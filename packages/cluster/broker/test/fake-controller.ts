import { type Clock, ErrorCode, type Peers, type PeerStream } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import {
  type RequestOf,
  type ResponseOf,
  createControllerMachine,
  encodeBatch,
  type MetadataRecord,
  type RequestKind,
} from '@millrace/metadata'
import { BrokerFrame, type ControllerAddress, ControllerFrame, Hello, REPLACED } from '@millrace/rpc'
import { ClockReadings } from '../../controller/src/clock-readings.ts'
import { UNCHANGED } from '../../metadata/test/unchanged.ts'

export const CLUSTER = 'MkU3OEVBNTcwNTJENDM2Qg'
const TERM = 1

type FrameOf<K extends BrokerFrame['kind']> = Extract<BrokerFrame, { kind: K }>

interface Session {
  readonly stream: PeerStream
  brokerId: number
  brokerEpoch: number
  sent: number
}

export interface FakeControllerOptions {
  readonly name: string
  readonly network: { peers(name: string): Peers }
  /** Without a clock, the controller sends no clock readings to brokers, like earlier releases. */
  readonly clock?: Clock
  readonly properties?: ReadonlyMap<string, string>
}

interface PartitionChange {
  readonly leader?: number
  readonly isr?: readonly number[]
  readonly elr?: readonly number[]
  readonly recovering?: boolean
}

/**
 * A controller without Raft: it runs the real state machine and commits each change at once. Tests can make it delay
 * responses or reject requests.
 */
export class FakeController {
  readonly name: string
  readonly machine
  readonly sessions = new Map<number, Session>()
  /** All frames that the controller has received. */
  readonly received: BrokerFrame[] = []
  /** While true, the controller sends no responses. */
  mute = false
  /** The frames queued behind a simulated long-running operation, or null if the controller is not busy. */
  private busy: [Session, BrokerFrame][] | null = null
  /** While true, metadata entries are withheld, as on a slow connection. They are sent with the next decision. */
  holdsMetadata = false
  /** Ignores reports of quarantined replicas. */
  deaf = false
  /** Set to false to simulate an older controller that cannot assign log directories. */
  assignsDirectories = true
  /** If true, the leader epoch is not bumped for a quarantined follower, as in earlier releases. */
  keepsAcks = false
  /** Refuses registrations with this error. */
  isRecovered = false
  refuse: { error: number; message: string; retriable: boolean } | null = null
  /** If set, registrations are redirected to this controller. */
  notLeader: { leaderId: number; term: number } | null = null
  term = TERM
  /** Handles forwarded requests. The response's index defaults to that of the last decision. */
  onForward: ((frame: FrameOf<'forward'>) => { error: number; body: Uint8Array; index?: number } | null) | null = null
  /** Called for each ISR change request. Return 'ignore' to make the controller drop the request. */
  onAlter: ((frame: FrameOf<'alterPartitions'>) => 'ignore' | null) | null = null
  private readonly entries: { index: number; payload: Uint8Array }[] = []
  private index = 0
  private readonly clocks: ClockReadings | null

  /** The controller list that is sent to brokers. */
  controllers: readonly ControllerAddress[] = []

  constructor(options: FakeControllerOptions) {
    this.name = options.name
    this.clocks = options.clock === undefined ? null : new ClockReadings(options.clock, 100)
    const properties = options.properties ?? new Map([['default.replication.factor', '1']])
    this.machine = createControllerMachine({ random: new SeededRandom(options.name), properties })
    this.decide({ kind: 'formCluster', clusterId: CLUSTER })
    options.network.peers(options.name).listen(
      { host: options.name, port: 1 },
      (hello, lane, stream) => {
        const from = Hello.decode(hello)
        if (lane !== 'control' || from.purpose !== 'broker') return { refused: 'not for a controller' }
        if (this.isRecovered) return { refused: REPLACED }
        const session: Session = { stream, brokerId: from.nodeId, brokerEpoch: -1, sent: -1 }
        return {
          hello: Hello.encode({ ...from, nodeId: 100, clusterId: CLUSTER }),
          handler: {
            opened: () => {},
            frame: (bytes) => this.take(session, BrokerFrame.decode(bytes)),
            drained: () => {},
            closed: () => {
              if (this.sessions.get(session.brokerId) === session) this.sessions.delete(session.brokerId)
            },
          },
        }
      },
      () => {},
    )
  }

  get image() {
    return this.machine.image
  }

  /** Makes and commits a decision, and sends it to all brokers. */
  decide<K extends RequestKind>(request: RequestOf<K>): ResponseOf<K> {
    const { records, response, handovers = [] } = this.machine.handle(request, 0)
    this.commit(records)
    for (const session of this.sessions.values()) {
      const own = handovers.filter(({ leader }) => leader === session.brokerId)
      if (own.length > 0) this.send(session, { kind: 'handOver', handovers: own })
    }
    return response
  }

  commit(records: readonly MetadataRecord[]): void {
    if (records.length === 0) return
    this.index++
    for (const record of records) this.machine.replay(record, this.index)
    this.entries.push({ index: this.index, payload: encodeBatch(records) })
    for (const session of this.sessions.values()) this.push(session)
  }

  fence(brokerId: number): void {
    const broker = this.image.brokers.get(brokerId)
    if (broker !== undefined) this.decide({ kind: 'fenceBroker', brokerId, brokerEpoch: broker.epoch })
  }

  createTopic(
    name: string,
    assignments: readonly (readonly number[])[],
    configs: Readonly<Record<string, string>> = {},
  ): string {
    const [created] = this.decide({
      kind: 'createTopics',
      validateOnly: false,
      topics: [
        {
          name,
          partitions: -1,
          replicationFactor: -1,
          assignments: assignments.map((replicas, partition) => ({ partition, replicas })),
          configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
        },
      ],
    })
    if (created === undefined || created.error !== ErrorCode.NONE) throw new Error(`topic ${name}: ${created?.message}`)
    return created.topicId
  }

  deleteTopic(name: string): void {
    this.decide({ kind: 'deleteTopics', topics: [{ name, topicId: 'AAAAAAAAAAAAAAAAAAAAAA' }] })
  }

  /** The partition as committed. */
  partition(topic: string, partition = 0) {
    const found = this.image.topicByName(topic)?.partitions[partition]
    if (found === undefined) throw new Error(`no ${topic}-${partition}`)
    return found
  }

  /** Changes a partition without the checks of a real controller, to reach rare states quickly. */
  force(topic: string, change: PartitionChange): void {
    this.commit([this.partitionChange(topic, change)])
  }

  partitionChange(topic: string, change: PartitionChange): MetadataRecord {
    const now = this.partition(topic)
    const { topicId, partition } = now
    return {
      name: 'partitionChange',
      value: {
        topicId,
        partition,
        leader: change.leader ?? now.leader,
        leaderEpoch: now.leaderEpoch + (change.leader === undefined ? 0 : 1),
        partitionEpoch: now.partitionEpoch + 1,
        leaderRecovery: change.recovering === true ? 1 : 0,
        ...UNCHANGED,
        isr: change.isr ?? null,
        elr: change.elr ?? null,
      },
    }
  }

  /** Tells all brokers that the controller has lost its connection to the given brokers. */
  notifyLost(brokers: readonly number[]): void {
    for (const session of this.sessions.values())
      this.send(session, { kind: 'records', entries: [], committedIndex: this.index, lost: { brokers } })
  }

  /** Makes the controller busy, so that all further requests are queued. */
  beginLongDecision(): void {
    this.busy = []
  }

  /** Sends a keep-alive to each broker that has a queued request. */
  keepAlive(): void {
    for (const session of new Set(this.busy?.map(([waiting]) => waiting)))
      this.send(session, { kind: 'records', entries: [], committedIndex: this.index, lost: null })
  }

  endLongDecision(): void {
    const waiting = this.busy ?? []
    this.busy = null
    for (const [session, frame] of waiting) this.handle(session, frame)
  }

  /** Closes all streams, like a controller that loses its leadership. */
  dropAll(): void {
    for (const { stream } of this.sessions.values()) stream.close('not the leader any more')
    this.sessions.clear()
  }

  private take(session: Session, frame: BrokerFrame): void {
    this.received.push(frame)
    if (this.busy === null) this.handle(session, frame)
    else this.busy.push([session, frame])
  }

  private handle(session: Session, frame: BrokerFrame): void {
    if (this.mute) return
    if (this.notLeader !== null) return this.send(session, { kind: 'notLeader', ...this.notLeader })
    switch (frame.kind) {
      case 'register':
        return this.register(session, frame)
      case 'heartbeat':
        return this.heartbeat(session, frame)
      case 'alterPartitions':
        return this.alter(session, frame)
      case 'quarantined': {
        if (this.deaf) return
        const { brokerId, brokerEpoch } = session
        const partitions = frame.partitions.map((report) =>
          this.keepsAcks ? { ...report, revokesAcks: false } : report,
        )
        this.decide({ kind: 'quarantine', brokerId, brokerEpoch, partitions })
        return
      }
      case 'allocateProducerIds': {
        const { brokerId, brokerEpoch } = session
        const { error, first, count } = this.decide({ kind: 'allocateProducerIds', brokerId, brokerEpoch })
        return this.send(session, { kind: 'producerIds', requestId: frame.requestId, error, first, count })
      }
      case 'commitTiers': {
        const errors = this.decide({ ...frame, brokerId: session.brokerId })
        return this.send(session, { kind: 'tiersReply', requestId: frame.requestId, errors, index: this.index })
      }
      case 'forward': {
        const answer = this.onForward?.(frame) ?? null
        if (answer !== null)
          this.send(session, { kind: 'forwardReply', requestId: frame.requestId, index: this.index, ...answer })
      }
    }
  }

  private register(session: Session, frame: FrameOf<'register'>): void {
    if (this.refuse !== null) return this.send(session, { kind: 'registrationRefused', ...this.refuse })
    const answer = this.decide({
      kind: 'registerBroker',
      brokerId: frame.brokerId,
      incarnationId: frame.incarnationId,
      rack: frame.rack,
      endpoints: frame.listeners,
      directories: frame.directories,
      offlineDirectories: frame.offlineDirectories,
      offlinePaths: frame.offlinePaths,
      flushMode: frame.flushMode,
      protocolVersion: frame.version,
      previousBrokerEpoch: frame.previousBrokerEpoch,
      damaged: frame.damaged,
      generations: frame.generations,
      disks: frame.disks,
      nextProducerId: frame.nextProducerId,
      previousIsLive: false,
    })
    if (answer.error !== ErrorCode.NONE)
      return this.send(session, {
        kind: 'registrationRefused',
        error: answer.error,
        message: answer.message ?? '',
        retriable: false,
      })
    session.brokerEpoch = answer.brokerEpoch ?? this.index
    this.decide({ kind: 'locateTier', brokerId: frame.brokerId, location: frame.tierLocation })
    session.sent = frame.appliedIndex
    this.send(session, { kind: 'registered', brokerEpoch: session.brokerEpoch, clusterId: CLUSTER, term: this.term })
    this.sessions.set(session.brokerId, session)
    if (frame.appliedIndex < 0) this.pushSnapshot(session)
    this.push(session)
  }

  private heartbeat(session: Session, frame: FrameOf<'heartbeat'>): void {
    const { brokerId } = session
    const { brokerEpoch, appliedIndex, wantFence, wantShutdown } = frame
    const { offlineDirectories, offlinePaths, fullDirectories } = frame
    const answer = this.decide({
      kind: 'heartbeat',
      brokerId,
      brokerEpoch,
      appliedIndex,
      wantFence,
      wantShutdown,
      checkedLeaderships: frame.checkedLeaderships,
      offlineDirectories,
      offlinePaths,
      fullDirectories,
    })
    this.decide({ kind: 'reportGenerations', brokerId, brokerEpoch, generations: frame.generations })
    if (frame.disks !== null && this.assignsDirectories && !this.deaf)
      this.decide({ ...frame.disks, kind: 'reportDisks', brokerId, brokerEpoch })
    if (frame.missingAtLeaders.length > 0)
      this.decide({ kind: 'replaceLeaders', brokerId, brokerEpoch, missing: frame.missingAtLeaders })
    const leads = [...this.image.partitionsOf(brokerId)].some(({ leader }) => leader === brokerId)
    const mayShutDown = answer.shuttingDown && !leads
    const { error, fenced } = answer
    const reply = { brokerEpoch, error, fenced, mayShutDown, committedIndex: this.index }
    this.clocks?.record(brokerId, frame.clock)
    const clocks = this.clocks?.report(this.image) ?? null
    this.send(session, {
      kind: 'heartbeatReply',
      assignsDirectories: true,
      ...reply,
      clocks,
      controllers: this.controllers,
    })
  }

  private alter(session: Session, frame: FrameOf<'alterPartitions'>): void {
    if (this.onAlter?.(frame) === 'ignore') return
    const { brokerId } = session
    const items = this.decide({ kind: 'alterPartitions', brokerId, brokerEpoch: frame.brokerEpoch, items: frame.items })
    this.send(session, { kind: 'alterReply', items })
  }

  private pushSnapshot(session: Session): void {
    const whole = this.machine.snapshot()
    const half = Math.floor(whole.length / 2)
    const common = { kind: 'snapshot', index: this.index, term: this.term, compressed: false } as const
    this.send(session, { ...common, data: whole.slice(0, half), last: false })
    this.send(session, { ...common, data: whole.slice(half), last: true })
    session.sent = this.index
  }

  private push(session: Session): void {
    const entries = this.entries
      .filter(({ index }) => index > session.sent)
      .map((entry) => ({ ...entry, term: this.term, compressed: false }))
    if (entries.length === 0 || this.holdsMetadata) return
    session.sent = this.index
    this.send(session, { kind: 'records', entries, committedIndex: this.index, lost: null })
  }

  private send(session: Session, frame: ControllerFrame): void {
    session.stream.send(ControllerFrame.encode(frame))
  }
}
