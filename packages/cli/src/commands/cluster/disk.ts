import { pluralize, ErrorCode, sizeText } from '@millrace/base'
import type { Client, LogDir } from '@millrace/client'
import { BrokerDisks, type DiskMoveProgress, findDisk, planDiskDrain, planDiskMove } from '@millrace/operations'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { undrainedNodes } from '../../nodes/shared-disks.ts'
import { note, print, printJson, printResult } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { previewChanges } from '../../setting-changes.ts'

const PROGRESS_INTERVAL_MS = 2_000

export async function listDisks(
  broker: number | undefined,
  options: ClusterOptions & { readonly replicas?: boolean },
): Promise<void> {
  const disks = await (broker === undefined
    ? withClient(options, ({ admin }) => admin.logDirs.describe())
    : withBroker(broker, options, (own) => own.describe()))
  if (options.replicas === true) return listReplicas(disks, options)
  const rows = disks.map(summarize)
  if (options.json === true) return rows.forEach((row) => printJson(row))
  const size = (bytes: number | null): string => (bytes === null ? '-' : sizeText(bytes))
  printTable(
    ['BROKER', 'PATH', 'STATE', 'REPLICAS', 'ARRIVING', 'DATA', 'FREE', 'CAPACITY'],
    rows.map((row) => [
      row.broker,
      row.path,
      row.state,
      row.replicas ?? '-',
      row.arriving ?? '-',
      ...[row.bytes, row.usableBytes, row.totalBytes].map(size),
    ]),
  )
}

function summarize({ broker, path, error, cordoned, replicas, usableBytes, totalBytes }: LogDir) {
  const arriving = replicas.filter(({ moving }) => moving).length
  const failure = error?.code === ErrorCode.REQUEST_TIMED_OUT ? 'stalled' : 'offline'
  const state = error !== null ? failure : cordoned ? 'cordoned' : 'online'
  const bytes = replicas.reduce((sum, replica) => sum + replica.bytes, 0)
  const known = (value: number): number | null => (error === null ? value : null)
  return {
    broker,
    path,
    state,
    replicas: known(replicas.length - arriving),
    arriving: known(arriving),
    bytes: known(bytes),
    usableBytes,
    totalBytes,
  }
}

function listReplicas(disks: readonly LogDir[], { json }: ClusterOptions): void {
  const rows = disks.flatMap(({ broker, path, replicas }) =>
    replicas.map(({ topic, partition, bytes, moving }) => ({
      broker,
      path,
      topic,
      partition,
      bytes,
      state: moving ? 'arriving' : 'current',
    })),
  )
  for (const { broker, path, error } of disks)
    if (error !== null) note(`The replicas in ${path} of broker ${broker} are unknown: ${error.message}`)
  if (json === true) return rows.forEach((row) => printJson(row))
  printTable(
    ['BROKER', 'PATH', 'REPLICA', 'STATE', 'DATA'],
    rows.map((row) => [row.broker, row.path, `${row.topic}-${row.partition}`, row.state, sizeText(row.bytes)]),
  )
}

export async function moveReplica(
  broker: number,
  replica: string,
  options: ClusterOptions & { readonly to: string },
): Promise<void> {
  const [, topic, partition] = /^(.+)-(\d+)$/.exec(replica) ?? []
  if (topic === undefined) throw new UsageError(`${replica} names no partition.`, `Add its number, as in ${replica}-0.`)
  await withBroker(broker, options, async (disks) => {
    const move = planDiskMove(await disks.describe(), { topic, partition: Number(partition) }, options.to)
    await disks.move([move], progressPrinter(options))
    // Plan the move again only as a check: this throws if the replica was deleted or reassigned in the meantime.
    planDiskMove(await disks.describe(), move, move.path)
    printResult(options, { event: 'moved', ...move }, `${replica} is in ${move.path} of broker ${broker}.`)
  })
}

export async function drainDisk(
  broker: number,
  named: string,
  options: ClusterOptions & { readonly dryRun?: boolean; readonly cancel?: boolean },
): Promise<void> {
  if (options.dryRun === true && options.cancel === true)
    throw new UsageError('--cancel cannot be combined with --dry-run.', 'Use one of them.')
  await withBroker(broker, options, async (disks, client) => {
    const before = await disks.describe()
    const { path } = findDisk(before, named)
    if (options.dryRun === true) return printDrainPlan(before, path, options)
    if (options.cancel === true) {
      const cancelled = await disks.cancelMovesFrom(path)
      await disks.setCordon(path, { cordoned: false })
      const text = `${pluralize(cancelled, 'move')} cancelled. ${path} of broker ${broker} gets new replicas again.`
      return printResult(options, { event: 'cancelled', broker, path, cancelled }, text)
    }
    const moves = await disks.drain(path, progressPrinter(options))
    const movedBytes = moves.reduce((sum, { bytes }) => sum + bytes, 0)
    const undrainedBrokers = await undrainedNodes(client, { broker, path })
    const advice =
      undrainedBrokers.length === 0
        ? 'It can be removed from log.dirs.'
        : `Do not remove the disk before you have drained it on the other brokers of this machine: ${undrainedBrokers.join(', ')}.`
    const text = `${path} of broker ${broker} has no replicas: ${moves.length} moved, ${sizeText(movedBytes)} copied. ${advice}`
    printResult(
      options,
      { event: 'drained', broker, path, movedReplicas: moves.length, movedBytes, undrainedBrokers },
      text,
    )
    note(
      `If ${path}/__cluster_metadata exists, move it into the first remaining log directory while the node is stopped.`,
    )
  })
}

function printDrainPlan(disks: readonly LogDir[], path: string, { json }: ClusterOptions): void {
  const moves = planDiskDrain(disks, path)
  if (json === true) return printJson({ event: 'plan', moves })
  if (moves.length === 0) return print(`${path} has no replicas.\n`)
  printTable(
    ['REPLICA', 'TO', 'DATA'],
    moves.map((move) => [`${move.topic}-${move.partition}`, move.path, sizeText(move.bytes)]),
  )
}

export async function setCordon(
  broker: number,
  path: string,
  options: ClusterOptions & { readonly cordoned: boolean },
): Promise<void> {
  const { cordoned } = options
  await withBroker(broker, options, (disks) => disks.setCordon(path, { cordoned }))
  printResult(
    options,
    { broker, path, cordoned },
    `${path} of broker ${broker} gets ${cordoned ? 'no ' : ''}new replicas.`,
  )
}

export async function setThrottle(broker: number, rate: number | 'off', options: ClusterOptions): Promise<void> {
  const bytesPerSecond = rate === 'off' ? null : rate
  const changes = { 'replica.alter.log.dirs.io.max.bytes.per.second': bytesPerSecond?.toString() ?? null }
  const resource = { type: 'broker', name: String(broker) } as const
  const preview = await withBroker(broker, options, async (_, { admin }) => {
    const lines = await previewChanges(admin, resource, changes)
    await admin.configs.alter([{ ...resource, changes }])
    return lines
  })
  const limit = bytesPerSecond === null ? 'the default rate' : `up to ${sizeText(bytesPerSecond)} per second`
  printResult(
    options,
    { broker, bytesPerSecond },
    `Broker ${broker} copies between its disks at ${limit}.\n${preview.trimEnd()}`,
  )
}

function withBroker<T>(
  broker: number,
  options: ClusterOptions,
  work: (disks: BrokerDisks, client: Client) => Promise<T>,
): Promise<T> {
  return withClient(options, async (client) => {
    const ids = (await client.admin.describeCluster()).brokers.map(({ id }) => id)
    if (!ids.includes(broker))
      throw new UsageError(`Broker ${broker} is not running.`, `The running brokers are ${ids.join(', ')}.`)
    return work(new BrokerDisks(client, broker), client)
  })
}

function progressPrinter({ json }: ClusterOptions): (progress: DiskMoveProgress) => void {
  let printedAt = -Infinity
  return (progress) => {
    if (performance.now() - printedAt < PROGRESS_INTERVAL_MS) return
    if (printedAt === -Infinity && json !== true) note('The broker continues if you interrupt this command.')
    printedAt = performance.now()
    if (json === true) return printJson({ event: 'progress', ...progress })
    const { movedReplicas, replicas, copiedBytes, bytes, isBrokerReachable } = progress
    const waits = isBrokerReachable ? '' : '; waiting for the broker'
    note(
      `${movedReplicas} of ${pluralize(replicas, 'replica')} moved, ${sizeText(copiedBytes)} of ${sizeText(bytes)} copied${waits}`,
    )
  }
}
