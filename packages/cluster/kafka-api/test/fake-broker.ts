import { ErrorCode, LONG_MAX } from '@millrace/base'
import type { Clock, World } from '@millrace/base'
import { BrokerFailures, ProducerBudget, ProducerIdBlocks, StateLedgers } from '@millrace/broker'
import type { BrokerConfig, BrokerContext, ControllerLink, ForwardRequest, Groups, Replicas } from '@millrace/broker'
import { BufferPool } from '../src/fetch/buffer-pool.ts'
import { FetchSessionCache, sessionSlots } from '../src/fetch/fetch-session-cache.ts'
import { FakeImage } from './fake-image.ts'
import { FakeSharePartitions } from './fake-share-partitions.ts'
import { FakeTransactions } from './fake-transactions.ts'
import { FakeReplica } from './fake-replica.ts'
import { brokerConfig } from '../../broker/test/broker-config.ts'

/** A controller whose responses the test sets. */
export class FakeController implements ControllerLink {
  controllerId = 2
  readonly brokerEpoch = 1
  readonly requests: ForwardRequest[] = []
  /** The next block of producer ids, or null to make the request fail. */
  producerIds: { readonly first: number; readonly count: number } | null = null
  answer: (request: ForwardRequest) => { error: ErrorCode; body: Uint8Array | null } = () => ({
    error: ErrorCode.NOT_CONTROLLER,
    body: null,
  })
  private readonly world: World

  constructor(world: World) {
    this.world = world
  }

  forward(request: ForwardRequest, done: (error: ErrorCode, body: Uint8Array | null) => void): void {
    this.requests.push({ ...request, body: Uint8Array.from(request.body) })
    this.world.timers.after(1000, () => {
      const { error, body } = this.answer(request)
      done(error, body)
    })
  }

  allocateProducerIds(done: (error: ErrorCode, first: number, count: number) => void): void {
    const { producerIds } = this
    this.world.timers.after(1000, () => {
      if (producerIds === null) done(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, -1, 0)
      else done(ErrorCode.NONE, producerIds.first, producerIds.count)
    })
  }
}

/** A broker that coordinates no groups. */
const NO_GROUPS: Groups = {
  isStarting: () => false,
  prepareShareState: () => true,
  submit: ({ failed }) => {
    failed(ErrorCode.NOT_COORDINATOR)
    return () => {}
  },
  submitInTransaction: ({ failed }) => {
    failed(ErrorCode.NOT_COORDINATOR)
    return () => {}
  },
  partitionOf: () => 17,
  coordinatorPartition: () => null,
  list: () => [],
  view: () => ErrorCode.COORDINATOR_NOT_AVAILABLE,
  views: () => [],
}

const NO_SHARE_OFFSETS: BrokerContext['shareOffsets'] = {
  describe: (keys, done) =>
    done(keys.map(() => ({ error: ErrorCode.COORDINATOR_NOT_AVAILABLE, startOffset: -1, leaderEpoch: -1, lag: -1 }))),
}

/** A cluster without `__share_group_state`. */
const NO_SHARE_STATES: BrokerContext['shareStates'] = {
  isAvailable: () => false,
  create: (_key, _startOffset, done) => done(ErrorCode.COORDINATOR_NOT_AVAILABLE, null),
  reset: (_key, _startOffset, done) => done(ErrorCode.COORDINATOR_NOT_AVAILABLE, null),
  restore: (_key, _state, done) => done(ErrorCode.COORDINATOR_NOT_AVAILABLE, null),
  delete: (_key, done) => done(ErrorCode.COORDINATOR_NOT_AVAILABLE, null),
  summary: (_key, done) => done(ErrorCode.COORDINATOR_NOT_AVAILABLE, null),
  read: (_key, _leaderEpoch, done) => done(ErrorCode.COORDINATOR_NOT_AVAILABLE, null),
  write: (_key, _state, done) => done(ErrorCode.COORDINATOR_NOT_AVAILABLE, null),
}

export class FakeBroker implements BrokerContext {
  readonly integrity: BrokerContext['integrity'] = {
    verify: () => ({ errorCode: ErrorCode.NONE, errorMessage: null, partitions: [] }),
    status: () => ({
      intervalMs: 0,
      oldestCheckAgeMs: 0,
      repairedSegments: 0,
      damagedSegments: 0,
      retiredLogs: 0,
      damaged: [],
      repaired: [],
    }),
  }
  readonly erasures: BrokerContext['erasures'] = {
    erase: async () => ({ errorCode: ErrorCode.NONE, errorMessage: null, keepsTombstones: false }),
    describe: async () => [],
    filter: (_log, batch) => batch,
  }
  checkpoint = (done: (error: null) => void): void => done(null)
  readonly demotedFollowers = (): [] => []
  readonly load = { lag: { shareOf: () => 0 }, counters: { stalls: 0, stalledUs: 0 }, disks: [] }
  readonly remoteSizes = (): null => null
  readonly world: World
  readonly config: BrokerConfig
  readonly image = new FakeImage()
  readonly controller: FakeController
  groups: Groups = NO_GROUPS
  shareOffsets = NO_SHARE_OFFSETS
  shareStates = NO_SHARE_STATES
  readonly transactions = new FakeTransactions()
  readonly producerIds: ProducerIdBlocks
  readonly sharePartitions: FakeSharePartitions
  /** A pool that overwrites returned buffers, so that any use after release fails the test. */
  readonly buffers: BufferPool
  readonly fetchSessions: FetchSessionCache
  readonly ledgers: StateLedgers
  readonly producerBudget: ProducerBudget
  readonly failures: BrokerFailures
  readonly clock: Clock
  readonly brokerId = 1
  /** Whether the broker is connected to the active controller. */
  connected = true
  private readonly local = new Map<string, FakeReplica>()

  constructor(world: World, properties: Readonly<Record<string, string>> = {}, change: Partial<BrokerConfig> = {}) {
    this.world = world
    this.ledgers = new StateLedgers(world)
    this.producerBudget = new ProducerBudget(world, this.ledgers)
    this.controller = new FakeController(world)
    this.producerIds = new ProducerIdBlocks(this.controller)
    this.fetchSessions = new FetchSessionCache(world, sessionSlots(new Map(Object.entries(properties))))
    this.buffers = new BufferPool(world.clock, { onReturn: (buffer) => buffer.fill(0xdd) })
    this.config = brokerConfig(1, { properties: new Map(Object.entries(properties)), ...change })
    this.image.addBroker(1)
    this.clock = world.clock
    this.sharePartitions = new FakeSharePartitions(world)
    this.failures = new BrokerFailures(this)
  }

  /** Creates a topic whose partitions are all on this broker. */
  topic(name: string, partitions = 1): FakeReplica[] {
    const topic = this.image.addTopic(
      name,
      Array.from({ length: partitions }, () => ({})),
    )
    return topic.partitions.map(({ partition }) => {
      const replica = new FakeReplica(this.world, topic, partition)
      this.local.set(`${name}-${partition}`, replica)
      return replica
    })
  }

  readonly replicas: Replicas = {
    find: (topic, partition) => {
      const found = this.local.get(`${topic}-${partition}`)
      if (found !== undefined) return found
      const known = this.image.topicByName(topic)?.partitions[partition]
      return known === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.NOT_LEADER_OR_FOLLOWER
    },
    findById: (id, partition) => {
      const topic = this.image.topics.get(id)
      return topic === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : this.replicas.find(topic.name, partition)
    },
    isCreatingLeader: () => false,
    all: () => this.local.values(),
    directories: () => [
      {
        path: '/data/a',
        usableBytes: 1000,
        totalBytes: LONG_MAX,
        error: ErrorCode.NONE,
        replicas: [...this.local.values()],
        inactive: [],
        isCordoned: false,
        isFull: false,
      },
      {
        path: '/data/b',
        usableBytes: -1,
        totalBytes: -1,
        error: ErrorCode.KAFKA_STORAGE_ERROR,
        replicas: [],
        inactive: [],
        isCordoned: false,
        isFull: false,
      },
    ],
  }

  readonly logDirMoves: BrokerContext['logDirMoves'] = {
    alter: (targets, done) =>
      done(targets.map(({ path }) => (path === '/data/a' ? ErrorCode.NONE : ErrorCode.LOG_DIR_NOT_FOUND))),
    futureReplicas: () => [],
  }
}
