import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError, type TopicPartition } from '@millrace/client'
import type { ClientWorld } from '@millrace/client/internal'

type OffsetSpec = 'earliest' | 'latest' | 'max-timestamp'

interface Lookup {
  readonly partitions: TopicPartition[]
  readonly response: Promise<readonly (number | null)[]>
}

/** Looks up offsets at the source. Lookups are batched, because thousands of partitions may start mirroring at once. */
export class SourceOffsets {
  private readonly admin: Pick<Client['admin'], 'partitionOffsets'>
  private readonly clock: ClientWorld
  private readonly unsent = new Map<OffsetSpec, Lookup>()

  constructor(admin: Pick<Client['admin'], 'partitionOffsets'>, clock: ClientWorld) {
    this.admin = admin
    this.clock = clock
  }

  /** Returns a source partition's earliest and latest offsets. */
  async range(topicPartition: TopicPartition): Promise<{ readonly earliest: number; readonly latest: number }> {
    const [earliest, latest] = await Promise.all([
      this.listOffset(topicPartition, 'earliest'),
      this.listOffset(topicPartition, 'latest'),
    ])
    if (earliest === null || latest === null)
      throw new Error(`topic ${topicPartition.topic} partition ${topicPartition.partition} has no leader at the source`)
    return { earliest, latest }
  }

  /**
   * The offset of the record with the highest timestamp; null if there is none, or if the source is too old to report
   * it.
   */
  async newestRecord(topicPartition: TopicPartition): Promise<number | null> {
    return this.listOffset(topicPartition, 'max-timestamp').catch((error: unknown) => {
      if (error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION) return null
      throw error
    })
  }

  private async listOffset({ topic, partition }: TopicPartition, at: OffsetSpec): Promise<number | null> {
    const { partitions, response } = this.unsent.get(at) ?? this.begin(at)
    const index = partitions.push({ topic, partition }) - 1
    return (await response)[index] ?? null
  }

  private begin(at: OffsetSpec): Lookup {
    const partitions: TopicPartition[] = []
    const response = new Promise<void>((resolve) => void this.clock.afterReading(resolve)).then(() => {
      this.unsent.delete(at)
      return this.admin.partitionOffsets(partitions, at)
    })
    this.unsent.set(at, { partitions, response })
    return { partitions, response }
  }
}
