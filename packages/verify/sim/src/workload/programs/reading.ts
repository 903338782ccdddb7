import type { Client, ClientOptions, ConsumedRecord, Format, GroupConsumer, TopicPartition } from '@millrace/client'
import { nameOf } from '../consumers/logs.ts'
import { decodeValue } from '../values.ts'
import type { ClientProcess } from './client-process.ts'
import type { MemberPlan, MemberStep } from './plan.ts'
import { ORDERLY, Program } from './program.ts'

/** The time within which a consumer must finish a close that has no timeout. */
const CLOSE_MS = 30_000
const RETRY_MS = 500
const SCHEMAS = 16
const SLOW_MS = [100, 1_000, 8_000]

export function groupOf({ recreated }: MemberPlan): string {
  return recreated === true ? 'readers-of-recreated' : 'readers'
}

/** Reads as a member of a group, and notes which records it has handled. */
export class ReadingProgram extends Program<MemberPlan> {
  private consumer: GroupConsumer | null = null
  private reading: Promise<void> = Promise.resolve()
  /** Whether the member has ever joined the group. Until then, a coordinator error stops the consumer. */
  private hasJoined = false
  private isClosing = false
  private busy = 0
  /** The partitions for which a handler is currently running. */
  private readonly handling = new Set<string>()

  protected get part(): GroupConsumer | null {
    return this.consumer
  }

  protected get closeMs(): number {
    return CLOSE_MS
  }

  /** Returns a format that passes bytes through unchanged, but first has to load one of a few schemas. */
  private format(process: ClientProcess): Format<Uint8Array> {
    const loaded = new Set<number>()
    const load = async (schema: number): Promise<void> => {
      await process.sleep(this.draw.pick([1, 50, 3_000]))
      if (!this.deps.isCalm() && this.draw.chance(80)) throw new Error(`schema ${schema} cannot be loaded now`)
      loaded.add(schema)
    }
    return {
      encode: (value) => value,
      decode: (bytes) => bytes,
      prepareDecode: (bytes) => {
        const schema = (bytes.at(-1) ?? 0) % SCHEMAS
        return loaded.has(schema) ? undefined : load(schema)
      },
    }
  }

  protected override options(): Partial<ClientOptions> {
    return { metadataMaxAgeMs: 10_000 }
  }

  protected begin(client: Client, process: ClientProcess): void {
    const { protocol, commitIntervalMs } = this.plan
    this.hasJoined = false
    this.isClosing = false
    this.busy = 0
    this.handling.clear()
    const consumer = client.consumer({
      group: this.group,
      topics: this.deps.topics.map(({ name }) => name),
      protocol,
      sessionTimeoutMs: 6_000,
      rebalanceTimeoutMs: 15_000,
      commitIntervalMs,
      onOutOfRange: 'earliest',
      ...(this.plan.loadsFormat === true ? { value: this.format(process) } : {}),
      onRebalance: ({ assigned, revoked, reason }) => {
        this.hasJoined = true
        const list = (partitions: readonly TopicPartition[]): string =>
          partitions.map((entry) => `${entry.topic}-${entry.partition}`).join()
        this.trace(`${reason}: gets [${list(assigned)}], gives up [${list(revoked)}]`)
      },
    })
    this.consumer = consumer
    this.reading = process
      .run(() => this.read(consumer))
      .then(
        () => this.onUnexpectedEnd(consumer, null),
        (error: unknown) => this.onUnexpectedEnd(consumer, error),
      )
  }

  protected async ended(how: 'closed' | 'killed'): Promise<void> {
    if (how === 'closed') {
      // `run` does not resolve while a handler is still running.
      while (this.busy > 0) await this.pause(100)
      await this.within('the end of its reading', 1_000, this.reading)
    }
    this.consumer = null
  }

  protected async step(step: MemberStep): Promise<void> {
    const { consumer } = this
    const process = this.running()
    if (step.do === 'close') this.isClosing = true
    if (step.do !== 'pause' && step.do !== 'seek') return this.processStep(step)
    const partitions = consumer?.assignment ?? []
    if (consumer === null || partitions.length === 0) return
    const topicPartition = this.draw.pick(partitions)
    this.trace(`${step.do} of ${topicPartition.topic}-${topicPartition.partition}`)
    const moving =
      step.do === 'pause'
        ? this.rest(consumer, topicPartition, step.forMs)
        : this.seekBack(consumer, topicPartition, step.back)
    // Ignore errors, because the member may have lost the partition.
    await Promise.race([
      moving.catch(() => undefined),
      new Promise<void>((resolve) => process.incarnation.atEnd(() => resolve())),
    ])
  }

  protected async runUntilEnd(): Promise<void> {
    this.running()
    while (!this.deps.isOver()) {
      await this.pause(100)
      this.running()
    }
    this.isClosing = true
  }

  private async rest(consumer: GroupConsumer, topicPartition: TopicPartition, forMs: number): Promise<void> {
    const process = this.running()
    await process.run(async () => consumer.pause(topicPartition))
    await process.sleep(forMs)
    consumer.resume(topicPartition)
  }

  private async seekBack(consumer: GroupConsumer, topicPartition: TopicPartition, back: number): Promise<void> {
    // Seek relative to the offset up to which all records have been handled. Seeking relative to a later offset could
    // skip failed or unfinished records.
    const handled = this.client?.metrics().lag.find((entry) => nameOf(entry) === nameOf(topicPartition))?.handled
    if (handled === undefined) return
    const offset = Math.max(0, handled - back)
    await this.within(
      'seek',
      CLOSE_MS,
      this.running().run(() => consumer.seek(topicPartition, { offset })),
    )
  }

  private async read(consumer: GroupConsumer): Promise<void> {
    const { reads, concurrency, orderBy } = this.plan
    const retry = { attempts: Number.POSITIVE_INFINITY, delayMs: 20, maxDelayMs: 1_000 }
    if (reads === 'run') return consumer.run({ concurrency, orderBy, retry }, (record) => this.handle(record, true))
    if (reads === 'records') for await (const record of consumer) await this.handle(record, false)
    else for await (const batch of consumer.batches()) for (const record of batch) await this.handle(record, false)
  }

  private async handle(record: ConsumedRecord, mayFail: boolean): Promise<void> {
    const { draw, plan, deps } = this
    const process = this.running()
    const name = nameOf(record)
    const isOrdered = !mayFail || plan.orderBy === 'partition'
    if (isOrdered && this.handling.has(name))
      this.fail('handled-together', `${process.name} handles two records of ${name} at the same time`)
    this.handling.add(name)
    this.busy++
    try {
      if (!deps.isCalm() && draw.chance(plan.slowPercent)) await process.sleep(draw.pick(SLOW_MS))
      else if (draw.chance(20)) await process.sleep(draw.between(0, 10))
      if (mayFail && !deps.isCalm() && draw.chance(plan.failPercent)) {
        this.trace(`fails to handle ${name}@${record.offset}`)
        throw new Error('the handler fails')
      }
      this.handled.add(decodeValue(record.value))
    } finally {
      this.busy--
      this.handling.delete(name)
    }
  }

  private get group(): string {
    return groupOf(this.plan)
  }

  private get handled(): Set<string> {
    return this.deps.handled.get(this.group) as Set<string>
  }

  private onUnexpectedEnd(consumer: GroupConsumer, error: unknown): void {
    if (this.isClosing || this.consumer !== consumer) return
    this.trace(`reading has ended: ${String(error)}`)
    if (this.hasJoined)
      return this.fail('consumer-ended', `${this.process?.name} has stopped reading by itself: ${String(error)}`)
    void this.pause(RETRY_MS).then(async () => {
      if (this.isClosing || this.consumer !== consumer) return
      this.isClosing = true
      await this.close(ORDERLY)
    })
  }
}
