import { ErrorCode, MillraceError, namedCommand } from '@millrace/base'
import {
  type Client,
  type ConsumedRecord,
  type ConsumerPosition,
  KafkaError,
  type TopicPartition,
} from '@millrace/client'
import { type DecodedRecord, readMerged, resolveRanges } from '@millrace/query'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { printError, displayName, writeOut } from '../../output.ts'
import { asPlainRecord, jsonLines, rawLines, terminalLines } from '../../record-text.ts'
import type { Decode, DecodeOptions } from '../../schemas/consumed-records.ts'
import { onShutdownSignal } from '../../signals.ts'
import { startPosition } from '../../start-position.ts'

/** The maximum for `--tail`. A limit is needed because the records are held in memory until they are printed. */
const MAX_RECORDS = 100_000

interface Selection {
  readonly topic: string
  /** The partition to read. Defaults to all partitions. */
  readonly partition?: number
  readonly count: number
}

interface Last {
  /** The records in timestamp order, with offset order preserved within each partition. */
  readonly records: readonly ConsumedRecord[]
  /** The positions from which to continue reading after these records. */
  readonly next: readonly (TopicPartition & { readonly from: { readonly offset: number } })[]
}

interface ConsumeOptions extends ClusterOptions, DecodeOptions {
  readonly partition?: number
  readonly from: string
  readonly tail?: number
  /** Whether to keep consuming after the last records have been printed. */
  readonly follow?: boolean
  readonly untilEnd?: boolean
  readonly count?: number
  readonly keySeparator?: string
  readonly headers?: boolean
  readonly null?: string
}

/** Prints records until the end or the count is reached, a signal arrives, or the reader closes the pipe. */
export async function consume(topic: string, options: ConsumeOptions): Promise<void> {
  const from = startPosition('--from', options.from)
  if (options.follow === true && options.tail === undefined)
    throw new UsageError(
      '--follow needs --tail.',
      'Without --tail, new records are followed unless --until-end is given.',
    )
  let left = options.count ?? Number.POSITIVE_INFINITY
  if (left === 0) return
  const decode = await decodeFor(options)
  const print = async (records: readonly ConsumedRecord[]): Promise<void> => {
    for (let at = 0; at < records.length; at += RECORDS_PER_WRITE) {
      const next = records.slice(at, at + RECORDS_PER_WRITE)
      await writeOut(decode === null ? render(next, options) : renderDecoded(await decode(next), options))
    }
  }
  await withClient(options, async (client) => {
    const selection = options.partition === undefined ? { topic, from } : { topic, from, partition: options.partition }
    const last = options.tail === undefined ? null : await lastRecords(client, { ...selection, count: options.tail })
    if (last !== null) await print(last.records)
    if (last !== null && options.follow !== true) return
    const consumer = client.consumer({
      assign: last?.next ?? [selection],
      ...(options.untilEnd === true ? { until: 'end' as const } : {}),
    })
    onShutdownSignal(() => consumer.close())
    for await (const records of consumer.batches()) {
      const wanted = records.length > left ? records.slice(0, left) : records
      await print(wanted)
      left -= wanted.length
      if (left === 0) break
    }
    if (options.untilEnd === true && typeof from === 'object' && 'offset' in from)
      await reportBeyondEnd(client, consumer.position, from.offset)
  }).catch((error: unknown) => {
    throw withOwnAdvice(error, topic)
  })
}

/** Returns the record decoder, or null if decoding is off. The schema libraries are loaded only when needed. */
async function decodeFor(options: ConsumeOptions): Promise<Decode | null> {
  if (options.decode !== true && options.keyFormat === undefined && options.valueFormat === undefined) return null
  return (await import('../../schemas/consumed-records.ts')).openDecode(options)
}

/**
 * Tells the user if the start position is past the end. This is not an error, because a script may be polling for new
 * records.
 */
async function reportBeyondEnd(
  { admin }: Client,
  position: readonly ConsumerPosition[],
  offset: number,
): Promise<void> {
  if (position.length === 0 || position.some((selection) => selection.offset !== offset)) return
  const ends = await admin.partitionOffsets(position, 'latest')
  const end = Math.max(...ends.map((endOffset) => endOffset ?? Number.POSITIVE_INFINITY))
  if (end >= offset) return
  printError(`No records were read: offset ${offset} is beyond the end offset ${end}.\n`)
}

/**
 * Replaces the hint in an offset-out-of-range error. The original hint refers to options of the client library, which
 * this command does not have.
 */
function withOwnAdvice(error: unknown, topic: string): unknown {
  if (!(error instanceof KafkaError) || error.code !== ErrorCode.OFFSET_OUT_OF_RANGE) return error
  const fix = `Use --from earliest, or check the offset range: ${namedCommand('topic describe', topic)}`
  return new MillraceError('REQUEST_REFUSED', displayName(error.message), { cause: error, fix })
}

const RECORDS_PER_WRITE = 1_000

function render(records: readonly ConsumedRecord[], options: ConsumeOptions): string | Buffer {
  if (options.json === true) return jsonLines(records)
  return commandProcess().stdout.isTTY ? terminalLines(records, options) : rawLines(records, options)
}

function renderDecoded(records: readonly DecodedRecord[], options: ConsumeOptions): string | Buffer {
  return options.json === true ? jsonLines(records) : render(records.map(asPlainRecord), options)
}

/** Reads the last `count` records of a topic, counted across all partitions. */
async function lastRecords(client: Client, { topic, partition, count }: Selection): Promise<Last> {
  if (count > MAX_RECORDS)
    throw new UsageError(`--tail: ${count} is too many.`, `Use at most ${MAX_RECORDS}, or --from offset:N or a time.`)
  const ranges = await resolveRanges(client, topic, partition === undefined ? {} : { partitions: [partition] })
  const { records } = await readMerged(client, ranges, { side: 'newest', count })
  return { records, next: ranges.map(({ partition, end }) => ({ topic, partition, from: { offset: end } })) }
}
