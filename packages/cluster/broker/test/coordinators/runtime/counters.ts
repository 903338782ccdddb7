import {
  type CoordinatorMachine,
  type CoordinatorRecord,
  type Decision,
  DecisionBuilder,
  ErrorCode,
  errorName,
  type Reply,
  type StateBudgets,
  type Uuid,
} from '@millrace/base'
import type { CoordinatorBudget } from '../../../src/coordinators/runtime/coordinator-budget.ts'
import { StateLedgers } from '../../../src/state-ledgers.ts'
import { CoordinatorRuntime } from '../../../src/coordinators/runtime/coordinator-runtime.ts'
import { FakeBroker } from '../../../../kafka-api/test/fake-broker.ts'
import { type TestWorld, testWorld } from '@millrace/sim-world'
import { logRecord, TestReplica } from './test-replica.ts'

export const TOPIC = '__counters'
/** A counter is removed when nothing was added to it for this time. */
export const LIFETIME_MS = 10_000

/** `add` responds with the new value and `get` with the current value. `await` responds when the value next changes. */
export interface CounterRequest {
  readonly kind: 'add' | 'get' | 'await' | 'crash'
  readonly id: string
  readonly by?: number
  readonly reply: Reply<number>
}

interface Counter {
  readonly id: string
  readonly value: number | null
}

const text = new TextDecoder()

/** A minimal coordinator state machine that stores named counters. A counter that is 0 is not stored. */
export class Counters implements CoordinatorMachine<CounterRequest> {
  readonly values = new Map<string, number>()
  private readonly dueMs = new Map<string, number>()
  /** Called when the removal of an old counter is committed. */
  private readonly expired: Reply<string>
  private readonly waiting = new Map<string, Reply<number>[]>()

  constructor(expired: Reply<string>) {
    this.expired = expired
  }

  replay(key: Uint8Array, value: Uint8Array | null): void {
    this.apply({ id: text.decode(key), value: value === null ? null : Number(text.decode(value)) })
  }

  loaded(nowMs: number): Decision {
    for (const id of this.values.keys()) this.dueMs.set(id, nowMs + LIFETIME_MS)
    return this.decision()
  }

  handle({ kind, id, by = 0, reply }: CounterRequest, nowMs: number): Decision {
    if (kind === 'crash') throw new Error('a bug')
    const decision = this.decision()
    const waiting = this.waiting.get(id) ?? []
    if (kind === 'await') {
      this.waiting.set(id, [...waiting, reply])
      return decision
    }
    if (kind === 'add') {
      const sum = (this.values.get(id) ?? 0) + by
      this.dueMs.set(id, nowMs + LIFETIME_MS)
      decision.record({ id, value: sum === 0 ? null : sum })
      for (const other of waiting) decision.respond(id, other, sum)
      this.waiting.delete(id)
    }
    decision.respond(id, reply, this.values.get(id) ?? 0)
    return decision
  }

  remove(ids: readonly string[]): Decision {
    const decision = this.decision()
    for (const id of ids) decision.record({ id, value: null })
    return decision
  }

  isReadOnly({ kind }: CounterRequest): boolean {
    return kind === 'get'
  }

  tick(nowMs: number): Decision {
    const decision = this.decision()
    for (const [id, dueMs] of this.dueMs) {
      if (dueMs > nowMs) continue
      decision.record({ id, value: null })
      decision.respond(id, this.expired, id)
    }
    return decision
  }

  get nextDueMs(): number {
    return Math.min(...this.dueMs.values())
  }

  private decision(): DecisionBuilder<Counter> {
    return new DecisionBuilder(encode, (record) => this.apply(record))
  }

  private apply({ id, value }: Counter): void {
    if (value !== null) this.values.set(id, value)
    else {
      this.values.delete(id)
      this.dueMs.delete(id)
    }
  }
}

function encode({ id, value }: Counter): CoordinatorRecord {
  return logRecord(id, value === null ? null : String(value))
}

export const COUNTER_BYTES = 10_000

/** A negative counter counts as being in use. */
const BUDGET: CoordinatorBudget<CounterRequest, Counters> = {
  kind: 'groups',
  error: ErrorCode.GROUP_MAX_SIZE_REACHED,
  usedBytes: ({ values }) => values.size * COUNTER_BYTES,
  count: ({ values }) => values.size,
  claim: () => null,
  pruning: {
    idOf: (key) => text.decode(key),
    isInUse: (_key, value) => Number(text.decode(value)) < 0,
    idle: ({ values }) => [...values].filter(([, value]) => value > 0).map(([id]) => [id, 0] as const),
    remove: (machine, ids) => machine.remove(ids),
  },
}

/** The outcomes that a request received, each a value or an error name. There must never be more than one. */
export type Outcomes = (number | string)[]

/** A counter coordinator on a broker with a single internal partition, in virtual time. */
export class CounterFixture {
  readonly world: TestWorld = testWorld()
  readonly broker = new FakeBroker(this.world)
  readonly coordinator: CoordinatorRuntime<CounterRequest, Counters>
  readonly replica: TestReplica
  /** Every state machine that has been created. */
  readonly machines: Counters[] = []
  /** Counters whose removal is committed. */
  readonly expired: string[] = []
  isServing = true

  readonly ledgers: StateLedgers

  constructor(stateBudgets: Partial<StateBudgets> = {}) {
    const { world, broker } = this
    const ledgers = (this.ledgers = new StateLedgers({ log: world.log, clock: world.clock, stateBudgets }))
    const { config, image, controller } = broker
    this.replica = this.newReplica()
    this.coordinator = new CoordinatorRuntime(
      { world, config, image, controller, ledgers, serving: () => this.isServing },
      {
        topic: { name: TOPIC, partitions: 1, replicas: 1, segmentBytes: 1024 * 1024 },
        budget: BUDGET,
        commitTimeoutMs: 5000,
        partitionOf: () => 0,
        createMachine: () => {
          const machine = new Counters((id) => this.expired.push(id))
          this.machines.push(machine)
          return machine
        },
      },
    )
  }

  /** Creates or recreates the topic, and returns its replica. */
  newReplica(id?: Uuid): TestReplica {
    if (id !== undefined) this.broker.image.topics.delete(id)
    return new TestReplica(this.world, this.broker.image.addTopic(TOPIC, [{}]), 0)
  }

  /** Makes the broker the leader, and loads the partition. */
  load(): this {
    this.coordinator.replicaChanged(this.replica)
    this.world.time.pass(10)
    return this
  }

  loseLeadership(): void {
    this.replica.role = 'follower'
    const topic = this.broker.image.topicByName(TOPIC)
    if (topic === null) throw new Error('the topic is missing')
    const partitions = topic.partitions.map((partition) => ({ ...partition, leader: 2 }))
    this.broker.image.topics.set(topic.id, { ...topic, partitions })
    this.coordinator.replicaChanged(this.replica)
  }

  send(kind: CounterRequest['kind'], id: string, { by = 1, waitsForLoading = false } = {}): Outcomes {
    const outcomes: Outcomes = []
    const failed = (error: ErrorCode): void => void outcomes.push(errorName(error))
    const shard = this.coordinator.shardFor(id)
    if (typeof shard === 'number') failed(shard)
    else
      shard.submit<number>(id, {
        waitsForLoading,
        request: (reply) => ({ kind, id, by, reply }),
        completed: (value) => void outcomes.push(value),
        failed,
      })
    return outcomes
  }
}
