import { ErrorCode, RESTORE_OFFSET_GAP } from '@millrace/base'
import { type Client, KafkaError, text } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import {
  COMPACTED_STEPS,
  type Content,
  COPIER_GROUP,
  PARTITIONS,
  type Row,
  STEP_TOPICS,
  TOPICS,
  WORKER_GROUP,
} from './ledger.ts'

export const BUCKET_URL = 's3://simulated'
const RETRY_MS = 300
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1' }
const CONFIGS: Readonly<Record<string, Record<string, string>>> = {
  tiered: TIERED,
  'tiered-credits': TIERED,
  [COMPACTED_STEPS]: {
    'cleanup.policy': 'compact',
    'segment.ms': '300',
    'min.cleanable.dirty.ratio': '0',
    'delete.retention.ms': '500',
  },
}

/** Administers and reads one cluster in the restore scenario. Each call is retried until it succeeds. */
export class SiteOperator {
  /** The most recent failure, which is reported if a call never succeeds. */
  failure = 'no call has failed'
  readonly process: ClientProcess
  readonly client: Client
  private readonly trace: (text: string) => void
  private readonly topics: readonly string[]

  constructor(process: ClientProcess, trace: (text: string) => void, topics: readonly string[] = TOPICS) {
    this.topics = topics
    this.process = process
    this.client = process.client(TIMEOUTS)
    this.trace = trace
  }

  async createTopics(): Promise<void> {
    const create = (name: string): Promise<unknown> =>
      this.client.admin
        .createTopic({ name, partitions: PARTITIONS.length, configs: CONFIGS[name] ?? {} })
        .catch(ignoring(ErrorCode.TOPIC_ALREADY_EXISTS))
    await Promise.all(this.topics.map((name) => this.retry(() => create(name))))
  }

  async deleteTopic(name: string): Promise<void> {
    await this.retry(() => this.client.admin.deleteTopic(name).catch(ignoring(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)))
  }

  /** Takes a restore point and returns its time. */
  async backUp(): Promise<number> {
    return (await this.retry(() => this.client.admin.backUpCluster())).takenAt
  }

  async restore(at: number | null): Promise<void> {
    await this.retry(() =>
      this.client.admin.restoreCluster(BUCKET_URL, at === null ? {} : { at }).catch((error: unknown) => {
        // The response to the attempt that completed the restore may have been lost.
        if (!String(error).includes('was already restored')) throw error
      }),
    )
  }

  /** Waits until the consumer group and the share group have both processed all of the topic `plain`. */
  async awaitGroups({ hasMarkers = false } = {}): Promise<void> {
    await this.retry(async () => {
      const ends = await this.ends(['plain'])
      for (const [group, offsets] of Object.entries(await this.groupOffsets())) {
        if (offsets.join() === ends.join()) continue
        // The copier may be finished without having reached the log end. It commits offsets only when it receives
        // records, so its offset does not advance over transaction markers at the end of the log.
        if (hasMarkers && group === 'copierOffsets' && (await this.followLastRecords(offsets, ends))) continue
        throw new Error(`${group} are ${offsets.join()}, not ${ends.join()}`)
      }
    })
  }

  /**
   * Whether, for each partition of the topic `plain`, the given offset is past the last committed record but not past
   * the log end.
   */
  private async followLastRecords(offsets: readonly number[], ends: readonly number[]): Promise<boolean> {
    const rows = (await this.readRows()).filter(({ topic }) => topic === 'plain')
    return (
      rows.every(({ partition, offset }) => offset < (offsets[partition] ?? 0)) &&
      offsets.every((offset, partition) => offset <= (ends[partition] ?? 0))
    )
  }

  /** Returns how many restores have left a gap in every partition. */
  countGaps(): Promise<number> {
    const partitions = this.topics.flatMap((topic) => PARTITIONS.map((partition) => ({ topic, partition })))
    return this.retry(async () => {
      const ends = await Promise.all(
        partitions.map(({ topic, partition }) => this.client.admin.offsets(topic, partition)),
      )
      return Math.floor(Math.min(...ends.map(({ latest }) => latest)) / RESTORE_OFFSET_GAP)
    })
  }

  /** Waits until no transaction is open, and reads everything. */
  read(): Promise<Content> {
    return this.retry(async () => {
      const rows = await this.readRows()
      const steps = (await this.ends(STEP_TOPICS)).reduce((sum, end) => sum + end, 0)
      return { rows, steps, ...(await this.groupOffsets()) }
    })
  }

  /** Reads all records, without retries. Rejects if a transaction is open. */
  async readRows(): Promise<Row[]> {
    const partitions = this.topics.flatMap((topic) => PARTITIONS.map((partition) => ({ topic, partition })))
    const [open] = await this.client.admin.transactions.openIn(partitions)
    if (open !== undefined) throw new Error(`a transaction is open: ${JSON.stringify(open)}`)
    // Also check the last stable offsets, because a leader reports a transaction as ended before its marker is
    // replicated.
    const ends = await this.client.admin.partitionOffsets(partitions, 'latest')
    const stable = await this.client.admin.partitionOffsets(partitions, 'last-stable')
    if (stable.includes(null) || stable.join() !== ends.join())
      throw new Error(`the last stable offsets are ${stable.join()}, not ${ends.join()}`)
    const rows: Row[] = []
    const assign = this.topics.map((topic) => ({ topic, from: 'earliest' as const }))
    const consumer = this.client.consumer({ assign, until: 'end', committedOnly: true, key: text, value: text })
    for await (const { topic, partition, offset, key, value } of consumer)
      rows.push({ topic, partition, offset: withoutGaps(offset), key, value })
    return rows
  }

  private ends(topics: readonly string[]): Promise<number[]> {
    const { admin } = this.client
    return Promise.all(
      topics.flatMap((topic) => PARTITIONS.map(async (at) => withoutGaps((await admin.offsets(topic, at)).latest))),
    )
  }

  private async groupOffsets(): Promise<Pick<Content, 'copierOffsets' | 'workerOffsets'>> {
    const { groups, shareGroups } = this.client.admin
    const byPartition = async (rows: Promise<readonly Pick<Row, 'partition' | 'offset'>[]>): Promise<number[]> => {
      const found = await rows.catch(ignoring(ErrorCode.GROUP_ID_NOT_FOUND))
      return PARTITIONS.map((at) =>
        withoutGaps(Math.max(0, found?.find(({ partition }) => partition === at)?.offset ?? 0)),
      )
    }
    return {
      copierOffsets: await byPartition(groups.offsets(COPIER_GROUP)),
      workerOffsets: await byPartition(shareGroups.offsets(WORKER_GROUP)),
    }
  }

  async retry<T>(call: () => Promise<T>): Promise<T> {
    for (;;)
      try {
        return await call()
      } catch (error) {
        this.trace((this.failure = String(error)))
        await this.process.sleep(RETRY_MS)
      }
  }
}

/** Returns the offset that a record would have if restores left no gaps. */
function withoutGaps(offset: number): number {
  return offset % RESTORE_OFFSET_GAP
}

function ignoring(code: number): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof KafkaError) || error.code !== code) throw error
  }
}
