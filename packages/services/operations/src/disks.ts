import { setTimeout as sleep } from 'node:timers/promises'
import { commandText, partitionName, pluralize, ErrorCode, MillraceError, sizeText } from '@millrace/base'
import type { Client, LogDir, LogDirMove, TopicPartition } from '@millrace/client'

const CORDON = 'cordoned.log.dirs'
const POLL_INTERVAL_MS = 250
/** How long to wait for an unreachable broker. After a restart, a broker resumes its disk moves by itself. */
const UNREACHABLE_TIMEOUT_MS = 300_000
const CORDON_TIMEOUT_MS = 30_000
/** How long a command waits for disk moves that make no progress. */
const IDLE_TIMEOUT_MS = 300_000

/** A replica that moves to `path`, another log directory of its broker. */
export interface DiskMove extends LogDirMove {
  readonly from: string
  readonly bytes: number
}

/** The combined progress of a set of disk moves. */
export interface DiskMoveProgress {
  readonly replicas: number
  readonly movedReplicas: number
  readonly bytes: number
  readonly copiedBytes: number
  readonly isBrokerReachable: boolean
}

/** Manages the log directories of one broker. Needs Describe and Alter on the cluster, and AlterConfigs for cordons. */
export class BrokerDisks {
  private readonly admin: Client['admin']
  private readonly broker: number

  constructor({ admin }: Client, broker: number) {
    this.admin = admin
    this.broker = broker
  }

  describe(): Promise<readonly LogDir[]> {
    return this.admin.logDirs.describe([this.broker])
  }

  /**
   * Cordons or uncordons a directory, and resolves when the broker reports the change. Other cordons are kept,
   * including those in the broker's properties file.
   */
  async setCordon(path: string, { cordoned }: { readonly cordoned: boolean }): Promise<void> {
    const deadline = performance.now() + CORDON_TIMEOUT_MS
    for (;;) {
      const disks = await this.describe()
      const changed = findDisk(disks, path).path
      const items = await this.cordons(disks)
      if (!cordoned && items.includes('*'))
        throw refusal(
          `${changed} stays cordoned, because broker ${this.broker} is drained or cordoned as a whole.`,
          `Uncordon the broker first: millrace cluster drain ${this.broker} --cancel`,
        )
      if (items.includes(changed) === cordoned) return
      if (performance.now() > deadline)
        throw refusal(`Broker ${this.broker} has not applied ${CORDON}.`, 'Check it with: millrace doctor')
      const value = (cordoned ? [...items, changed] : items.filter((item) => item !== changed)).join()
      await this.admin.configs.alter([{ type: 'broker', name: String(this.broker), changes: { [CORDON]: value } }])
      await sleep(POLL_INTERVAL_MS)
    }
  }

  /**
   * Returns the entries of `cordoned.log.dirs`. For a drained broker they include `*`, along with any paths that will
   * stay cordoned if the drain is cancelled.
   */
  private async cordons(disks: readonly LogDir[]): Promise<readonly string[]> {
    const resource = { type: 'broker', name: String(this.broker) } as const
    const [entries] = await this.admin.configs.describe([resource], { synonyms: true, documentation: false })
    const layers = entries?.find(({ name }) => name === CORDON)?.synonyms ?? []
    const items = (source: string): readonly string[] | undefined =>
      layers
        .find((layer) => layer.source === source)
        ?.value?.trim()
        .split(/\s*,\s*/)
        .map(directoryPath)
    const [dynamic, inFile = []] = [items('dynamic-broker'), items('static')]
    const named = dynamic === undefined || dynamic.join() === '*' ? inFile : dynamic.filter((item) => item !== '*')
    const paths = disks.map(({ path }) => path).filter((path) => named.includes(path) || named.includes('*'))
    return dynamic?.includes('*') === true ? ['*', ...paths] : paths
  }

  /**
   * Starts the disk moves and waits for them to end. Rejects if a replica is then still on the broker but not in its
   * target directory.
   */
  async move(moves: readonly DiskMove[], report: (progress: DiskMoveProgress) => void): Promise<void> {
    await this.admin.logDirs.move(moves)
    const bytes = moves.reduce((sum, move) => sum + move.bytes, 0)
    let progress = { replicas: moves.length, movedReplicas: 0, bytes, copiedBytes: 0, isBrokerReachable: true }
    const checkProgress = progressCheck()
    for (;;) {
      const disks = await this.awaitBroker(() => report({ ...progress, isBrokerReachable: false }))
      const [current, future] = [locate(disks, 'current'), locate(disks, 'future')]
      const open = moves.filter((move) => future.has(partitionName(move)))
      const missingBytes = open.reduce(
        (sum, move) => sum + Math.max(0, move.bytes - (future.get(partitionName(move))?.bytes ?? 0)),
        0,
      )
      if (open.length === 0) this.verify(moves, disks, current)
      progress = { ...progress, movedReplicas: moves.length - open.length, copiedBytes: bytes - missingBytes }
      report(progress)
      if (open.length === 0) return
      checkProgress(open, future)
      await sleep(POLL_INTERVAL_MS)
    }
  }

  /** Cordons a directory and moves replicas until the broker lists none there. Returns the moves. */
  async drain(path: string, report: (progress: DiskMoveProgress) => void): Promise<readonly DiskMove[]> {
    planDiskDrain(await this.describe(), path)
    await this.setCordon(path, { cordoned: true })
    let moved: readonly DiskMove[] = []
    for (;;) {
      const disks = await this.awaitBroker(() => {})
      const moves = planDiskDrain(disks, path)
      if (!findDisk(disks, path).cordoned)
        throw refusal(
          `The drain of ${path} was cancelled: another client has uncordoned it.`,
          `Do not remove the disk. To resume: millrace disk drain ${this.broker} ${commandText(path)}`,
        )
      if (findDisk(disks, path).replicas.length === 0) return moved
      // If there is nothing to move, the directory holds only partial copies of replicas that were being moved to it.
      // Wait for the broker to abandon those moves.
      await (moves.length === 0 ? sleep(POLL_INTERVAL_MS) : this.move(moves, report))
      moved = moved.concat(moves)
    }
  }

  /** Cancels the moves out of a directory, and returns their number. */
  async cancelMovesFrom(path: string): Promise<number> {
    const disks = await this.describe()
    const [disk, future] = [findDisk(disks, path), locate(disks, 'future')]
    const leaving = disk.replicas.filter((replica) => !replica.moving && future.has(partitionName(replica)))
    if (leaving.length > 0)
      await this.admin.logDirs.move(leaving.map((replica) => ({ ...replica, broker: this.broker, path: disk.path })))
    return leaving.length
  }

  private verify(moves: readonly DiskMove[], disks: readonly LogDir[], current: Locations): void {
    for (const path of new Set(moves.flatMap(({ from, path }) => [from, path]))) requireOnline(findDisk(disks, path))
    const failed = moves.filter((move) => (current.get(partitionName(move))?.path ?? move.path) !== move.path)
    if (failed.length === 0) return
    throw refusal(
      `${pluralize(failed.length, 'replica')} did not reach the target directory, such as ${partitionName(failed[0] as DiskMove)}.`,
      `The move was cancelled, or the target is full or cordoned. See the log of broker ${this.broker}, and run the command again.`,
    )
  }

  /** Waits until the broker responds and no directory is stalled, because a stalled directory lists no replicas. */
  private async awaitBroker(waiting: () => void): Promise<readonly LogDir[]> {
    const deadline = performance.now() + UNREACHABLE_TIMEOUT_MS
    for (;;) {
      try {
        const disks = await this.describe()
        if (performance.now() > deadline || disks.every(({ error }) => error?.code !== ErrorCode.REQUEST_TIMED_OUT))
          return disks
      } catch (error) {
        if (performance.now() > deadline) throw error
      }
      waiting()
      await sleep(POLL_INTERVAL_MS)
    }
  }
}

/** The log directory with this path. Throws if the broker has none. */
export function findDisk(disks: readonly LogDir[], path: string): LogDir {
  const disk = disks.find((logDir) => logDir.path === directoryPath(path))
  if (disk !== undefined) return disk
  throw refusal(
    `Broker ${disks[0]?.broker} has no log directory ${path}.`,
    `It has ${disks.map((logDir) => logDir.path).join(', ')}.`,
  )
}

/** Plans the move of one replica to another directory. Throws if the broker would refuse it. */
export function planDiskMove(disks: readonly LogDir[], { topic, partition }: TopicPartition, path: string): DiskMove {
  const target = requireOnline(findDisk(disks, path))
  const { broker } = target
  const current = locate(disks, 'current').get(partitionName({ topic, partition }))
  if (current === undefined)
    throw refusal(
      `Broker ${broker} has no replica of ${topic}-${partition} in an online log directory.`,
      `See its replicas with: millrace disk list ${broker} --replicas`,
    )
  if (current.path !== target.path && target.cordoned)
    throw refusal(
      `${target.path} of broker ${broker} is cordoned.`,
      `Open it with: millrace disk uncordon ${broker} ${commandText(target.path)}`,
    )
  return { broker, topic, partition, from: current.path, path: target.path, bytes: current.bytes }
}

/**
 * Plans the moves that empty a log directory. Starting with the largest, each replica goes to the disk with the most
 * free space per replica. A replica that is already moving keeps its target.
 */
export function planDiskDrain(disks: readonly LogDir[], path: string): readonly DiskMove[] {
  const source = requireOnline(findDisk(disks, path))
  const { broker } = source
  const future = locate(disks, 'future')
  const targets = disks
    .filter((disk) => disk !== source && disk.error === null && !disk.cordoned)
    .map((disk) => ({
      path: disk.path,
      freeBytes: disk.usableBytes ?? Number.MAX_SAFE_INTEGER,
      replicas: disk.replicas.length,
    }))
  const fix = `Add or uncordon a disk, or move partitions to other brokers with: millrace cluster drain ${broker}`
  // An empty directory needs no target. This matters on a drained broker, where every directory is cordoned.
  if (disks.length === 1 || (targets.length === 0 && source.replicas.length > 0))
    throw refusal(`Broker ${broker} has no other log directory that takes replicas.`, fix)
  const replicas = source.replicas.filter(({ moving }) => !moving).sort((a, b) => b.bytes - a.bytes)
  return replicas.map(({ topic, partition, bytes }) => {
    const copy = future.get(partitionName({ topic, partition }))
    targets.sort((a, b) => b.freeBytes / (b.replicas + 1) - a.freeBytes / (a.replicas + 1))
    const target =
      targets.find((candidate) => candidate.path === copy?.path) ?? targets.find(({ freeBytes }) => freeBytes > bytes)
    if (target === undefined)
      throw refusal(
        `No other log directory of broker ${broker} has space for ${topic}-${partition} (${sizeText(bytes)}).`,
        fix,
      )
    target.freeBytes -= bytes - (copy?.path === target.path ? copy.bytes : 0)
    target.replicas++
    return { broker, topic, partition, from: source.path, path: target.path, bytes }
  })
}

type Locations = ReadonlyMap<string, { readonly path: string; readonly bytes: number }>

/**
 * Returns a function that throws if the broker's disk moves have stalled for too long. Progress of any move on the
 * broker counts, because this command's moves may be queued behind other moves.
 */
function progressCheck(): (open: readonly DiskMove[], copies: Locations) => void {
  let last = { state: '', sinceMs: 0 }
  return (open, copies) => {
    const state = `${copies.size}/${[...copies.values()].reduce((sum, { bytes }) => sum + bytes, 0)}`
    if (state !== last.state) last = { state, sinceMs: performance.now() }
    if (performance.now() - last.sinceMs <= IDLE_TIMEOUT_MS) return
    const first = open[0] as DiskMove
    throw refusal(
      `Broker ${first.broker} has copied nothing for ${IDLE_TIMEOUT_MS / 60_000} minutes, with ${pluralize(open.length, 'replica')} left, such as ${partitionName(first)}.`,
      'A move waits while its replica is quarantined or has no leader, and during an upgrade. Check with "millrace doctor", and run the command again.',
    )
  }
}

function locate(disks: readonly LogDir[], kind: 'current' | 'future'): Locations {
  return new Map(
    disks.flatMap(({ path, replicas }) =>
      replicas
        .filter(({ moving }) => moving === (kind === 'future'))
        .map((replica) => [partitionName(replica), { path, bytes: replica.bytes }] as const),
    ),
  )
}

function directoryPath(text: string): string {
  return text.replace(/\/+/g, '/').replace(/(.)\/$/, '$1')
}

function requireOnline(disk: LogDir): LogDir {
  if (disk.error === null) return disk
  throw refusal(
    `${disk.path} of broker ${disk.broker} is offline or does not respond, so its replicas are unknown.`,
    'Check it with: millrace doctor',
  )
}

function refusal(message: string, fix: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', message, { fix })
}
