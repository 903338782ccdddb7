import { setTimeout as sleep } from 'node:timers/promises'
import { Draw } from '@millrace/base'
import { type ConnectionOptions, DecodingError } from '@millrace/client'
import { createClientIn } from '@millrace/client/internal'
import { SeededRandom } from '../../../../../cluster/runtime/src/index.ts'
import { PROCESS } from '../../../src/process-world.ts'
import type { ClientSocket, ClientWorld } from '../../../src/world.ts'
import { QUICK_COORDINATORS } from '../../../../../node/testing/test/quick-groups.ts'
import {
  Application,
  type Instance,
  type InstanceOptions,
  type Mode,
  type NumberRecord,
  outcome,
  UNDECODABLE,
  until,
} from './application.ts'

const SESSION_MS = 6_000
/**
 * Broker settings with short session timeouts and record locks. A member whose `close` times out does not leave its
 * group, so the test has to wait for its session and locks to expire.
 */
export const PROGRAM_PROPERTIES = {
  ...QUICK_COORDINATORS,
  'group.initial.rebalance.delay.ms': '0',
  'group.consumer.min.session.timeout.ms': String(SESSION_MS),
  'group.consumer.session.timeout.ms': String(SESSION_MS),
  'group.share.min.heartbeat.interval.ms': '100',
  'group.share.heartbeat.interval.ms': '100',
  'group.share.min.session.timeout.ms': String(SESSION_MS),
  'group.share.session.timeout.ms': String(SESSION_MS),
  'group.share.min.record.lock.duration.ms': String(SESSION_MS),
  'group.share.record.lock.duration.ms': String(SESSION_MS),
  'group.share.delivery.count.limit': '10',
}

/** The possible events: the rows of the table in docs/reference/consumer-contract.md, plus lost connections. */
export const EVENTS = [
  'undecodable',
  'error',
  'pause',
  'seek',
  'rebalance',
  'below the log',
  'above the log',
  'close',
  'deadline',
  'disconnect',
] as const
export type ProgramEvent = (typeof EVENTS)[number]

/** The only events that may cause a record to be delivered twice. */
const REDELIVERING: readonly ProgramEvent[] = ['error', 'seek', 'deadline', 'disconnect']
/**
 * Events that do not apply to queues. A queue cannot pause or seek, and an offset beyond the log end is handled by the
 * broker rather than the client.
 */
const NOT_IN_QUEUES: readonly ProgramEvent[] = ['pause', 'seek', 'above the log']
const RECORDS_PER_PARTITION = 30

export interface ProgramOptions {
  readonly connection: ConnectionOptions
  readonly mode: Mode
  readonly seed: number
  /** The events from which the program picks at random. */
  readonly events: readonly ProgramEvent[]
}

interface TrackedRecord {
  /** The event that the record triggers on delivery. It fires only once. */
  event: ProgramEvent | null
  /** False if the record is deleted or cannot be decoded. */
  isValid: boolean
  handled: number
}

interface Member {
  readonly instance: Instance
  readonly paused: Set<number>
  /** Each partition's seek target, kept until its next record arrives. */
  readonly sought: Map<number, number>
}

class PlannedError extends Error {}

/**
 * An application whose records trigger random events. A simulated operator restarts it and skips poison records,
 * following the manual. A seed reproduces the program, but not its timing.
 */
export class RandomProgram {
  readonly events: ProgramEvent[] = []
  private readonly draw: Draw
  private readonly application: Application
  private readonly options: InstanceOptions
  private readonly logs: readonly (readonly TrackedRecord[])[]
  private readonly members = new Set<Member>()
  private readonly sockets = new Set<ClientSocket>()
  private readonly poison: DecodingError[] = []
  private readonly violations: string[] = []
  private readonly trace: string[] = []
  private wantedMembers = 1
  private wasFenced = false

  constructor({ connection, mode, seed, events }: ProgramOptions) {
    const draw = (this.draw = new Draw(new SeededRandom(`contract/${mode}/${seed}`)))
    const client = createClientIn(this.world(), connection)
    this.application = new Application(client, mode, `contract-${seed}-${crypto.randomUUID()}`)
    this.options = { ...drawOptions(draw), ...(mode.startsWith('runBatches') && drawBatchOptions(draw)) }
    this.logs = drawLogs(draw, mode === 'Queue' ? events.filter((event) => !NOT_IN_QUEUES.includes(event)) : events)
    this.trace.push(`${mode}, seed ${seed}: ${JSON.stringify(this.options)}`)
  }

  /** Runs the program. Rejects with the first contract violation and the events that led to it. */
  async run(): Promise<void> {
    const { application } = this
    try {
      await application.createTopics(this.logs.length)
      for (const [partition, log] of this.logs.entries()) await this.fill(partition, log)
      await until('everything is committed', () => this.supervise())
      await this.stopAll()
      await this.checkResults()
      await application.deleteTopics()
    } catch (error) {
      throw new Error([String(error), ...this.trace].join('\n  '), { cause: error })
    } finally {
      await application.client.close({ timeoutMs: 1_000 })
    }
  }

  private world(): ClientWorld {
    return {
      ...PROCESS,
      warn: (_, message) => void this.trace.push(message),
      connect: (...target) => {
        const socket = PROCESS.connect(...target)
        this.sockets.add(socket)
        return socket
      },
    }
  }

  private async fill(partition: number, log: readonly TrackedRecord[]): Promise<void> {
    const { application, draw } = this
    const values = log.map(({ isValid }, offset) =>
      isValid ? partition * RECORDS_PER_PARTITION + offset : UNDECODABLE,
    )
    const batches = []
    while (values.length > 0) batches.push(values.splice(0, draw.between(1, 12)))
    await application.write(batches, partition)
    for (const [offset, record] of log.entries()) {
      const { event } = record
      if (event === 'above the log') await application.moveOffset(1_000, partition)
      else if (event === 'below the log') {
        await application.moveOffset(0, partition)
        await application.client.admin.deleteRecords(application.name, partition, 2)
        for (const deleted of log.slice(0, 2)) deleted.isValid = false
      } else if (event !== 'undecodable') continue
      this.takeEvent({ partition, offset })
    }
  }

  /** Acts as the operator, and checks the committed offsets. Returns true once they have reached the log end. */
  private async supervise(): Promise<boolean> {
    const { application } = this
    if (this.poison.length > 0) await this.stopAll()
    for (const {
      record: { partition, offset },
    } of this.poison.splice(0)) {
      this.trace.push(`the operator skips ${partition}@${offset}`)
      await until(
        'the group is empty',
        async () => (await outcome(application.moveOffset(offset + 1, partition))) === null,
      )
    }
    while (this.members.size < this.wantedMembers) this.startMember()
    let isDone = true
    for (const [partition, log] of this.logs.entries()) {
      const committed = await application.committed(partition)
      const open = log.findIndex(({ isValid, handled }) => isValid && handled === 0)
      if (open >= 0 && open < committed && committed <= log.length)
        throw new Error(`${partition}@${open} is not handled, but offset ${committed} is committed`)
      isDone &&= committed === log.length
    }
    return isDone || this.violations.length > 0
  }

  private startMember(): void {
    const instance = this.application.start((records) => this.handle(member, records), {
      ...this.options,
      onOutOfRange: 'earliest',
      onRebalance: ({ revoked, reason }) => {
        this.wasFenced ||= reason === 'fenced'
        for (const { partition } of revoked) for (const state of [member.paused, member.sought]) state.delete(partition)
      },
    })
    const member: Member = { instance, paused: new Set(), sought: new Map() }
    this.members.add(member)
    void instance.ended.then((error) => {
      this.members.delete(member)
      this.trace.push(`a member ends: ${String(error)}`)
      if (error instanceof DecodingError) this.poison.push(error)
      else if (error !== null && !(error instanceof PlannedError))
        this.violations.push(`a member stopped: ${error.stack}`)
    })
  }

  private async stopAll(): Promise<void> {
    for (const { instance } of this.members) void instance.close()
    await until('all members have ended', () => this.members.size === 0)
  }

  private async handle(member: Member, records: readonly NumberRecord[]): Promise<void> {
    const { partition, offset } = records[0] as NumberRecord
    const sought = member.sought.get(partition) ?? offset
    this.trace.push(`delivered ${partition}@${offset}, ${records.length} records`)
    if (member.paused.has(partition)) this.violations.push(`${partition}@${offset} is delivered during a pause`)
    if (offset > sought) this.violations.push(`${partition}@${offset} is delivered after a seek to ${sought}`)
    member.sought.delete(partition)
    for (const record of records) {
      const event = this.takeEvent(record)
      // Close with a short timeout that expires while this handler is still running. The records must then not count as
      // handled.
      if (event === 'deadline') return member.instance.close({ timeoutMs: 20 })
      if (event !== null) await this.cause(event, member, record)
    }
    await sleep(this.draw.pick([0, 5, 30]))
    for (const record of records) this.tracked(record).handled++
  }

  private async cause(event: ProgramEvent, member: Member, { topic, partition, offset }: NumberRecord): Promise<void> {
    const { instance, paused, sought } = member
    const { consumer } = instance
    if (event === 'error') throw Object.assign(new PlannedError(), this.draw.chance(50) ? { retriable: true } : {})
    if (event === 'close') void instance.close()
    if (event === 'rebalance') this.wantedMembers++
    if (event === 'disconnect') for (const socket of this.sockets) socket.destroy()
    if (consumer === null || !consumer.assignment.some((owned) => owned.partition === partition)) return
    if (event === 'pause') {
      consumer.pause({ topic, partition })
      paused.add(partition)
      void sleep(200).then(() => paused.delete(partition) && consumer.resume({ topic, partition }))
    } else if (event === 'seek') {
      // Never seek past an unhandled record. With per-key ordering, earlier records may still be waiting.
      const target = this.logs[partition]?.findIndex(
        ({ isValid, handled }, at) => isValid && (handled === 0 || at >= offset - 5),
      )
      await consumer.seek({ topic, partition }, { offset: target as number })
      if (!this.isKeyOrdered) sought.set(partition, target as number)
    }
  }

  private async checkResults(): Promise<void> {
    const { application, events } = this
    const records = this.logs.flat()
    if (this.violations.length > 0) throw new Error(this.violations[0])
    const isTransactional = application.mode === 'runInTransactions'
    let counts = records.map(({ handled }) => handled)
    // Poll, because the last transaction's markers reach its partitions one by one.
    if (isTransactional)
      await until('every record is in the output', async () => {
        const output = await application.output()
        counts = records.map((_, value) => output.filter((copied) => copied === value).length)
        return records.every(({ isValid }, value) => !isValid || counts[value] !== 0)
      })
    const mayRepeat = isTransactional
      ? events.includes('seek')
      : this.wasFenced || this.isKeyOrdered || events.some((event) => REDELIVERING.includes(event))
    const wrong = counts.findIndex((count, value) =>
      records[value]?.isValid === true ? count > 1 && !mayRepeat : count > 0,
    )
    if (wrong >= 0) throw new Error(`the record with the value ${wrong} has ${counts[wrong]} results`)
  }

  private get isKeyOrdered(): boolean {
    return this.application.mode === 'run' && this.options.run?.orderBy === 'key'
  }

  private takeEvent(position: Pick<NumberRecord, 'partition' | 'offset'>): ProgramEvent | null {
    const record = this.tracked(position)
    const { event } = record
    if (event === null) return null
    record.event = null
    this.events.push(event)
    this.trace.push(`${event} at ${position.partition}@${position.offset}`)
    return event
  }

  private tracked({ partition, offset }: Pick<NumberRecord, 'partition' | 'offset'>): TrackedRecord {
    return this.logs[partition]?.[offset] as TrackedRecord
  }
}

function drawOptions(draw: Draw): InstanceOptions {
  return {
    protocol: draw.pick(['auto', 'auto', 'classic']),
    assignor: draw.pick(['cooperative-sticky', 'range']),
    sessionTimeoutMs: SESSION_MS,
    commitIntervalMs: draw.pick([20, 500]),
    prefetchBytes: draw.pick([500, 1 << 20]),
    run: {
      concurrency: draw.pick([1, 5]),
      orderBy: draw.pick(['partition', 'key']),
      retry: { attempts: 10, delayMs: 50, maxDelayMs: 50 },
    },
    ...(draw.chance(40) && { onUndecodable: () => sleep(5) }),
  }
}

function drawBatchOptions(draw: Draw): InstanceOptions {
  return {
    maxPartitionBytes: draw.pick([1, 400, 1 << 20]),
    commitStart: draw.chance(50),
    heartbeatIntervalMs: 100,
    ...(draw.chance(50) && { assignor: 'round-robin' }),
  }
}

/**
 * Generates random logs. Each program uses only some kinds of events, so that one kind does not mask the effects of
 * another.
 */
function drawLogs(draw: Draw, events: readonly ProgramEvent[]): readonly (readonly TrackedRecord[])[] {
  const logs = Array.from({ length: draw.between(1, 3) }, () =>
    Array.from({ length: RECORDS_PER_PARTITION }, (): TrackedRecord => ({ event: null, isValid: true, handled: 0 })),
  )
  for (const event of draw.subset(events, draw.pick([30, 60, 100])))
    for (let left = event === 'deadline' ? 1 : draw.between(1, 2); left > 0; left--)
      Object.assign(draw.pick(draw.pick(logs)), { event, isValid: event !== 'undecodable' })
  return logs
}
