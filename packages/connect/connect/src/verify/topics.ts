import { setImmediate as nextTurn } from 'node:timers/promises'
import { toChunks } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { denialFor } from '../topics.ts'
import type { RecordPosition } from './key-history.ts'
import type { Session } from './session.ts'

const PREFETCH_BYTES = 4 << 20
/** The decoded rows of a small batch die in the young generation, where garbage collection is cheap. */
const BATCH_RECORDS = 32

export interface TopicsDeps {
  readonly session: Session
  readonly clients: { readonly admin: Client; readonly consumer: Client }
}

interface Stream {
  readonly number: number
  readonly topicId: string
  next: number
}

export type StoredRecord = Pick<
  ConsumedRecord,
  'topic' | 'partition' | 'offset' | 'timestamp' | 'key' | 'value' | 'headers'
>

/** Reads topics incrementally, returning each record once. */
export interface TopicReader {
  /** The topics whose oldest records were deleted by something other than compaction. */
  readonly shortened: ReadonlySet<string>
  read(): AsyncIterable<readonly StoredRecord[]>
  recordPosition(record: StoredRecord): RecordPosition
}

/** Reads the committed records of a cluster's topics. */
export class Topics implements TopicReader {
  readonly shortened = new Set<string>()
  private readonly session: Session
  private readonly clients: TopicsDeps['clients']
  private readonly isWanted: (topic: string) => boolean
  private readonly named: () => Iterable<string>
  private readonly streams = new Map<string, Stream>()

  /**
   * The `named` callback lists the topics that are expected to exist. If the brokers do not list one of them, this
   * class checks whether an ACL hides it.
   */
  constructor({ session, clients }: TopicsDeps, isWanted: (topic: string) => boolean, named: () => Iterable<string>) {
    this.named = named
    this.session = session
    this.clients = clients
    this.isWanted = isWanted
  }

  /** Returns a reader for the topics in a map, which may still grow. */
  static of(deps: TopicsDeps, named: ReadonlyMap<string, unknown>): Topics {
    return new Topics(
      deps,
      (topic) => named.has(topic),
      () => named.keys(),
    )
  }

  recordPosition({ topic, partition, offset, timestamp }: StoredRecord): RecordPosition {
    return { stream: this.streams.get(`${topic} ${partition}`)?.number ?? 0, offset, timestamp }
  }

  /**
   * Reads from where the last call stopped to the current end of the topics, waiting for any open transactions in that
   * range.
   */
  async *read(): AsyncGenerator<readonly ConsumedRecord[]> {
    const { session } = this
    session.step('reading the topics')
    const assign = await this.unread()
    if (assign.length === 0) return
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(), 2 * session.timeoutMs)
    const signal = AbortSignal.any([session.signal, late.signal])
    // Do not use `until: 'end'`. It would stop before an open transaction, whose records the next call would then skip.
    const consumer = this.clients.consumer.consumer({ assign, prefetchBytes: PREFETCH_BYTES, signal })
    try {
      for await (const records of consumer.batches()) {
        session.counts.records += records.length
        yield* toChunks(records, BATCH_RECORDS)
        // Yield to the event loop, which the worker's tasks and heartbeats share.
        await nextTurn()
        timer.refresh()
      }
    } finally {
      clearTimeout(timer)
      consumer.close()
    }
    session.signal.throwIfAborted()
    if (late.signal.aborted)
      throw new Error(
        `The topics returned no record for ${session.timeoutMs / 500} s. A transaction may be open in them.`,
      )
  }

  private async unread() {
    const { admin } = this.clients.admin
    const topics = (await admin.listTopics()).filter(({ name }) => this.isWanted(name))
    // Check for topics that ACLs hide. They would look empty, and all their rows would be reported as missing.
    const listed = new Set(topics.map(({ name }) => name))
    for (const topic of this.named()) {
      const denial = listed.has(topic) ? null : await denialFor(admin, topic)
      if (denial !== null) throw denial.needing('read')
    }
    const assign = []
    for (const { name: topic, topicId, partitions } of topics)
      for (const partition of partitions.keys()) {
        const { earliest, latest } = await admin.offsets(topic, partition)
        const name = `${topic} ${partition}`
        const known = this.streams.get(name)
        if (known === undefined && earliest > 0 && (await this.deletes(topic))) this.shortened.add(topic)
        const stream = known ?? { number: this.streams.size, topicId, next: earliest }
        if (stream.topicId !== topicId) throw new Error(`The topic ${topic} was deleted and recreated meanwhile.`)
        if (stream.next < latest) assign.push({ topic, partition, from: { offset: stream.next }, to: latest })
        this.streams.set(name, { ...stream, next: latest })
      }
    return assign
  }

  private async deletes(topic: string): Promise<boolean> {
    const configs = await this.clients.admin.admin.topicConfigs(topic)
    return configs.find(({ name }) => name === 'cleanup.policy')?.value !== 'compact'
  }
}
