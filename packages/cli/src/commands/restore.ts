import { countOf, IoError, MillraceError, isoTime, sizeText } from '@millrace/base'
import type { Client, RestoredTopic, RestoreOptions, RestoreReport } from '@millrace/client'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { note, print, printJson, printTable } from '../output.ts'

interface Options
  extends ClusterOptions, Pick<RestoreOptions, 'dryRun' | 'force' | 'allowMissing' | 'maxReplicationFactor'> {
  readonly data?: string
  readonly nodes?: number
  readonly port?: number
}

const REPEAT_PROGRESS_MS = 5000

/** Restores a running, empty cluster, or with --data a local one that it starts. */
export async function restore(url: string, options: Options): Promise<void> {
  const { data, nodes, port, maxReplicationFactor } = options
  if (!/^(s3|file):\/\//.test(url))
    throw new UsageError(
      'The URL must begin with s3:// or file://.',
      'Give the remote.log.storage.url of the lost cluster.',
    )
  if (maxReplicationFactor === 0)
    throw new UsageError('--max-replication-factor: 0 is not allowed.', 'Choose at least 1.')
  if (data !== undefined) return restoreLocally(url, { ...options, data })
  if (nodes !== undefined || port !== undefined)
    throw new UsageError(
      '--nodes and --port are for a local cluster.',
      'Add --data DIRECTORY, or name a running cluster with --bootstrap.',
    )
  await withClient(options, (client) => restoreBy(client, url, options), { outlivesReader: true })
}

async function restoreBy({ admin }: Client, url: string, options: Options): Promise<void> {
  const { dryRun = false, force = false, allowMissing = false, maxReplicationFactor } = options
  const limit = maxReplicationFactor === undefined ? {} : { maxReplicationFactor }
  printReport(
    await admin.restoreCluster(url, { dryRun, force, allowMissing, ...limit, onProgress: progressLines() }),
    options,
  )
}

async function restoreLocally(url: string, options: Options & { readonly data: string }): Promise<void> {
  const { data, nodes = 1, port = 9092, maxReplicationFactor = nodes, json = false } = options
  // A cluster that was started with a wrong URL would claim that prefix.
  const report = await preview(url, maxReplicationFactor)
  if (options.dryRun === true) return printReport(report, options)
  const { dev } = await import('./dev.ts')
  const fill = async (client: Client): Promise<void> => {
    await restoreBy(client, url, { ...options, maxReplicationFactor })
    note(
      `To start this cluster again, set MILLRACE_REMOTE_LOG_STORAGE_URL to the same URL and run: millrace dev --data ${data} --nodes ${nodes}`,
    )
  }
  await dev({
    data,
    nodes,
    port,
    json,
    registry: true,
    topic: report.topics.slice(0, 1).map(({ name }) => name),
    settings: { 'remote.log.storage.url': url },
    fill,
  })
}

async function preview(url: string, maxReplicationFactor: number): Promise<RestoreReport> {
  const [{ SystemClock, SystemTimers, openObjectStore }, { tieringModule }] = await Promise.all([
    import('@millrace/runtime'),
    import('@millrace/server'),
  ])
  const { previewRestore } = await tieringModule.get()
  const store = openObjectStore(url)
  try {
    return await previewRestore(store, new SystemTimers(new SystemClock()), {
      properties: new Map(),
      maxReplicationFactor,
      progress: progressLines(),
    })
  } catch (error) {
    if (!(error instanceof IoError)) throw error
    throw new MillraceError('IO_FAILED', `Cannot read ${store.url}: ${error.message}`, {
      fix: 'Check the URL and the credentials.',
      cause: error,
    })
  } finally {
    store.close()
  }
}

/** Prints each phase when it begins, and its numbers every few seconds. */
function progressLines(): (text: string) => void {
  let shown = { phase: '', atMs: 0 }
  return (text) => {
    const phase = text.replaceAll(/\d/g, '')
    if (phase === shown.phase && performance.now() - shown.atMs < REPEAT_PROGRESS_MS) return
    shown = { phase, atMs: performance.now() }
    note(text)
  }
}

function printReport(report: RestoreReport, { json }: Options): void {
  if (json === true) return printJson(report)
  const { counts, topics, loweredOffsets } = report
  const metadata = [
    countOf(topics.length, 'topic'),
    countOf(counts.acls, 'ACL'),
    countOf(counts.users, 'user'),
    countOf(counts.quotas, 'quota'),
  ]
  printList(report.isDryRun ? `Dry run: nothing was changed. ${report.url} has:` : `Restored from ${report.url}:`, [
    `${metadata.join(', ')}, ${savedText(report.snapshotAt)}`,
    `the offsets of ${countOf(counts.groups, 'group')}, ${savedText(report.groupsAt)}`,
    `${countOf(counts.schemaRecords, 'record')} of the schema registry, ${savedText(report.schemasAt)}`,
  ])
  if (topics.length > 0) {
    printTable(
      ['TOPIC', 'REPLICAS', 'RESTORED', 'SIZE', 'COMPLETE-UNTIL', 'MISSING', 'COUNTED-AT'],
      topics.map(topicRow),
    )
    const seen = report.lastSeenAt === null ? '' : ` The old cluster was last seen at ${timeText(report.lastSeenAt)}.`
    print(`\nRESTORED and MISSING count offsets. Records written after COUNTED-AT may be missing too.${seen}\n\n`)
  }
  printList(
    'Missing offsets, which new records will get again:',
    topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(({ missing }) => missing > 0)
        .map(({ partition, endOffset, missing }) => `${name}-${partition}: ${endOffset} to ${endOffset + missing - 1}`),
    ),
  )
  printList(
    'Group offsets lowered to the restored end:',
    loweredOffsets.map(
      ({ group, topic, partition, from, to }) => `${group}, ${topic}-${partition}: from ${from} to ${to}`,
    ),
  )
  printList('Missing or corrupt in the bucket:', report.damage)
  printList('Notes:', report.notes)
}

function topicRow({
  name,
  isTiered,
  replicationFactor,
  bytes,
  partitions,
}: RestoredTopic): readonly (string | number)[] {
  const restored = partitions.reduce((sum, { startOffset, endOffset }) => sum + endOffset - startOffset, 0)
  const missing = partitions.reduce((sum, one) => sum + one.missing, 0)
  const completeUntil = earliest(
    partitions.map((one) => (one.missing === 0 ? (one.countedAt ?? one.lastTimestamp) : one.lastTimestamp)),
  )
  const countedAt = earliest(partitions.map((one) => one.countedAt))
  return [
    name,
    replicationFactor,
    restored,
    sizeText(bytes),
    ...(partitions.some((one) => one.isDamaged)
      ? ['damaged', 'unknown']
      : [isTiered ? completeUntil : 'empty: not tiered', missing]),
    countedAt,
  ]
}

function earliest(times: readonly (number | null)[]): string {
  return times.includes(null) ? 'unknown' : timeText(Math.min(...(times as number[])))
}

function timeText(ms: number): string {
  return isoTime(ms)?.replace(/\.\d+Z$/, 'Z') ?? 'unknown'
}

function savedText(atMs: number | null): string {
  return atMs === null ? 'never saved completely' : `as of ${timeText(atMs)}`
}

function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) print(`${[title, ...lines].join('\n  ')}\n\n`)
}
