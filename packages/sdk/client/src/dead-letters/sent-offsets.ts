// Tracks which dead letters were sent back, with one bit per offset in the compacted topic TOPIC.sent-back. Committed
// group offsets would not work: they expire, and they cannot express the gaps that a filter leaves.
//
// Each record holds one page of bits under the key TOPIC_ID/PARTITION/PAGE. The value starts with the total number of
// pages written so far for this topic ID (4 bytes), followed by the bits. A reader that finds fewer pages knows that
// some were deleted.
import { ErrorCode, getOrInsert, MillraceError, namedCommand, progressTopic, ZERO_UUID } from '@millrace/base'
import { inheritedReplicationFactor } from '../admin/original-replicas.ts'
import { type TopicOrigin, topicOrigin } from '../admin/topic-origin.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import type { ProducerRecord } from '../records/record.ts'
import { rethrowNeeding } from '../security/authorization-error.ts'
import { type Call, fetchTopicConfig, committedRanges, scan, ignoreErrors } from './topic-scan.ts'
import type { DeadLetterPosition } from './types.ts'

const PAGE_OFFSETS = 8_192
const COUNT_BYTES = 4
const VALUE_BYTES = COUNT_BYTES + PAGE_OFFSETS / 8
const KEY = /^[^/]+\/\d+\/\d+$/

/** The stored progress of one dead letter topic. */
export class SentOffsets {
  readonly name: string
  /** All runs on a topic share this ID, so each run fences the previous one. */
  readonly transactionalId: string
  private readonly call: Call
  private readonly source: TopicMetadata
  private pages = new Map<string, Buffer>()
  /**
   * Whether the dead letter topic was mirrored from another cluster, and the pages are still keyed by its topic ID in
   * that cluster. If so, the next commit rewrites all pages under the current topic ID.
   */
  private areInherited = false
  private exists = false

  constructor(call: Call, source: TopicMetadata) {
    this.call = call
    this.source = source
    this.name = progressTopic(source.name)
    this.transactionalId = `${this.name}.${source.topicId}`
  }

  has(position: DeadLetterPosition): boolean {
    const { key, byte, bit } = this.locate(position)
    return ((this.pages.get(key)?.[byte] ?? 0) & bit) !== 0
  }

  /** The records that mark these positions as sent, and a function to call once they are committed. */
  mark(positions: readonly DeadLetterPosition[]): { records: ProducerRecord[]; committed(): void } {
    const changed = new Map(this.areInherited ? Array.from(this.pages, ([key, page]) => [key, Buffer.from(page)]) : [])
    for (const position of positions) {
      const { key, byte, bit } = this.locate(position)
      const page = getOrInsert(changed, key, () => Buffer.from(this.pages.get(key) ?? Buffer.alloc(VALUE_BYTES)))
      page.writeUInt8(page.readUInt8(byte) | bit, byte)
    }
    const count = this.pages.size + [...changed.keys()].filter((key) => !this.pages.has(key)).length
    for (const page of changed.values()) page.writeUInt32BE(count)
    return {
      records: Array.from(changed, ([key, value]) => ({ topic: this.name, partition: 0, key, value })),
      committed: () => {
        changed.forEach((page, key) => this.pages.set(key, page))
        this.areInherited = false
      },
    }
  }

  /**
   * Reads which dead letters have been sent back, if the progress topic exists. The result may lack the latest commits
   * of a concurrent run.
   */
  async load(): Promise<void> {
    const { client, options } = this.call
    const topic = await ignoreErrors(
      [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
      client.admin.describeTopic(this.name, options),
    ).catch(rethrowNeeding('read'))
    this.exists = topic !== null
    if (topic !== null) await this.read(topic, 0)
  }

  /** Reads all progress. Call it after fencing the other runs. */
  async loadFinal(): Promise<void> {
    const { cluster, options } = this.call
    await this.read(await cluster.topicWith(0, this.name, options.signal), 'latest')
  }

  /**
   * Waits for the commit marker of the record at `offset`. Markers are written asynchronously, and `load` cannot see
   * the record until then.
   */
  async awaitVisible(offset: number): Promise<void> {
    const topic = this.call.cluster.cachedTopic(this.name)
    // Errors are ignored, because the records have already been sent.
    if (topic !== null) await committedRanges(this.call, topic, offset + 1).catch(() => undefined)
  }

  /**
   * Like `load`, but rejects if some of the stored progress appears to be lost, or if new progress could not be stored.
   */
  async loadVerified(): Promise<void> {
    if (this.source.topicId === ZERO_UUID)
      throw refusal(`Topic ${this.source.name} has no topic id.`, 'Use brokers of Apache Kafka 2.8 or later.')
    // A run creates the progress topic before it uses the transactional ID. So if the ID has been used and the topic is
    // missing, the topic was deleted. Check the ID first, because a concurrent run could otherwise create both between
    // the two checks.
    const { client, options } = this.call
    const absent = [ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION]
    const used = await ignoreErrors(absent, client.admin.transactions.describe([this.transactionalId], options)).catch(
      rethrowNeeding('write'),
    )
    await this.load()
    if (this.exists) await this.checkRetention()
    // Check with the controller, because a broker may not yet know a topic that another run has just created.
    else if ((await this.create({ validateOnly: true })) && used !== null)
      throw this.lost('was deleted', `On Millrace, run "${namedCommand('topic undelete', this.name)}". `)
  }

  /** Creates the progress topic if necessary. Resolves with true if the topic did not exist yet. */
  async create({ validateOnly = false } = {}): Promise<boolean> {
    if (this.exists) return false
    const { client, options } = this.call
    // Use the dead letter topic's replication factor. With the common broker default of 1, losing one disk would lose
    // track of which dead letters were sent.
    const replicationFactor = await inheritedReplicationFactor(client.admin, this.source)
    const copies = replicationFactor > 1 ? { replicationFactor } : {}
    const topic = { name: this.name, partitions: 1, ...copies, configs: { 'cleanup.policy': 'compact' } }
    const creating = client.admin.createTopic(topic, { ...options, validateOnly })
    return (await ignoreErrors([ErrorCode.TOPIC_ALREADY_EXISTS], creating)) !== null
  }

  private async read(topic: TopicMetadata, stableTo: 0 | 'latest', origin: TopicOrigin | null = null): Promise<void> {
    const { topicId } = origin ?? this.source
    const ranges = await committedRanges(this.call, topic, stableTo)
    const pages = new Map<string, Buffer>()
    let count = 0
    let hasOtherId = false
    for await (const batch of scan(this.call, topic, ranges))
      for (const { key, value } of batch) {
        const name = Buffer.from(key ?? []).toString()
        if (value?.length !== VALUE_BYTES || !KEY.test(name)) throw this.lost('has records of another program')
        if (name.startsWith(`${topicId}/`)) {
          const page = Buffer.from(value)
          pages.set(this.source.topicId + name.slice(topicId.length), page)
          count = page.readUInt32BE()
        } else hasOtherId = true
      }
    if (pages.size === 0 && hasOtherId) {
      const found = origin === null ? await this.origin() : null
      if (found === null) throw this.ofOtherTopic()
      return this.read(topic, stableTo, found)
    }
    const isEmptied = pages.size === 0 && ranges.some(({ start }) => start > 0)
    if (isEmptied || pages.size !== count) throw this.lost('has lost records')
    if (origin !== null) for (const [key, page] of pages) unmarkLost(key, page, origin)
    this.pages = pages
    this.areInherited = origin !== null
  }

  /**
   * Returns the source of the dead letter topic, if `millrace migrate` has mirrored both this topic and its progress
   * topic from another cluster. Otherwise returns null. Rejects if either mirror topic has not been promoted yet.
   */
  private async origin(): Promise<TopicOrigin | null> {
    const { client, options } = this.call
    const originOf = async (topic: string): Promise<TopicOrigin | null> => {
      const settings = await ignoreErrors(
        [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
        client.admin.topicConfigs(topic, options),
      )
      return topicOrigin(new Map(settings?.map(({ name, value }) => [name, value])))
    }
    const progress = await originOf(this.name)
    const letters = progress === null ? null : await originOf(this.source.name)
    if (progress === null || letters === null || letters.topicId === this.source.topicId) return null
    if (progress.isPromoted && letters.isPromoted) return letters
    throw new MillraceError(
      'STORE_DAMAGED',
      `Which dead letters were sent back is unknown until the mirror topics ${this.source.name} and ${this.name} are promoted.`,
      { fix: 'Send them back on the source cluster, or run: millrace migrate promote' },
    )
  }

  private async checkRetention(): Promise<void> {
    const policy =
      (await fetchTopicConfig(this.call, this.name, 'check that its progress does not expire'))?.get(
        'cleanup.policy',
      ) ?? 'compact'
    if (policy !== 'compact')
      throw refusal(
        `Topic ${this.name} records which dead letters were sent back, but with cleanup.policy=${policy} its records expire.`,
        `Set cleanup.policy=compact for ${this.name}.`,
      )
  }

  private locate({ partition, offset }: DeadLetterPosition): { key: string; byte: number; bit: number } {
    const index = offset % PAGE_OFFSETS
    const key = `${this.source.topicId}/${partition}/${Math.floor(offset / PAGE_OFFSETS)}`
    return { key, byte: COUNT_BYTES + (index >> 3), bit: 1 << (index & 7) }
  }

  /**
   * Builds the error for progress that was stored for a different topic ID. If the dead letter topic is a mirrored or
   * restored copy, that progress still applies. If the topic was recreated, it does not. The user has to decide,
   * because even record timestamps cannot tell the two cases apart: copying may change them.
   */
  private ofOtherTopic(): MillraceError {
    return new MillraceError(
      'STORE_DAMAGED',
      `Topic ${this.source.name} was recreated or copied after the last run. If it is a copy, its dead letters may have been sent back already.`,
      { fix: `To treat all of them as not sent, delete topic ${this.name}.` },
    )
  }

  private lost(what: string, recovery = ''): MillraceError {
    return new MillraceError(
      'STORE_DAMAGED',
      `Topic ${this.name}, which records the dead letters that were sent back, ${what}.`,
      {
        fix: `${recovery}To treat all dead letters as not sent, create ${this.name} again, empty and with cleanup.policy=compact.`,
      },
    )
  }
}

/**
 * Clears the "sent" marks of dead letters that had not been mirrored yet when the mirror topic was promoted. New dead
 * letters reuse those offsets, and would wrongly count as sent.
 */
function unmarkLost(key: string, page: Buffer, { endOffsets }: TopicOrigin): void {
  const [partition = 0, number = 0] = key.split('/').slice(-2).map(Number)
  const kept = Math.max(0, (endOffsets[partition] ?? Number.POSITIVE_INFINITY) - number * PAGE_OFFSETS)
  if (kept >= PAGE_OFFSETS) return
  const byte = COUNT_BYTES + (kept >> 3)
  page.writeUInt8(page.readUInt8(byte) & ((1 << (kept & 7)) - 1), byte)
  page.fill(0, byte + 1)
}

function refusal(message: string, fix: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', message, { fix })
}
