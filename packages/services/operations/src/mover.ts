import { blockerText, partitionName, pluralize, ErrorCode, listText, MillraceError } from '@millrace/base'
import { KafkaError, type TopicPartition } from '@millrace/client'
import {
  addedBy,
  type AdminClient,
  describeLogDirs,
  describePartitions,
  examineMoves,
  LONG_TIMEOUT,
  type MoveCondition,
  runningBrokers,
  succeededItems,
} from './cluster-view.ts'
import { cancelMoves } from './cancel-moves.ts'
import { blockerFix, isDiskProblem } from './conditions.ts'
import { cordonStates } from './cordon.ts'
import { batchMoves } from './move-batches.ts'
import { awaitMoves } from './moving.ts'
import type { PlannedMove } from './plan.ts'
import type { MoveProgress } from './progress.ts'
import { type MovingPartition, MoveThrottle, removeStaleThrottle } from './throttle.ts'
import { filterUnchanged } from './unchanged.ts'

export interface MoverDeps {
  readonly client: AdminClient
  readonly throttle: MoveThrottle
  readonly progress: Pick<MoveProgress, 'expect' | 'moved' | 'isDue' | 'show' | 'isBlocked'>
  /** Once this signal is aborted, no further moves are started. */
  readonly stop: AbortSignal
  /** Prints a warning for the operator. */
  warn(text: string): void
}

/**
 * Runs `work` with a `Mover`, and removes its throttle afterwards. `bytesPerSecond` is per broker, or null for no
 * limit.
 */
export async function withMover(
  { bytesPerSecond, ...parts }: Omit<MoverDeps, 'throttle'> & { readonly bytesPerSecond: number | null },
  work: (mover: Mover) => Promise<void>,
): Promise<void> {
  const throttle = new MoveThrottle(parts.client.admin, bytesPerSecond)
  await removeStaleThrottle(parts.client.admin)
  const limited = await throttle.otherLimits()
  if (limited.length > 0)
    parts.warn(
      `A replication throttle is set on ${limited.length === 1 ? 'broker' : 'brokers'} ${listText(limited)} and may slow down the moves. Use --throttle to override its rate.`,
    )
  try {
    await work(new Mover({ ...parts, throttle }))
  } finally {
    await throttle.remove()
  }
}

/** What has become of some moves. The others have missed their targets. */
interface Ending {
  readonly arrived: readonly PlannedMove[]
  /** The moves that are still in progress, but blocked. */
  readonly blocked: readonly PlannedMove[]
  /** The number of moves that were cancelled because of their target's disk. */
  readonly cancelled: number
}

/** Moves partitions in small groups, one after the other. */
export class Mover {
  private readonly deps: MoverDeps
  private readonly warned = new Set<string>()
  /** The moves that this mover has started, by {@link moveKey}. It cancels no others. */
  private readonly started = new Set<string>()

  constructor(deps: MoverDeps) {
    this.deps = deps
  }

  /**
   * Runs the moves in batches, and returns the moves that were skipped or did not reach their target. If `stop` is
   * aborted, the current batch is still completed. A move that becomes blocked does not hold up the later batches.
   */
  async run(moves: readonly PlannedMove[], beforeGroup?: () => Promise<void>): Promise<readonly PlannedMove[]> {
    const { client, progress, stop, throttle } = this.deps
    progress.expect(moves.length, totalCopiedBytes(moves))
    const missed: PlannedMove[] = []
    const postponed: PlannedMove[] = []
    for (const planned of batchMoves(moves)) {
      if (stop.aborted) break
      await beforeGroup?.()
      const allowed = await this.withWorkingDisks(await this.withOpenTargets(planned))
      const unchanged = await filterUnchanged(client, allowed)
      await throttle.apply(copies(unchanged))
      await this.begin(unchanged)
      // Cancelling a move that has replaced another would undo that one too.
      for (const move of unchanged) if (move.blockedTarget === undefined) this.started.add(moveKey(move))
      const { arrived, blocked, cancelled } = await this.finish(unchanged, isWaiting)
      const ended = planned.filter((move) => !blocked.includes(move))
      this.count(ended, arrived)
      missed.push(...ended.filter((move) => !arrived.includes(move)))
      postponed.push(...blocked)
      const changed = allowed.length - arrived.length - blocked.length - cancelled
      if (changed > 0)
        this.warn(
          `${changed} ${changed === 1 ? 'partition was' : 'partitions were'} not moved as planned, because another client changed ${changed === 1 ? 'it' : 'them'} meanwhile.`,
        )
    }
    return [...missed, ...(await this.complete(postponed))]
  }

  /** Carries out a balance plan and elects the preferred leaders. Throws if an existing partition missed its target. */
  async balance(moves: readonly PlannedMove[]): Promise<void> {
    const missed = await this.run(moves)
    if (this.deps.stop.aborted) return
    await this.elect()
    const existing = await describePartitions(this.deps.client.admin, missed)
    const { length } = missed.filter((move) => existing.has(partitionName(move)))
    if (length > 0)
      throw new MillraceError(
        'REQUEST_REFUSED',
        `The plan is incomplete: ${pluralize(length, 'partition')} did not move.`,
        {
          fix: 'Balance the cluster again, which makes a new plan.',
        },
      )
  }

  /** Waits for moves that have begun already, and returns those that did not reach their target. */
  end(begun: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
    this.deps.progress.expect(begun.length, totalCopiedBytes(begun))
    return this.complete(begun)
  }

  /** Cancels the moves that this mover has started and that are still in progress. Resolves with their number. */
  cancelStarted(): Promise<number> {
    return cancelMoves(this.deps.client, (move) => this.started.has(moveKey(move)))
  }

  /** Warns the operator, once for each message. */
  warn(text: string): void {
    if (!this.warned.has(text)) this.deps.warn(text)
    this.warned.add(text)
  }

  /**
   * Drops the moves whose target broker has stopped or been cordoned since planning. The check is made here because not
   * every controller rejects such moves.
   */
  private async withOpenTargets(moves: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
    const targets = [...new Set(moves.flatMap(addedBy))]
    const cordoned = await cordonStates(this.deps.client, targets)
    const closed = targets.filter((id) => cordoned.get(id) !== false)
    for (const id of closed)
      this.warn(
        `The moves to broker ${id} are skipped, because it ${cordoned.has(id) ? 'is cordoned' : 'does not respond'} now.`,
      )
    return moves.filter((move) => !addedBy(move).some((id) => closed.includes(id)))
  }

  /** Drops the moves that need a disk which has filled up or failed since planning. */
  private async withWorkingDisks(moves: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
    const conditions = await examineMoves(this.deps.client.admin, moves)
    for (const blocker of conditions.flatMap(({ blockers }) => blockers.filter(isDiskProblem)))
      this.warn(`Some moves are skipped, because ${blockerText(blocker)}. ${blockerFix(blocker)}`)
    return conditions.filter(({ blockers }) => !blockers.some(isDiskProblem)).map(({ move }) => move)
  }

  /**
   * Waits for the last moves, and returns those that did not reach their target. It waits for a broker that is stopped
   * or behind, which is normal during a restart, but not for the repair of a disk.
   */
  private async complete(moves: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
    const { stop } = this.deps
    if (moves.length === 0 || stop.aborted) return moves
    const { arrived } = await this.finish(
      moves,
      (condition) => isWaiting(condition) && (stop.aborted || condition.blockers.some(isDiskProblem)),
    )
    this.count(moves, arrived)
    return moves.filter((move) => !arrived.includes(move))
  }

  /** Waits for moves in progress, until they have ended or all that remain are `isLeft`. */
  private async finish(moves: readonly PlannedMove[], isLeft: (condition: MoveCondition) => boolean): Promise<Ending> {
    const { client, progress, throttle } = this.deps
    // Apply the throttle again. Before the moves started, another command may have removed it as unused.
    await throttle.apply(copies(moves))
    let left: readonly MoveCondition[] = []
    const missed = await awaitMoves(client, moves, {
      polled: ({ length }) => this.showProgress(moves, length),
      warn: (text) => this.warn(text),
      givesUp: (conditions) => {
        progress.isBlocked = conditions.every(isWaiting)
        if (conditions.every(isLeft)) left = conditions
        return left.length > 0
      },
    })
    progress.isBlocked = false
    const doomed = left.filter((condition) => overflows(condition) && this.started.has(moveKey(condition.move)))
    await this.cancelOverflowing(doomed)
    await throttle.releaseFinished()
    const open = new Set(left.filter((condition) => !doomed.includes(condition)).map(({ move }) => partitionName(move)))
    const blocked = moves.filter((move) => open.has(partitionName(move)))
    throttle.abandon(copies(blocked))
    const failed = new Set([...missed, ...left.map(({ move }) => move)].map(partitionName))
    const arrived = moves.filter((move) => !failed.has(partitionName(move)))
    if (arrived.length > 0) await this.elect(arrived)
    return { arrived, blocked, cancelled: doomed.length }
  }

  /** Cancels the moves to a full or offline disk. That frees the space that its other replicas need. */
  private async cancelOverflowing(conditions: readonly MoveCondition[]): Promise<void> {
    const targets = new Set(conditions.map(({ move }) => moveKey(move)))
    if (targets.size === 0) return
    const count = await cancelMoves(this.deps.client, (move) => targets.has(moveKey(move)))
    this.warn(`Cancelled ${pluralize(count, 'move')} to a full or offline disk.`)
  }

  private count(expected: readonly PlannedMove[], arrived: readonly PlannedMove[]): void {
    const { progress } = this.deps
    progress.expect(arrived.length - expected.length, totalCopiedBytes(arrived) - totalCopiedBytes(expected))
    progress.moved(arrived.length, totalCopiedBytes(arrived))
  }

  /** Elects the preferred leaders that are in sync. The controller elects the rest later. */
  private async elect(partitions?: readonly TopicPartition[]): Promise<void> {
    const { admin } = this.deps.client
    await admin
      .electLeaders(
        'preferred',
        partitions?.map(({ topic, partition }) => ({ topic, partition })),
        LONG_TIMEOUT,
      )
      .catch(succeededItems)
  }

  /** Starts the moves. A move that the controller refuses is reported, and does not block the others. */
  async begin(group: readonly PlannedMove[]): Promise<void> {
    const { admin } = this.deps.client
    const begun = [...Map.groupBy(group, ({ topic }) => topic)].map(([topic, moves]) =>
      admin
        .reassign(
          topic,
          moves.map(({ partition, to }) => ({ partition, replicas: to })),
          LONG_TIMEOUT,
        )
        .catch((error: unknown) => {
          if (!(error instanceof KafkaError)) throw error
          if (error.code === ErrorCode.INVALID_REPLICA_ASSIGNMENT) this.warn(`A move was refused: ${error.message}`)
          // Ignore an unknown topic, which may have been deleted since planning.
          else if (error.code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw error
        }),
    )
    await Promise.all(begun)
  }

  private async showProgress(moves: readonly PlannedMove[], moving: number): Promise<void> {
    const { client, progress } = this.deps
    if (!progress.isDue) return
    const bytes = await this.copiedBytes(copies(moves), await runningBrokers(client.admin))
    progress.show({ partitions: moves.length - moving, bytes })
  }

  /** Returns the bytes copied so far, including those of finished moves. */
  private async copiedBytes(copying: readonly MovingPartition[], running: readonly number[]): Promise<number> {
    const targets = running.filter((id) => copying.some(({ added }) => added.includes(id)))
    const logDirs = await describeLogDirs(this.deps.client.admin, targets, copying)
    const mine = new Set(copying.flatMap((move) => move.added.map((id) => `${id}/${partitionName(move)}`)))
    return logDirs
      .flatMap(({ broker, replicas }) => replicas.filter((replica) => mine.has(`${broker}/${partitionName(replica)}`)))
      .reduce((sum, { bytes }) => sum + bytes, 0)
  }
}

/** Identifies a move by its partition and its target brokers. */
function moveKey(move: PlannedMove): string {
  return `${partitionName(move)} ${move.to.toSorted((a, b) => a - b).join()}`
}

/** Whether a move is blocked, and has nothing to copy meanwhile. */
function isWaiting({ blockers, isCopying }: MoveCondition): boolean {
  return blockers.length > 0 && !isCopying
}

/** Whether a new replica of a move is on a full or offline disk. */
function overflows({ move, blockers }: MoveCondition): boolean {
  return blockers.some((blocker) => isDiskProblem(blocker) && addedBy(move).includes(blocker.broker))
}

/** Returns the moves that have to copy data. */
function copies(moves: readonly PlannedMove[]): readonly MovingPartition[] {
  return moves
    .map((move) => ({ topic: move.topic, partition: move.partition, sources: move.replicas, added: addedBy(move) }))
    .filter(({ added }) => added.length > 0)
}

function totalCopiedBytes(moves: readonly PlannedMove[]): number {
  return moves.reduce((sum, { copiedBytes }) => sum + copiedBytes, 0)
}
