import { existsSync, mkdirSync } from 'node:fs'
import {
  commandText,
  estimateRecords,
  pluralize,
  durationText,
  IoError,
  MillraceError,
  isoTime,
  type ObjectStore,
  sizeText,
  type Timers,
} from '@millrace/base'
import type {
  Client,
  RestoredTopic,
  RestoreOptions,
  RestorePoint,
  RestoreReport,
  TopicRestoreReport,
} from '@millrace/client'
import type { tieringModule } from '@millrace/server'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { bucketUrlFor, nodesWithData, overlayDirectory } from '../../dev/node-files.ts'
import { UsageError } from '../../failure.ts'
import { note, print, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { parseTimeArgument } from '../../times.ts'

interface Options
  extends
    ClusterOptions,
    Pick<RestoreOptions, 'dryRun' | 'force' | 'allowMissing' | 'maxReplicationFactor' | 'fromSnapshot'> {
  readonly at?: string
  readonly list?: boolean
  readonly topic?: string
  readonly as?: string
  readonly isClusterNamed: boolean
  readonly data?: string
  readonly rehearse?: boolean
  readonly takeOver?: boolean
  readonly nodes?: number
  readonly port?: number
}

const REPEAT_PROGRESS_MS = 5000

/**
 * Restores a backup into a running, empty cluster. With --data, starts a local cluster to restore into. With --topic,
 * restores a single topic.
 */
export async function restore(url: string | undefined, options: Options): Promise<void> {
  const { data, topic, list = false, dryRun = false, allowMissing = false, maxReplicationFactor } = options
  checkUsage(url, options)
  const common = {
    ...pointTime(options),
    dryRun,
    allowMissing,
    ...(maxReplicationFactor !== undefined && { maxReplicationFactor }),
    onProgress: progressLines(),
  }
  const bucket = url === undefined ? {} : { url }
  const run = (work: (client: Client) => Promise<void>): Promise<void> =>
    withClient(options, work, { outlivesReader: true })
  if (topic !== undefined)
    return run(async ({ admin }) =>
      printTopic(await admin.restoreTopic(topic, { ...common, ...bucket, as: options.as ?? topic }), options),
    )
  if (list) return listPoints(url, options)
  if (url === undefined)
    throw new UsageError('The URL of the bucket is missing.', 'Give the remote.log.storage.url of the lost cluster.')
  const { force = false, fromSnapshot = false } = options
  const request = { ...common, force, fromSnapshot }
  if (data !== undefined) return restoreLocally(url, request, { ...options, data })
  await run(async ({ admin }) => printReport(await admin.restoreCluster(url, request), options))
}

function checkUsage(url: string | undefined, options: Options): void {
  const { data, nodes, port, maxReplicationFactor, topic, as, rehearse } = options
  if (rehearse === true && data === undefined)
    throw new UsageError('--rehearse is for a local cluster.', 'Add --data DIRECTORY.')
  if (as !== undefined && topic === undefined)
    throw new UsageError('--as names the copy of one topic.', 'Add --topic NAME.')
  if (url !== undefined && !/^(s3|file):\/\//.test(url))
    throw new UsageError(
      'The URL must begin with s3:// or file://.',
      'Give the remote.log.storage.url of the lost cluster.',
    )
  if (maxReplicationFactor === 0)
    throw new UsageError('--max-replication-factor: 0 is not allowed.', 'Choose at least 1.')
  if (data === undefined && (nodes !== undefined || port !== undefined))
    throw new UsageError(
      '--nodes and --port are for a local cluster.',
      'Add --data DIRECTORY, or name a running cluster with --bootstrap.',
    )
}

/** Converts the text of --at to the admin API's `at` option. */
export function pointTime({ at: text }: { readonly at?: string }): { readonly at?: number } {
  if (text === undefined) return {}
  const at = parseTimeArgument(text)
  if (at >= 0) return { at }
  throw new UsageError(
    `--at: "${text}" is not a time.`,
    'Write it like 2026-01-31T12:00:00Z, "2026-01-31 12:00" or "2 h ago".',
  )
}

/**
 * Lists the restore points. If the user gives a URL and no cluster, reads the bucket directly, so that this works even
 * after the cluster is lost.
 */
async function listPoints(url: string | undefined, options: Options): Promise<void> {
  if (url !== undefined && !options.isClusterNamed) return printPoints(await readPoints(url), options)
  await withClient(options, async ({ admin }) =>
    printPoints(await admin.listRestorePoints(url === undefined ? {} : { url }), options),
  )
}

function readPoints(url: string): Promise<readonly RestorePoint[]> {
  return readBucket(url, ({ previewPoints }, store, timers) => previewPoints(store, timers))
}

async function restoreLocally(
  url: string,
  request: RestoreOptions,
  options: Options & { readonly data: string },
): Promise<void> {
  const { data, nodes = 1, port = 9092, maxReplicationFactor = nodes, json = false } = options
  // Check the bucket before starting the cluster. Otherwise a mistyped URL could make the cluster take ownership of the
  // wrong bucket.
  const report = await readBucket(url, ({ previewRestore }, store, timers) =>
    previewRestore(store, timers, {
      maxReplicationFactor,
      progress: progressLines(),
      atMs: Number(request.at ?? -1),
      fromSnapshot: request.fromSnapshot === true,
    }),
  )
  if (options.dryRun === true) return printReport(report, options)
  if (options.takeOver === true) checkNoRehearsal(data)
  else await beginRehearsal(url, data)
  const { dev } = await import('../nodes/dev.ts')
  const fill = async (client: Client): Promise<void> => {
    printReport(await client.admin.restoreCluster(url, { ...request, maxReplicationFactor }), options)
    note(
      `To start this cluster again, set MILLRACE_REMOTE_LOG_STORAGE_URL to the same URL and run: millrace dev --data ${commandText(data)} --nodes ${nodes}`,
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

/**
 * Gives the local cluster an overlay, so that it never writes to the bucket. This is the default, because a restore
 * cannot tell a stopped owner from a lost one.
 */
async function beginRehearsal(url: string, data: string): Promise<void> {
  if (nodesWithData(data).length === 0) {
    mkdirSync(overlayDirectory(data), { recursive: true })
    await readBucket(bucketUrlFor(data, url), ({ prepareRehearsal }, store, timers) => prepareRehearsal(store, timers))
  } else if (!existsSync(overlayDirectory(data)))
    throw new UsageError(
      `${data} has a cluster that is not a rehearsal.`,
      'Choose an empty directory, or add --take-over to continue its restore.',
    )
  note(
    'This is a rehearsal: the local cluster only reads the bucket, and saves no backups there. To replace a lost cluster, use --take-over with an empty directory.',
  )
}

function checkNoRehearsal(data: string): void {
  if (existsSync(overlayDirectory(data)))
    throw new UsageError(`${data} has a rehearsal, which cannot take over the bucket.`, 'Choose an empty directory.')
}

/** Reads the bucket directly, using the credentials of this process. */
async function readBucket<T>(
  url: string,
  read: (tiering: Awaited<ReturnType<typeof tieringModule.get>>, store: ObjectStore, timers: Timers) => Promise<T>,
): Promise<T> {
  const [{ SystemClock, SystemTimers, openObjectStore }, server] = await Promise.all([
    import('@millrace/runtime'),
    import('@millrace/server'),
  ])
  const tiering = await server.tieringModule.get()
  const store = openObjectStore(url)
  try {
    return await read(tiering, store, new SystemTimers(new SystemClock()))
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

/** Returns a callback that prints each new phase immediately, and its progress every few seconds. */
export function progressLines(): (text: string) => void {
  let shown = { phase: '', atMs: 0 }
  return (text) => {
    const phase = text.replace(/\d.*/, '')
    if (phase === shown.phase && performance.now() - shown.atMs < REPEAT_PROGRESS_MS) return
    shown = { phase, atMs: performance.now() }
    note(text)
  }
}

function printPoints(points: readonly RestorePoint[], { json }: Options): void {
  if (json === true) return printJson(points)
  if (points.length === 0) return note('The bucket has no restore points.')
  printTable(
    ['TAKEN-AT', 'AGE', 'OWNER'],
    points.map(({ takenAt, owner }) => [
      isoTime(takenAt) ?? 'unknown',
      durationText(Math.max(0, Date.now() - takenAt)),
      owner,
    ]),
  )
}

function printTopic(report: TopicRestoreReport, { json }: Options): void {
  if (json === true) return printJson(report)
  const { isDryRun, source, name, pointAt, bytes, partitions, notes } = report
  const action = isDryRun ? 'Dry run: would restore' : 'Restored'
  print(
    `${action} ${source.name} (ID ${source.topicId}) as ${name}, from the restore point of ${isoTime(pointAt)}: ${sizeText(bytes)}.\n\n`,
  )
  printList('Notes:', notes)
  printTable(
    ['PARTITION', 'START', 'END'],
    partitions.map(({ partition, startOffset, endOffset }) => [partition, startOffset, endOffset]),
  )
}

function printReport(report: RestoreReport, { json }: Options): void {
  if (json === true) return printJson(report)
  const { counts, topics, loweredOffsets } = report
  const metadata = [
    pluralize(topics.length, 'topic'),
    pluralize(counts.acls, 'ACL'),
    pluralize(counts.users, 'user'),
    pluralize(counts.quotas, 'quota'),
  ]
  printList(report.isDryRun ? `Dry run: nothing was changed. ${report.url} has:` : `Restored from ${report.url}:`, [
    report.pointAt === null
      ? 'a snapshot, not a restore point: only tiered topics have records, and they end at different times'
      : `the restore point of ${isoTime(report.pointAt)}`,
    `${metadata.join(', ')}, ${savedText(report.snapshotAt)}`,
    ...(report.isDryRun && report.pointAt !== null
      ? ['the groups, transactions and schemas of that time']
      : [
          `the offsets of ${pluralize(counts.groups, 'group')}, ${savedText(report.groupsAt)}`,
          `${pluralize(counts.schemaRecords, 'record')} of the schema registry, ${savedText(report.schemasAt)}`,
        ]),
  ])
  if (topics.length > 0) {
    printTable(
      ['TOPIC', 'REPLICAS', 'RESTORED', 'SIZE', 'COMPLETE-UNTIL', 'MISSING', 'COUNTED-AT'],
      topics.map((topic) => topicRow(topic, report.pointAt)),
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

function topicRow(
  { name, isInPoint, isTiered, replicationFactor, bytes, partitions, restores = 0 }: RestoredTopic,
  pointAt: number | null,
): readonly (string | number)[] {
  const restored = estimateRecords(
    partitions.map(({ startOffset: start, endOffset: end }) => ({ start, end, restores })),
  )
  const missing = partitions.reduce((sum, partition) => sum + partition.missing, 0)
  const completeUntil = earliest(
    isInPoint
      ? [pointAt]
      : partitions.map((partition) =>
          partition.missing === 0 ? (partition.countedAt ?? partition.lastTimestamp) : partition.lastTimestamp,
        ),
  )
  const countedAt = earliest(partitions.map((partition) => partition.countedAt))
  return [
    name,
    replicationFactor,
    restored,
    sizeText(bytes),
    ...(partitions.some((partition) => partition.isDamaged)
      ? ['damaged', 'unknown']
      : [isInPoint || isTiered ? completeUntil : `empty: not ${pointAt === null ? 'tiered' : 'covered'}`, missing]),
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

export function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) print(`${[title, ...lines].join('\n  ')}\n\n`)
}
