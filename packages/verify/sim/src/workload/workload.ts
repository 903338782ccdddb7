import { Draw } from '@millrace/base'
import { Ledger, type Operation, type OperationKind, type Place } from '@millrace/history-checker'
import { type Life, SimClock } from '@millrace/sim-world'
import type { Bench, Workload } from './types.ts'
import { Admin } from './admin.ts'
import { Administrator, type AdminRequest } from './administrator.ts'
import { type Crowd, type Role, SimClient } from './client.ts'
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
  type TransactionsShape,
  type WorkloadOptions,
  type WorkloadRates,
} from './shape.ts'
import { Copier, COPIER_ID } from './transactions/copier.ts'
import { FinalLedgerReader, LedgerReader } from './transactions/ledger-readers.ts'
import type { TransactionalStyle } from './transactions/transactional-producer.ts'
import { Transfers } from './transactions/transfers.ts'

/** The range of connection numbers of one client. No client has more connections. */
const CONNECTIONS_OF_A_CLIENT = 100_000
const LOOK_EVERY_US = 20_000

/** Operations that are added to the history when they end. All others are added when they start. */
const KEPT_AT_THE_END: ReadonlySet<OperationKind> = new Set(['poll', 'lookup', 'committed', 'claim', 'expelled'])

interface WorkingRole extends Role {
  readonly busy: boolean
}

/** A host on which one client runs after the other, each with its own name. */
interface Seat {
  readonly host: string
  readonly make: (client: SimClient) => WorkingRole
  client: SimClient
  role: WorkingRole
  lives: number
}

/** Creates the clients of a run. They start with `start`. */
export function createWorkload(bench: Bench, options: WorkloadOptions): Workload & { readonly rates: WorkloadRates } {
  return new SimWorkload(bench, options)
}

class SimWorkload implements Workload, Crowd {
  readonly bench: Bench
  readonly bootstrap: WorkloadOptions['bootstrap']
  readonly epochMs: number
  readonly rates: WorkloadRates
  readonly topics: PlannedTopic[]
  readonly history: Operation[] = []
  readonly ledger: Ledger | null
  readonly recurring: RecurringTopics | null
  readonly denied: WorkloadOptions['denied']
  progress = 0
  quiet = false
  private readonly clients: number
  private readonly transactions: TransactionsShape | undefined
  private readonly calmFromUs: number
  private readonly told: WorkloadOptions['told']
  private readonly compacted: WorkloadOptions['compacted']
  /** Null in runs without the real client. */
  private readonly programs: Programs | null
  private readonly life: Life
  private readonly draw: Draw
  private readonly seats: Seat[] = []
  private born = 0

  constructor(bench: Bench, options: WorkloadOptions) {
    this.bench = bench
    this.bootstrap = options.bootstrap
    this.epochMs = options.epochMs ?? new SimClock({ nowUs: 0 }).wallMs()
    this.clients = options.clients
    this.transactions = options.transactions
    this.ledger = options.transactions === undefined ? null : new Ledger()
    this.calmFromUs = options.calmFromUs ?? Number.POSITIVE_INFINITY
    this.recurring =
      options.recurring === undefined ? null : new RecurringTopics(options.recurring + 1, this.calmFromUs)
    this.told = options.told
    this.denied = options.denied
    this.compacted = options.compacted
    this.life = bench.schedule.newLife('workload')
    this.draw = new Draw(bench.random.fork('workload'))
    this.rates = { ...drawRates(new Draw(bench.random.fork('workload-rates'))), ...options.rates }
    const { deletingPercent } = this.rates
    this.topics = options.topics.map((topic) => ({ ...topic, deleting: this.draw.chance(deletingPercent) }))
    this.programs = options.programs === undefined ? null : this.newPrograms(options.programs, options.tell)
  }

  start(): void {
    this.seat('admin', (client) => new Admin(client))
    // At least one producer uses acks=all, to see whether the cluster accepts writes.
    this.seat('client-1', this.producer({ careful: true }))
    for (let at = 2; at <= this.clients; at++)
      this.seat(
        `client-${at}`,
        at > 2 && this.draw.chance(60) ? this.producer() : (client) => new RoamingConsumer(client),
      )
    for (let group = 1; group <= this.rates.groups; group++) this.seatGroup(`group-${group}`)
    const { compacted } = this
    if (compacted !== undefined) {
      const parts = { cluster: compacted, values: new LatestValues(), style: this.drawStyle('compacted') }
      this.seat('client-compacted', (client) => new CompactedTopic(client, parts))
    }
    if (this.ledger !== null && this.transactions !== undefined) this.seatTransactions(this.ledger, this.transactions)
    if (this.recurring !== null) this.seatVisitors(this.recurring)
    this.programs?.start()
    this.disturb(this.rates.crashMeanUs, (seat) => this.crash(seat))
    this.disturb(this.rates.pauseMeanUs, (seat) => this.pause(seat, this.draw.between(100_000, 5_000_000)))
    if (this.rates.groups > 0) this.stallMembers(new Draw(this.bench.random.fork('stalls')))
  }

  quiesce(done: () => void): void {
    this.quiet = true
    for (const { client } of this.seats) this.bench.schedule.resume(client.life)
    const { programs } = this
    this.whenIdle(() => {
      if (programs === null) return done()
      const client = this.newClient('client-final', `client-final.${this.born}`)
      programs.finish(client, () => {
        this.bench.schedule.end(client.life)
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
      const [group, places] = groups.pop() ?? [null, []]
      if (group === null) return done()
      this.finally((client, ended) => new FinalOffsets(client, { group, places }, ended), next)
    }
    this.finally((client, ended) => new FinalReader(client, this.acknowledged(), ended), next)
  }

  lagging(sinceUs: number): string | null {
    const behind = new Set<string>()
    for (const { role, client } of this.seats)
      if (role instanceof Member && !client.life.over)
        for (const place of role.wants) behind.add(nameOf(role.group, place))
    for (let at = this.history.length - 1; at >= 0 && behind.size > 0; at--) {
      const { kind, outcome, invokedUs, group = '', topic, partition } = this.history[at] as Operation
      if (kind === 'commit' && outcome === 'ok' && invokedUs >= sinceUs)
        behind.delete(nameOf(group, { topic, partition }))
    }
    const [name] = behind
    return name === undefined ? null : `no member committed an offset for ${name}`
  }

  /** A temporary client has done its work. */
  private finally(make: (client: SimClient, ended: () => void) => Role, done: () => void): void {
    const { schedule } = this.bench
    const name = `client-final.${this.born}`
    const client = this.newClient('client-final', name)
    const ended = (): void => {
      schedule.post(0, this.life, () => {
        schedule.end(client.life)
        done()
      })
    }
    client.begin(make(client, ended))
  }

  elect(topic: string, partition: number): void {
    const client = this.newClient('operator', `operator.${this.born}`)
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
    if (KEPT_AT_THE_END.has(operation.kind)) this.history.push(operation)
    if (operation.outcome === 'ok') this.progress++
    this.told?.(operation)
    const { client, kind, outcome, topic, partition, values } = operation
    this.bench.schedule.note(`${client} ${kind} ${topic}-${partition} ${outcome}`, values[0]?.offset ?? -1)
  }

  private newPrograms(plans: readonly ProgramPlan[], tell: WorkloadOptions['tell'] = () => undefined): Programs {
    const { life, ledger, bench, calmFromUs } = this
    const isCalm = (): boolean => this.quiet || bench.schedule.nowUs >= calmFromUs
    return new Programs(
      {
        crowd: this,
        topics: this.topics.slice(),
        begun: (operation) => this.begun(operation),
        ended: (operation) => this.ended(operation),
        life,
        ledger,
        isCalm,
        tell,
      },
      plans,
    )
  }

  private producer(options?: { readonly careful: boolean }): Seat['make'] {
    if (this.draw.chance(this.rates.idempotentPercent)) return (client) => new IdempotentProducer(client)
    return (client) => new Producer(client, options)
  }

  private seatGroup(group: string): void {
    const { draw, rates } = this
    const classic = draw.chance(rates.classicPercent)
    const { membersOfGroup } = rates
    // A group with one member tests little.
    for (let at = Math.min(draw.between(1, membersOfGroup + 1), membersOfGroup); at > 0; at--) {
      const host = `member-${this.seats.length}`
      const instanceId = classic && draw.chance(rates.staticPercent) ? `static-${host}` : null
      const shape = { group, instanceId }
      this.seat(host, (client) => (classic ? new ClassicMember(client, shape) : new ConsumerMember(client, shape)))
    }
  }

  private seatTransactions(ledger: Ledger, { producers, rivals, copies, timeoutMs }: TransactionsShape): void {
    const { draw, rates } = this
    const styles = producers.map((raisesEpoch, at) => ({ transactionalId: `transfers-${at + 1}`, raisesEpoch }))
    for (const instance of rivals ? ['a', 'b'] : ['a']) {
      for (const style of styles) {
        const whole = { ...style, timeoutMs, codec: draw.pick(rates.codecs) }
        this.seat(`${style.transactionalId}${instance}`, (client) => new Transfers(client, ledger, whole))
      }
      const style = {
        transactionalId: COPIER_ID,
        raisesEpoch: draw.chance(70),
        timeoutMs,
        codec: draw.pick(rates.codecs),
      }
      if (copies) this.seat(`copier${instance}`, (client) => new Copier(client, ledger, style))
    }
    this.seat('ledger-reader', (client) => new LedgerReader(client, ledger))
  }

  private seatVisitors(topics: RecurringTopics): void {
    for (const at of [1, 2]) this.seat(`changer-${at}`, (client) => new TopicChanger(client, topics))
    for (let at = 1; at <= this.rates.visitors; at++) {
      const style = this.drawStyle(`visits-${at}`)
      this.seat(`visitor-${at}`, (client) => new Visitor(client, topics, style))
    }
  }

  /** How a producer runs its transactions; null in runs without them. */
  private drawStyle(transactionalId: string): TransactionalStyle | null {
    const { draw, rates, transactions } = this
    if (transactions === undefined) return null
    const { timeoutMs } = transactions
    return { transactionalId, raisesEpoch: draw.chance(70), timeoutMs, codec: draw.pick(rates.codecs) }
  }

  private seat(host: string, make: Seat['make']): void {
    const client = this.newClient(host, host)
    const role = make(client)
    this.seats.push({ host, make, client, role, lives: 1 })
    client.begin(role)
  }

  private newClient(host: string, name: string): SimClient {
    return new SimClient(this, {
      host,
      name,
      random: this.bench.random.fork(name),
      firstConnection: this.born++ * CONNECTIONS_OF_A_CLIENT,
    })
  }

  /** Sometimes lets a random client crash or pause. */
  private disturb(meanUs: number, run: (seat: Seat) => void): void {
    if (meanUs === 0) return
    this.bench.schedule.post(this.draw.around(meanUs), this.life, () => {
      if (this.quiet) return
      run(this.draw.pick(this.seats))
      this.disturb(meanUs, run)
    })
  }

  private crash(seat: Seat): void {
    const { schedule } = this.bench
    if (seat.client.life.over) return
    schedule.end(seat.client.life)
    schedule.post(this.draw.between(10_000, 1_000_000), this.life, () => {
      seat.lives++
      seat.client = this.newClient(seat.host, `${seat.host}.${seat.lives}`)
      seat.role = seat.make(seat.client)
      seat.client.begin(seat.role)
    })
  }

  /** Stalls group members for longer than their session timeout. They continue with their old state. */
  private stallMembers(draw: Draw): void {
    const members = this.seats.filter(({ role }) => role instanceof Member)
    const { stallMeanUs } = this.rates
    if (stallMeanUs === 0 || this.bench.schedule.nowUs >= this.calmFromUs) return
    this.bench.schedule.post(draw.around(stallMeanUs), this.life, () => {
      if (this.quiet) return
      this.pause(draw.pick(members), draw.between(1_000_000, 8_000_000))
      this.stallMembers(draw)
    })
  }

  private pause(seat: Seat, forUs: number): void {
    const { schedule } = this.bench
    const { life } = seat.client
    if (life.over || life.paused) return
    schedule.pause(life)
    schedule.post(forUs, this.life, () => {
      if (!life.over) schedule.resume(life)
    })
  }

  private whenIdle(done: () => void): void {
    this.bench.schedule.post(LOOK_EVERY_US, this.life, () => {
      const isBusy = this.seats.some(({ client, role }) => !client.life.over && role.busy)
      if (isBusy || this.programs?.isWriting === true) this.whenIdle(done)
      else done()
    })
  }

  /** The partitions for which each group has committed offsets. */
  private committed(): [group: string, places: readonly Place[]][] {
    const places = new Map<string, Map<string, Place>>()
    for (const { kind, group, topic, partition } of this.history) {
      if (kind !== 'commit' || group === undefined) continue
      if (!places.has(group)) places.set(group, new Map())
      places.get(group)?.set(`${topic}-${partition}`, { topic, partition })
    }
    return [...places].map(([group, ofGroup]) => [group, [...ofGroup.values()]])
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

function nameOf(group: string, { topic, partition }: Place): string {
  return `${topic}-${partition} of group ${group}`
}
