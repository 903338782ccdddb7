// Inspects the origin, the topic to which dead letters are sent back: whether it is a valid target, which records it
// accepts, and which groups read it.
import { gzipSync } from 'node:zlib'
import { ErrorCode, MillraceError, progressSource, toChunks } from '@millrace/base'
import type { GroupListing } from '../admin/group-descriptions.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import { BatchError, KafkaError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { withRetries } from '../retry.ts'
import { AuthorizationError, rethrowNeeding } from '../security/authorization-error.ts'
import { type Call, fetchTopicConfig, ignoreErrors } from './topic-scan.ts'
import type { SendBackOptions, SendBackResult } from './types.ts'

export interface Origin {
  readonly name: string
  readonly metadata: TopicMetadata
  readonly partitions: number
  readonly compacted: boolean | null
  readonly maxBytes: number
}

export const OVERWRITE_HINT = '--overwrite, or the option overwrite, accepts that they are replaced'

export type Payload = Pick<ConsumedRecord, 'key' | 'value' | 'headers'>

/**
 * Matches the internal topics of brokers, the schema registry and streams, which only their owners can safely write.
 * A repartition topic takes the dead letters that name their step.
 */
const INTERNAL = /^__|^_schemas$|-changelog$/

export function isInternal(topic: string): boolean {
  return INTERNAL.test(topic) || progressSource(topic) !== null
}

/** Rejects if dead letters of `source` must not be sent to this topic. */
export async function describeOrigin(
  call: Call,
  source: string,
  { origin: name, overwrite = false }: SendBackOptions,
): Promise<Origin> {
  const refusal = (why: string, fix: string): MillraceError =>
    new MillraceError('REQUEST_REFUSED', `Dead letters cannot be sent back to topic ${name}: ${why}.`, { fix })
  if (name === source)
    throw refusal('it is the dead letter topic', 'Specify the topic from which the records were read.')
  if (isInternal(name)) throw refusal('it is an internal topic', 'Only the program that owns it can write its records.')
  const { client, options } = call
  const topic = await ignoreErrors(
    [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    client.admin.describeTopic(name, options),
  ).catch(rethrowNeeding('write'))
  if (topic === null) throw refusal('it does not exist', 'Check the name, or create the topic first.')
  const config = await (overwrite
    ? fetchTopicConfig(call, name, 'predict which records the origin rejects')
    : requireConfig(call, name))
  return {
    name,
    metadata: topic,
    partitions: topic.partitions.length,
    compacted: config?.get('cleanup.policy')?.includes('compact') ?? null,
    maxBytes: Number(config?.get('max.message.bytes') ?? Number.POSITIVE_INFINITY),
  }
}

async function requireConfig({ client, cluster, options }: Call, name: string): Promise<Map<string, string | null>> {
  try {
    // Retry, because a broker may not know a new topic yet.
    const read = () => client.admin.topicConfigs(name, options)
    const entries = await withRetries(`settings of topic ${name}`, cluster.retryPolicy(options.signal), read)
    return new Map(entries.map((entry) => [entry.name, entry.value]))
  } catch (error) {
    if (!(error instanceof AuthorizationError)) throw error
    throw error.with({
      what: `sending back cannot tell whether topic ${name} is compacted and has newer values (${OVERWRITE_HINT})`,
    })
  }
}

/** The size of a batch header plus the minimum overhead of a record. */
const OVERHEAD_BYTES = 68

/**
 * Predicts from the topic's configuration whether a record would be rejected, for a dry run. The record size is
 * estimated to within a few bytes.
 */
export function expectedRejection({ name, compacted, maxBytes }: Origin, payload: Payload): KafkaError | null {
  const what = `topic ${name}`
  if (compacted === true && payload.key === null)
    return new KafkaError(ErrorCode.INVALID_RECORD, what, 'it is compacted, and the record has no key')
  const parts = payloadBuffers(payload)
  // Compression adds a little to data that it cannot shrink.
  if (payloadSize(payload) * 1.01 + 2 * OVERHEAD_BYTES <= maxBytes) return null
  if (gzipSync(Buffer.concat(parts)).length + OVERHEAD_BYTES <= maxBytes) return null
  return new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, what, `the record is larger than max.message.bytes (${maxBytes})`)
}

const MAX_BATCH_BYTES = 256 << 10

/**
 * Splits the records to send back into transactions. A record that might be rejected gets its own transaction, and
 * batches stay well below the topic's size limit. This keeps one rejection from aborting other records. Those would
 * have to be sent again, and `read_uncommitted` readers, such as share groups, would receive them twice.
 */
export class TransactionPlanner {
  /** The producer's batch size. If the topic's limit is unknown, each record is sent in its own batch. */
  readonly maxBatchBytes: number
  private readonly isLimitKnown: boolean
  /** The size up to which a record is known to be accepted. */
  private safeBytes: number
  private acceptsNullKey: boolean

  constructor({ maxBytes, compacted }: Origin, maxRequestBytes = Number.POSITIVE_INFINITY) {
    this.isLimitKnown = Number.isFinite(maxBytes)
    const capacity = this.isLimitKnown ? Math.min(maxBytes, maxRequestBytes) - 2 * OVERHEAD_BYTES : 0
    this.maxBatchBytes = Math.max(1, Math.min(MAX_BATCH_BYTES, Math.floor(capacity / 2)))
    // Leave a safety margin, because a batch can exceed `maxBatchBytes` by the size of its last record's headers.
    this.safeBytes = capacity / 4
    this.acceptsNullKey = compacted === false
  }

  /**
   * Splits records into transactions, in order. Sending stops at the first rejection, so the plan can assume that all
   * earlier records were accepted. For example, the first keyless record is sent alone if the topic might require keys.
   * Later keyless records are then known to be safe.
   */
  split<T extends { readonly record: Payload }>(records: readonly T[]): (readonly T[])[] {
    const parts: T[][] = [[]]
    for (const item of records) {
      const [bytes, hasKey] = [payloadSize(item.record), item.record.key !== null]
      if (bytes <= this.safeBytes && (hasKey || this.acceptsNullKey)) parts.at(-1)?.push(item)
      else parts.push([item], [])
      this.acceptsNullKey ||= !hasKey
      if (!this.isLimitKnown) this.safeBytes = Math.max(this.safeBytes, bytes)
    }
    return parts.filter((part) => part.length > 0)
  }
}

export function payloadSize(payload: Payload): number {
  return payloadBuffers(payload).reduce((sum, { length }) => sum + length, 0)
}

function payloadBuffers({ key, value, headers }: Payload): Uint8Array[] {
  const ofHeaders = headers.flatMap((header) => [Buffer.from(header.key), header.value])
  return [key, value, ...ofHeaders].filter((part) => part !== null)
}

const MAX_GROUPS = 2_000
const GROUPS_PER_REQUEST = 100

/**
 * Returns the groups that read the topic: those that have committed offsets for it, or a member that is assigned one of
 * its partitions.
 */
export async function findConsumerGroups(
  call: Pick<Call, 'client' | 'options'>,
  topic: string,
): Promise<Pick<SendBackResult, 'groups' | 'uncheckedGroups'>> {
  const { groups: admin, shareGroups } = call.client.admin
  const all = await admin.list(call.options)
  const checked = all.slice(0, MAX_GROUPS)
  const groups: string[] = []
  let uncheckedGroups = all.length - checked.length
  for (const { isShare, page } of paginate(checked)) {
    const offsets = await each<readonly TopicPartition[]>(
      (isShare ? shareGroups : admin).offsetsOfAll(page, call.options),
    )
    const described = await each(admin.describe(page, call.options))
    for (const [at, id] of page.entries()) {
      const assigned = described[at]?.members.flatMap(({ assignment }) => assignment)
      if (
        [offsets[at], assigned].some((partitions) =>
          partitions?.some((topicPartition) => topicPartition.topic === topic),
        )
      )
        groups.push(id)
      // Brokers refuse to describe a group that reads a hidden topic, so its offsets must suffice.
      else if (offsets[at] === undefined) uncheckedGroups++
    }
  }
  return { groups: groups.toSorted(), uncheckedGroups }
}

/** Splits groups into pages. Share groups get separate pages, because their offsets use a different API. */
function* paginate(groups: readonly GroupListing[]): Iterable<{ isShare: boolean; page: readonly string[] }> {
  for (const [isShare, listed] of Map.groupBy(groups, ({ type }) => type === 'share'))
    for (const page of toChunks(listed, GROUPS_PER_REQUEST)) yield { isShare, page: page.map(({ groupId }) => groupId) }
}

/** The results of a call with several items; undefined for those that failed. */
async function each<T>(request: Promise<readonly T[]>): Promise<readonly (T | undefined)[]> {
  try {
    return await request
  } catch (error) {
    if (error instanceof BatchError)
      return error.outcomes.map((outcome) => (outcome instanceof Error ? undefined : (outcome as T)))
    if (error instanceof KafkaError) return []
    throw error
  }
}
