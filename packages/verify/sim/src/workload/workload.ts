import { Draw } from '@millrace/base'
import { Ledger, type Operation, type OperationKind, type TopicPartition } from '@millrace/history-checker'
import { type Incarnation, SimClock } from '@millrace/sim-world'
import { type SimEnv, type WorkloadContext, type Role, SimClient } from './client.ts'
import type { Workload } from './types.ts'
import { Admin } from './admin.ts'
import { Administrator, type AdminRequest } from './administrator.ts'
import { CompactedTopic } from './compacted/compacted-topic.ts'
import { LatestValues } from './compacted/latest-values.ts'
import { Elector } from './elector.ts'
import { type Ends, FinalReader } from './final-reader.ts'
import { IdempotentProducer } from './idempotent-producer.ts'
import { ClassicMember } from './groups/classic-member.ts'
import { ConsumerMember } from './groups/consumer-member.ts'
import { FinalOffsets } from './groups/final-offsets.ts'
import { Member } from './groups/member.ts'
import { Producer } from './producer.ts'
import type { ProgramPlan } from './programs/plan.ts'
import { Programs } from './programs/programs.ts'
import { FinalVisitor } from './recurring/final-visitor.ts'
import { RecurringTopics } from './recurring/recurring-topics.ts'
import { TopicChanger } from './recurring/topic-changer.ts'
import { Visitor } from './recurring/visitor.ts'
import { RoamingConsumer } from './roaming-consumer.ts'
import {
  drawRates,
  type PlannedTopic,
  type TransactionsSpec,
  type WorkloadOptions,
  type WorkloadRates,
} from './shape.ts'
import { Copier, COPIER_ID } from './transactions/copier.ts'
import { FinalLedgerReader, LedgerReader } from './transactions/ledger-readers.ts'
import type { TransactionalOptions } from './transactions/transactional-producer.ts'
import { Transfers } from './transactions/transfers.ts'

/** The number of connection IDs reserved for each client, which is more than any client uses. */
const CONNECTIONS_OF_A_CLIENT = 100_000
const POLL_INTERVAL_US = 20_000

/** Operations that are added to the history when they end. All others are added when they start. */
const RECORDED_ON_COMPLETION: ReadonlySet<OperationKind> = new Set(['poll', 'lookup', 'committed', 'claim', 'expelled'])

interface WorkingRole extends Role {
  readonly busy: boolean
}

/** A host that runs one client at a time. Each new client gets a new name. */
interface ClientSlot {
  readonly host: string
  readonly make: (client: SimClient) => WorkingRole
  client: SimClient
  role: WorkingRole
  incarnations: number
}

/** Creates the clients of a run without starting them. */
export function createWorkload(env: SimEnv, options: WorkloadOptions): Workload & { readonly rates: WorkloadRates } {
  return new SimWorkload(env, options)
}

class SimWorkload implements Workload, WorkloadContext {
  readonly env: SimEnv
  readonly bootstrap: WorkloadOptions['bootstrap']
  readonly epochMs: number
  readonly rates: WorkloadRates
  readonly topics: PlannedTopic[]
  readonly history: Operation[] = []
  readonly ledger: Ledger | null
  readonly recurring: RecurringTopics | null
  readonly denied: WorkloadOptions['denied']
  readonly calmFromUs: number
  progress = 0
  quiet = false
  private readonly clients: number
  private readonly transactions: TransactionsSpec | undefined
  private readonly onOperationEnded: WorkloadOptions['onOperationEnded']
  private readonly compacted: WorkloadOptions['compacted']
  /** The programs that use the real client, or null if the run has none. */
  private readonly programs: Programs | null
  private readonly incarnation: Incarnation
  private readonly draw: Draw
  private readonly slots: ClientSlot[] = []
  private clientsCreated = 0

  constructor(env: SimEnv, options: WorkloadOptions) {
    this.env = env
    this.bootstrap = options.bootstrap
    this.epochMs = options.epochMs ?? new SimClock({ nowUs: 0 }).wallMs()
    this.clients = options.clients
    this.transactions = options.transactions
    this.ledger = options.transactions === undefined ? null : new Ledger()
    this.calmFromUs = options.calmFromUs ?? Number.POSITIVE_INFINITY
    this.recurring =
      options.recurring === undefined ? null : new RecurringTopics(options.recurring + 1, this.calmFromUs)
    this.onOperationEnded = options.onOperationEnded
    this.denied = options.denied
    this.compacted = options.compacted
    this.incarnation = env.schedule.newIncarnation('workload')
    this.draw = new Draw(env.random.fork('workload'))
    this.rates = { ...drawRates(new Draw(env.random.fork('workload-rates'))), ...options.rates }
    const { deletingPercent } = this.rates
    this.topics = options.topics.map((topic) => ({ ...topic, deleting: this.draw.chance(deletingPercent) }))
    this.programs = options.programs === undefined ? null : this.newPrograms(options.programs, options.trace)
  }

  start(): void {
    this.addSlot('admin', (client) => new Admin(client))
    // At least one producer uses acks=all, to see whether the cluster accepts writes.
    this.addSlot('client-1', this.producer({ careful: true }))
    for (let at = 2; at <= this.clients; at++)
      this.addSlot(
        `client-${at}`,
        at > 2 && this.draw.chance(60) ? this.producer() : (client) => new RoamingConsumer(client),
      )
    for (let group = 1; group <= this.rates.groups; group++) this.addGroup(`group-${group}`)
    const { compacted } = this
    if (compacted !== undefined) {
      const deps = { cluster: compacted, values: new LatestValues(), style: this.drawOptions('compacted') }
      this.addSlot('client-compacted', (client) => new CompactedTopic(client, deps))
    }
    if (this.ledger !== null && this.transactions !== undefined)
      this.addTransactionalClients(this.ledger, this.transactions)
    if (this.recurring !== null) this.addVisitors(this.recurring)
    this.programs?.start()
    this.disturb(this.rates.crashMeanUs, (slot) => this.crash(slot))
    this.disturb(this.rates.pauseMeanUs, (slot) => this.pause(slot, this.draw.between(100_000, 5_000_000)))
    if (this.rates.groups > 0) this.stallMembers(new Draw(this.env.random.fork('stalls')))
  }

  quiesce(done: () => void): void {
    this.quiet = true
    for (const { client } of this.slots) this.env.schedule.resume(client.incarnation)
    const { programs } = this
    this.whenIdle(() => {
      if (programs === null) return done()
      const client = this.newClient('client-final', `client-final.${this.clientsCreated}`)
      programs.finish(client, () => {
        this.env.schedule.end(client.incarnation)
        done()
      })
    })
  }

  readAll(done: () => void): void {
    const { recurring } = this
    if (recurring === null) return this.readLedger(done)
    this.finally(
      (client, ended) => new FinalVisitor(client, recurring, ended),
      () => this.readLedger(done),
    )
  }

  private readLedger(done: () => void): void {
    const { ledger } = this
    if (ledger === null) return this.readHistory(done)
    this.finally(
      (client, ended) => new FinalLedgerReader(client, ledger, ended),
      () => this.readHistory(done),
    )
  }

  private readHistory(done: () => void): void {
    const groups = this.committed()
    const next = (): void => {
      const [group, partitions] = groups.pop() ?? [null, []]
      if (group === null) return done()
      this.finally((client, ended) => new FinalOffsets(client, { group, partitions }, ended), next)
    }
    this.finally((client, ended) => new FinalReader(client, this.acknowledged(), ended), next)
  }

  lagging(sinceUs: number): string | null {
    const behind = new Set<string>()
    for (const { role, client } of this.slots)
      if (role instanceof Member && !client.incarnation.over)
        for (const topicPartition of role.wants) behind.add(nameOf(role.group, topicPartition))
    for (let at = this.history.length - 1; at >= 0 && behind.size > 0; at--) {
      const { kind, outcome, invokedUs, group = '', topic, partition } = this.history[at] as Operation
      if (kind === 'commit' && outcome === 'ok' && invokedUs >= sinceUs)
        behind.delete(nameOf(group, { topic, partition }))
    }
    const [name] = behind
    return name === undefined ? null : `no member committed an offset for ${name}`
  }

  /** Runs a temporary client, and calls `done` after it has finished and exited. */
  private finally(make: (client: SimClient, ended: () => void) => Role, done: () => void): void {
    const { schedule } = this.env
    const name = `client-final.${this.clientsCreated}`
    const client = this.newClient('client-final', name)
    const ended = (): void => {
      schedule.post(0, this.incarnation, () => {
        schedule.end(client.incarnation)
        done()
      })
    }
    client.begin(make(client, ended))
  }

  elect(topic: string, partition: number): void {
    const client = this.newClient('operator', `operator.${this.clientsCreated}`)
    client.begin(new Elector(client, topic, partition))
  }

  operate(next: () => AdminRequest | null): void {
    const client = this.newClient('operator', 'operator')
    client.begin(new Administrator(client, next))
  }

  begun(operation: Operation): void {
    this.history.push(operation)
  }

  ended(operation: Operation): void {
    if (RECORDED_ON_COMPLETION.has(operation.kind)) this.history.push(operation)
    if (operation.outcome === 'ok') this.progress++
    this.onOperationEnded?.(operation)
    const { client, kind, outcome, topic, partition, values } = operation
    this.env.schedule.note(`${client} ${kind} ${topic}-${partition} ${outcome}`, values[0]?.offset ?? -1)
  }

  private newPrograms(plans: readonly ProgramPlan[], trace: WorkloadOptions['trace'] = () => undefined): Programs {
    const { incarnation, ledger, env, calmFromUs } = this
    const isCalm = (): boolean => this.quiet || env.schedule.nowUs >= calmFromUs
    return new Programs(
      {
        context: this,
        topics: this.topics.slice(),
        begun: (operation) => this.begun(operation),
        ended: (operation) => this.ended(operation),
        incarnation,
        ledger,
        isCalm,
        trace,
      },
      plans,
    )
  }

  private producer(options?: { readonly careful: boolean }): ClientSlot['make'] {
    if (this.draw.chance(this.rates.idempotentPercent)) return (client) => new IdempotentProducer(client)
    return (client) => new Producer(client, options)
  }

  private addGroup(group: string): void {
    const { draw, rates } = this
    const classic = draw.chance(rates.classicPercent)
    const { membersOfGroup } = rates
    // Favor larger groups, because a single member exercises little.
    for (let at = Math.min(draw.between(1, membersOfGroup + 1), membersOfGroup); at > 0; at--) {
      const host = `member-${this.slots.length}`
      const instanceId = classic && draw.chance(rates.staticPercent) ? `static-${host}` : null
      const shape = { group, instanceId }
      this.addSlot(host, (client) => (classic ? new ClassicMember(client, shape) : new ConsumerMember(client, shape)))
    }
  }

  private addTransactionalClients(ledger: Ledger, { producers, rivals, copies, timeoutMs }: TransactionsSpec): void {
    const { draw, rates } = this
    const allOptions = producers.map((raisesEpoch, at) => ({ transactionalId: `transfers-${at + 1}`, raisesEpoch }))
    for (const instance of rivals ? ['a', 'b'] : ['a']) {
      for (const options of allOptions) {
        const whole = { ...options, timeoutMs, codec: draw.pick(rates.codecs) }
        this.addSlot(`${options.transactionalId}${instance}`, (client) => new Transfers(client, ledger, whole))
      }
      const options = {
        transactionalId: COPIER_ID,
        raisesEpoch: draw.chance(70),
        timeoutMs,
        codec: draw.pick(rates.codecs),
      }
      if (copies) this.addSlot(`copier${instance}`, (client) => new Copier(client, ledger, options))
    }
    this.addSlot('ledger-reader', (client) => new LedgerReader(client, ledger))
  }

  private addVisitors(topics: RecurringTopics): void {
    for (const at of [1, 2]) this.addSlot(`changer-${at}`, (client) => new TopicChanger(client, topics))
    for (let at = 1; at <= this.rates.visitors; at++) {
      const options = this.drawOptions(`visits-${at}`)
      this.addSlot(`visitor-${at}`, (client) => new Visitor(client, topics, options))
    }
  }

  /** Draws a producer's transaction options, or returns null if the run has no transactions. */
  private drawOptions(transactionalId: string): TransactionalOptions | null {
    const { draw, rates, transactions } = this
    if (transactions === undefined) return null
    const { timeoutMs } = transactions
    return { transactionalId, raisesEpoch: draw.chance(70), timeoutMs, codec: draw.pick(rates.codecs) }
  }

  private addSlot(host: string, make: ClientSlot['make']): void {
    const client = this.newClient(host, host)
    const role = make(client)
    this.slots.push({ host, make, client, role, incarnations: 1 })
    client.begin(role)
  }

  private newClient(host: string, name: string): SimClient {
    return new SimClient(this, {
      host,
      name,
      random: this.env.random.fork(name),
      firstConnection: this.clientsCreated++ * CONNECTIONS_OF_A_CLIENT,
    })
  }

  /** Sometimes lets a random client crash or pause. */
  private disturb(meanUs: number, run: (slot: ClientSlot) => void): void {
    if (meanUs === 0) return
    this.env.schedule.post(this.draw.around(meanUs), this.incarnation, () => {
      if (this.quiet) return
      run(this.draw.pick(this.slots))
      this.disturb(meanUs, run)
    })
  }

  private crash(slot: ClientSlot): void {
    const { schedule } = this.env
    if (slot.client.incarnation.over) return
    schedule.end(slot.client.incarnation)
    schedule.post(this.draw.between(10_000, 1_000_000), this.incarnation, () => {
      slot.incarnations++
      slot.client = this.newClient(slot.host, `${slot.host}.${slot.incarnations}`)
      slot.role = slot.make(slot.client)
      slot.client.begin(slot.role)
    })
  }

  /**
   * Periodically stalls a random group member, usually for longer than its session timeout. The member then resumes
   * with its stale state.
   */
  private stallMembers(draw: Draw): void {
    const members = this.slots.filter(({ role }) => role instanceof Member)
    const { stallMeanUs } = this.rates
    if (stallMeanUs === 0 || this.env.schedule.nowUs >= this.calmFromUs) return
    this.env.schedule.post(draw.around(stallMeanUs), this.incarnation, () => {
      if (this.quiet) return
      this.pause(draw.pick(members), draw.between(1_000_000, 8_000_000))
      this.stallMembers(draw)
    })
  }

  private pause(slot: ClientSlot, forUs: number): void {
    const { schedule } = this.env
    const { incarnation } = slot.client
    if (incarnation.over || incarnation.paused) return
    schedule.pause(incarnation)
    schedule.post(forUs, this.incarnation, () => {
      if (!incarnation.over) schedule.resume(incarnation)
    })
  }

  private whenIdle(done: () => void): void {
    this.env.schedule.post(POLL_INTERVAL_US, this.incarnation, () => {
      const isBusy = this.slots.some(({ client, role }) => !client.incarnation.over && role.busy)
      if (isBusy || this.programs?.isWriting === true) this.whenIdle(done)
      else done()
    })
  }

  /** The partitions for which each group has committed offsets. */
  private committed(): [group: string, partitions: readonly TopicPartition[]][] {
    const partitions = new Map<string, Map<string, TopicPartition>>()
    for (const { kind, group, topic, partition } of this.history) {
      if (kind !== 'commit' || group === undefined) continue
      if (!partitions.has(group)) partitions.set(group, new Map())
      partitions.get(group)?.set(`${topic}-${partition}`, { topic, partition })
    }
    return [...partitions].map(([group, ofGroup]) => [group, [...ofGroup.values()]])
  }

  /** For each partition, the offset after the last record that was acknowledged with acks=all. */
  private acknowledged(): readonly Ends[] {
    const ends = new Map<string, Ends>()
    for (const { kind, outcome, acks, topic, partition, values } of this.history) {
      if (kind !== 'send' || outcome !== 'ok' || acks !== -1) continue
      const end = (values.at(-1)?.offset ?? -1) + 1
      const known = ends.get(`${topic}-${partition}`)
      if (known === undefined || known.end < end) ends.set(`${topic}-${partition}`, { topic, partition, end })
    }
    return [...ends.values()]
  }
}

function nameOf(group: string, { topic, partition }: TopicPartition): string {
  return `${topic}-${partition} of group ${group}`
}
