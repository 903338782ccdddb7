import { hash } from 'node:crypto'
import { argument, asBuffer, isUuid, MillraceError, sum, toChunks, uuidFromBytes } from '@millrace/base'
import { DescribeErasuresApi, EraseRecordsApi, type EraseRecordsRequest } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { Consumer } from '../consumer/consumer.ts'
import { Producer } from '../producer/producer.ts'
import { type ConsumedRecord, type Data, isData, type RecordHeader } from '../records/record.ts'
import type { AdminCall, CallOptions } from './calls.ts'
import { changeFields, limits, namedArguments, notIgnored, OPTIONS, options as callOptions } from './arguments.ts'
import { unwrapOne } from './outcomes.ts'
import { type ChangeOptions, describeTopics } from './topics.ts'

/** The records of a topic that an erasure removes. */
export interface ErasureSelection {
  readonly topic: string
  /** Exact keys. One erasure has at most 10,000 keys and prefixes. */
  readonly keys?: readonly Data[]
  /** Selects every key that begins with one of these. */
  readonly prefixes?: readonly Data[]
  /** The header that holds the key, as in a schedule topic. By default the record's own key counts. */
  readonly keyHeader?: string
  /** Restricts the erasure to records with at least one of these headers, such as the origin of a dead letter. */
  readonly headers?: Readonly<Record<string, string>>
  /** The number of bytes at the end of each key that are not compared, such as 8 for the start of a window. */
  readonly keySuffixBytes?: number
  /** Restricts the erasure to the records before these offsets, by partition. A partition without one keeps all. */
  readonly before?: readonly number[]
}

/** The options of `admin.erase`. */
export interface EraseOptions extends ChangeOptions {
  /**
   * Whether to write a tombstone for each erased key, so that the topic's readers delete the key too. That reads the
   * topic first. By default, only a compacted topic gets them. Pass false if you have written them yourself.
   */
  readonly tombstones?: boolean
}

/** How many records an erasure would remove, including those of aborted and open transactions. */
export interface ErasurePreview {
  readonly records: number
  readonly partitions: readonly { readonly partition: number; readonly records: number }[]
}

/** The progress of an erasure, and then its receipt. It never holds a key. Times are in Unix milliseconds. */
export interface ErasureStatus {
  readonly id: string
  readonly topic: string
  /** How many keys and prefixes it has. */
  readonly keys: number
  readonly prefixes: number
  /**
   * What the erasure waits for: the brokers' `logs`, the `tiers` in the bucket, and a `backup` without the records.
   * Once it is `done`, only earlier restore points have them. Once those have `expired`, nothing has. A cluster without
   * a bucket goes from `logs` to `expired`.
   */
  readonly stage: 'logs' | 'tiers' | 'backup' | 'done' | 'expired'
  readonly requestedAt: number
  /** The time of the receipt, or null before the stage `done`. */
  readonly finishedAt: number | null
  /** In the stage `done`, when the earlier restore points are due to expire. Otherwise null. */
  readonly backupsExpireAt: number | null
  /** The brokers whose disks are clean, and those that have not reported this yet. */
  readonly cleanBrokers: readonly number[]
  readonly pendingBrokers: readonly number[]
  /** The number of partitions whose tiered segments are not known to be clean. */
  readonly pendingTiers: number
  /** How much of their logs the pending brokers have read. */
  readonly checkedBytes: number
  readonly totalBytes: number
  /** What keeps a broker from going on. */
  readonly problems: readonly { readonly broker: number; readonly message: string }[]
}

/** The options of `admin.describeErasures`. */
export interface DescribeErasuresOptions extends CallOptions {
  /** The erasures to describe. Default: all that the cluster remembers. */
  readonly ids?: readonly string[]
}

const MAX_TOMBSTONES = 1_000_000
const TOMBSTONES_PER_SEND = 1_000
/** A key can be read only with this header, if it has one. */
const KEY_SCHEMA_HEADER = '__key_schema_id'

export async function previewErasure(call: AdminCall, selection: ErasureSelection): Promise<ErasurePreview> {
  const topic = unwrapOne(await describeTopics(call, [selection.topic]))
  const partitions = topic.partitions.map(({ partition }) => ({ partition, records: 0 }))
  const matches = matcher(selection)
  for await (const record of readAll(call, selection.topic)) {
    const count = partitions[record.partition]
    if (count !== undefined && record.value !== null && matches(record)) count.records++
  }
  return { records: sum(partitions.map(({ records }) => records)), partitions }
}

export async function erase(call: AdminCall, selection: ErasureSelection, options: EraseOptions): Promise<string> {
  const { topic, keys = [], prefixes = [], keyHeader = null, headers = {}, keySuffixBytes = 0, before = [] } = selection
  // A cleared first bit keeps the ID from starting with a dash, which command lines take for an option.
  const bytes = hash('sha256', call.cluster.world.uuid(), 'buffer')
  const id = uuidFromBytes(bytes.fill(bytes.readUInt8(0) >> 1, 0, 1))
  const fields = {
    id,
    topic,
    keys: keys.map(toBytes),
    prefixes: prefixes.map(toBytes),
    keyHeader,
    headers: Object.entries(headers).map(([key, value]) => ({ key, value })),
    keySuffixBytes,
    keepsTombstones: options.tombstones === true,
    before,
  }
  unwrapOne(await describeTopics(call, [topic]))
  const keepsTombstones = await send(call, { ...fields, validateOnly: true })
  if (options.validateOnly === true) return id
  // The tombstones come first, because nothing could tell which keys need one after the erasure.
  if (keepsTombstones && options.tombstones !== false) await writeTombstones(call, selection)
  await send(call, { ...fields, validateOnly: false })
  return id
}

/** Resolves with whether the erasure keeps tombstones. */
function send(call: AdminCall, request: EraseRecordsRequest): Promise<boolean> {
  const what = `erasure in topic ${request.topic}`
  return call.retry(what, async () => {
    const response = await call.sendToController(EraseRecordsApi, request)
    checkResponse(response, what)
    return response.keepsTombstones
  })
}

export async function describeErasures(call: AdminCall, ids: readonly string[] | null): Promise<ErasureStatus[]> {
  const what = 'description of erasures'
  const { erasures } = await call.retry(what, async () => {
    const response = await call.sendToController(DescribeErasuresApi, { ids })
    checkResponse(response, what)
    return response
  })
  return erasures.map(({ stage, requestedMs, finishedMs, backupsExpireMs, ...rest }) => ({
    ...rest,
    stage: stage as ErasureStatus['stage'],
    requestedAt: requestedMs,
    finishedAt: finishedMs < 0 ? null : finishedMs,
    backupsExpireAt: backupsExpireMs < 0 ? null : backupsExpireMs,
  }))
}

/** Writes each tombstone to the partition that has the key, whatever partitioner has put it there. */
async function writeTombstones(call: AdminCall, selection: ErasureSelection): Promise<void> {
  const { topic } = selection
  const matches = matcher(selection)
  const tombstones = new Map<string, { partition: number; key: Uint8Array; headers: readonly RecordHeader[] }>()
  for await (const record of readAll(call, topic)) {
    const { partition, key, value } = record
    if (key === null || value === null) continue
    const id = `${partition} ${latin1(key)}`
    // A key that now has a value outside the selection keeps it.
    if (!matches(record)) tombstones.delete(id)
    else {
      const headers = record.headers
        .filter((header) => header.key === KEY_SCHEMA_HEADER)
        .map((header) => ({ key: header.key, value: header.value && Uint8Array.from(header.value) }))
      if (tombstones.set(id, { partition, key: Uint8Array.from(key), headers }).size <= MAX_TOMBSTONES) continue
      const problem = `The erasure matches more than ${MAX_TOMBSTONES} keys of topic ${topic}.`
      throw new MillraceError('REQUEST_REFUSED', problem, { fix: 'Erase longer prefixes, one after another.' })
    }
  }
  if (tombstones.size === 0) return
  await using producer = new Producer(call.cluster)
  for (const chunk of toChunks(tombstones.values(), TOMBSTONES_PER_SEND))
    await producer.sendAll(chunk.map((tombstone) => ({ ...tombstone, topic, value: null })))
}

async function* readAll({ cluster, retryPolicy }: AdminCall, topic: string): AsyncIterable<ConsumedRecord> {
  const { signal } = retryPolicy
  const options = { assign: [{ topic }], until: 'end', committedOnly: false, onOutOfRange: 'earliest', signal } as const
  const consumer = new Consumer(cluster, options)
  try {
    for await (const records of consumer.batches()) yield* records
    signal.throwIfAborted()
  } finally {
    consumer.close()
  }
}

/** Returns the test by which the brokers select records, except that it knows the keys instead of their hashes. */
function matcher(selection: ErasureSelection): (record: ConsumedRecord) => boolean {
  const { keys = [], prefixes = [], before = [] } = selection
  const wanted = new Set(keys.map((key) => latin1(toBytes(key))))
  const starts = prefixes.map((prefix) => latin1(toBytes(prefix)))
  return (record: ConsumedRecord): boolean => {
    if (before.length > 0 && record.offset >= (before[record.partition] ?? 0)) return false
    const bytes = selectedKey(record, selection)
    const key = bytes && latin1(bytes)
    return key !== null && (wanted.has(key) || starts.some((start) => key.startsWith(start)))
  }
}

/** Returns the bytes that an erasure takes for a record's key, or null if it ignores the record. */
export function selectedKey(
  record: ConsumedRecord,
  { keyHeader, headers = {}, keySuffixBytes = 0 }: Pick<ErasureSelection, 'keyHeader' | 'headers' | 'keySuffixBytes'>,
): Uint8Array | null {
  const isWanted = ({ key, value }: RecordHeader): boolean =>
    value !== null && Object.hasOwn(headers, key) && asBuffer(value).toString() === headers[key]
  if (Object.keys(headers).length > 0 && !record.headers.some(isWanted)) return null
  const key =
    keyHeader === undefined ? record.key : record.headers.findLast((header) => header.key === keyHeader)?.value
  return key && key.length >= keySuffixBytes ? key.subarray(0, key.length - keySuffixBytes) : null
}

function toBytes(data: Data): Uint8Array {
  return typeof data === 'string' ? Buffer.from(data) : data
}

function latin1(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('latin1')
}

const { flag, integerAtLeast, listOf, objectOf, optional, recordOf, text } = argument
const dataList = optional(listOf({ expected: 'a string or bytes', fits: isData }, 'a list of strings or bytes'))
const ID = { expected: 'the ID of an erasure', fits: (value: unknown) => typeof value === 'string' && isUuid(value) }
const SELECTION = objectOf<ErasureSelection>(
  "a selection, as in { topic: 'orders', keys: ['ada'] }",
  {
    topic: text,
    keys: dataList,
    prefixes: dataList,
    keyHeader: optional(text),
    headers: optional(recordOf(text, 'an object with the values of headers')),
    keySuffixBytes: optional(integerAtLeast(0)),
    before: optional(listOf(integerAtLeast(0), 'a list of offsets')),
  },
  notIgnored(/./, 'topic, keys, prefixes, keyHeader, headers, keySuffixBytes and before'),
)

export const ERASURE = {
  preview: namedArguments({ selection: SELECTION, options: callOptions }),
  erase: namedArguments({
    selection: SELECTION,
    options: optional(objectOf<EraseOptions>(OPTIONS, { ...changeFields, tombstones: optional(flag) })),
  }),
  describe: namedArguments({
    options: optional(
      objectOf<DescribeErasuresOptions>(OPTIONS, { ...limits, ids: optional(listOf(ID, 'a list of IDs')) }),
    ),
  }),
}
