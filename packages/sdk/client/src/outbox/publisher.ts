// Moves rows to their topics exactly once. Each transaction also writes the IDs of its rows to the progress topic, and
// the rows are deleted after the commit. Only the rows of the last committed transaction can therefore be both in a
// topic and in the table. A new publisher fences all earlier ones, reads those IDs, and deletes their rows first.
import { ErrorCode, MillraceError } from '@millrace/base'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import { type Call, committedRanges, ignoreErrors, type Range, scan } from '../dead-letters/topic-scan.ts'
import type { Producer } from '../producer/producer.ts'
import type { OutboxTable, Row, RowId } from './table.ts'

const PROGRESS_CONFIGS = { 'cleanup.policy': 'compact', 'segment.bytes': String(64 * 1024 * 1024) }

export interface PublisherDeps extends Call {
  readonly table: OutboxTable
  /** A new producer, whose transactional ID is the outbox's name. */
  readonly producer: Producer
  readonly name: string
  readonly batchRows: number
  /** The key of the progress records. It keeps two databases apart that were given the same name. */
  readonly outboxId: string
}

/** A publisher must not be used after an error, because its last transaction may or may not have committed. */
export class Publisher {
  private readonly deps: PublisherDeps
  private published: readonly RowId[] = []
  /**
   * Transactions start with one row and then double. A rejected row thus ends up being retried alone, so the rows
   * before it are published, and the retries do not fill the topics with aborted copies of the rows after it.
   */
  private maxRows = 1

  constructor(deps: PublisherDeps) {
    this.deps = deps
  }

  async recover(): Promise<void> {
    const { producer, table, options } = this.deps
    const topic = await this.progressTopic()
    await producer.transaction(() => undefined, options)
    this.published = await this.readProgress(topic)
    await table.delete(this.published)
  }

  /** Publishes the oldest rows, and resolves with their number. */
  async publish(): Promise<number> {
    const { table, batchRows } = this.deps
    const rows = await table.read(this.maxRows)
    this.maxRows = Math.min(2 * this.maxRows, batchRows)
    if (rows.length === 0) return 0
    const published = new Map(this.published)
    if (rows.some(({ id, uuid }) => published.get(id) === uuid))
      throw new MillraceError('IO_FAILED', 'Rows that were published and deleted are still in the table.', {
        fix: 'Connect the relay to the primary server, with the permission to delete every row.',
      })
    this.published = rows.map(({ id, uuid }) => [id, uuid])
    await this.send(rows)
    await table.delete(this.published)
    return rows.length
  }

  private async send(rows: readonly Row[]): Promise<void> {
    const { producer, name, outboxId } = this.deps
    const records = rows.map(({ topic, key, value, headers, uuid }) => ({
      topic,
      key,
      value,
      headers: { 'event-id': uuid, ...(JSON.parse(headers ?? 'null') as Record<string, string | null> | null) },
    }))
    const progress = { topic: name, partition: 0, key: outboxId, value: JSON.stringify(this.published) }
    let first: Error | undefined
    const onFailure = (cause: Error & { readonly fix?: string | null }, index: number): void => {
      const what = index < rows.length ? `Row ${rows[index]?.id}` : 'The progress'
      first ??= Object.assign(new Error(`${what} cannot be published: ${cause.message}`, { cause }), { fix: cause.fix })
    }
    try {
      await producer.transaction((tx) => tx.sendAll([...records, progress], { onFailure }))
    } catch (error) {
      throw first ?? error
    }
  }

  private async progressTopic(): Promise<TopicMetadata> {
    const { client, name, options } = this.deps
    const known = await ignoreErrors([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION], client.admin.describeTopic(name, options))
    if (known === null) await this.createProgressTopic()
    // This also keeps the relay from writing its progress into an ordinary topic that has its name.
    const configs = await client.admin.topicConfigs(name, options)
    if (configs.some((config) => config.name === 'cleanup.policy' && config.value !== 'compact'))
      throw new MillraceError('CONFIG_INVALID', `The progress topic ${name} is not compacted, so its records expire.`, {
        fix: 'Give the outbox a name that no other topic has, or set cleanup.policy=compact.',
      })
    return known ?? client.admin.describeTopic(name, options)
  }

  /** Tries three replicas first. The list of brokers is no guide, because it lacks those that are down. */
  private async createProgressTopic(): Promise<void> {
    const { client, producer, name, options } = this.deps
    // In a new cluster, this waits until there are enough brokers for the transaction log.
    await producer.transaction(() => undefined, options)
    for (let replicationFactor = 3; ; replicationFactor--) {
      // Unlike a replication factor of 1, the default gets more replicas when brokers join.
      const topic = {
        name,
        partitions: 1,
        ...(replicationFactor > 1 && { replicationFactor }),
        configs: PROGRESS_CONFIGS,
      }
      const created = ignoreErrors([ErrorCode.TOPIC_ALREADY_EXISTS], client.admin.createTopic(topic, options))
      const tooMany = replicationFactor > 1 ? [ErrorCode.INVALID_REPLICATION_FACTOR] : []
      if (
        await ignoreErrors(
          tooMany,
          created.then(() => true),
        )
      )
        return
    }
  }

  /** Searches backward for the last committed progress record, which may be followed by many aborted ones. */
  private async readProgress(topic: TopicMetadata): Promise<readonly RowId[]> {
    const [all] = (await committedRanges(this.deps, topic, 'latest')) as [Range]
    let last: string | undefined
    for (let { end } = all, length = 4; last === undefined && end > all.start; end -= length, length *= 4)
      for await (const batch of scan(this.deps, topic, [{ ...all, start: Math.max(all.start, end - length), end }]))
        for (const { key, value } of batch)
          if (Buffer.from(key ?? []).toString() === this.deps.outboxId) last = Buffer.from(value ?? []).toString()
    return JSON.parse(last ?? '[]') as readonly RowId[]
  }
}
