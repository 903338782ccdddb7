import { partitionName, pluralize, ErrorCode, listText, MillraceError } from '@millrace/base'
import { KafkaError, type Reassignment, type TopicPartition } from '@millrace/client'
import {
  type AdminClient,
  describeLogDirs,
  describePartitions,
  LONG_TIMEOUT,
  runningBrokers,
  succeededItems,
} from './cluster-view.ts'
import { cordonStates } from './cordon.ts'
import { batchMoves } from './move-batches.ts'
import { awaitMoves, type MissedMove } from './moving.ts'
import type { PlannedMove } from './plan.ts'
import type { MoveProgress } from './progress.ts'
import { type MovingPartition, MoveThrottle, removeStaleThrottle } from './throttle.ts'
import { filterUnchanged } from './unchanged.ts'

export interface MoverDeps {
  readonly client: AdminClient
  readonly throttle: MoveThrottle
  readonly progress: Pick<MoveProgress, 'expect' | 'moved' | 'isDue' | 'show'>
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

/** Moves partitions in small groups, one after the other. */
export class Mover {
  private readonly deps: MoverDeps
  private readonly warned = new Set<string>()

  constructor(deps: MoverDeps) {
    this.deps = deps
  }

  /**
   * Runs the moves in batches, and returns the moves that were skipped or did not reach their target. If `stop` is
   * aborted, the current batch is still completed.
   */
  async run(moves: readonly PlannedMove[], beforeGroup?: () => Promise<void>): Promise<readonly PlannedMove[]> {
    const { client, progress, stop, throttle } = this.deps
    progress.expect(moves.length, totalCopiedBytes(moves))
    const missed: PlannedMove[] = []
    for (const planned of batchMoves(moves)) {
      if (stop.aborted) break
      await beforeGroup?.()
      const allowed = await this.withOpenTargets(planned)
      const unchanged = await filterUnchanged(client, allowed)
      await throttle.apply(copies(unchanged))
      await this.begin(unchanged)
      const arrived = await this.finish(unchanged)
      this.count(planned, arrived)
      missed.push(...planned.filter((move) => !arrived.includes(move)))
      const changed = allowed.length - arrived.length
      if (changed > 0)
        this.warn(
          `${changed} ${changed === 1 ? 'partition was' : 'partitions were'} not moved as planned, because another client changed ${changed === 1 ? 'it' : 'them'} meanwhile.`,
        )
    }
    return missed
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

  /** Waits for moves that have begun already. */
  async end(begun: readonly PlannedMove[]): Promise<void> {
    this.deps.progress.expect(begun.length, totalCopiedBytes(begun))
    if (!this.deps.stop.aborted) this.count(begun, await this.finish(begun))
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

  /** Waits for moves in progress, and returns those that reached their target. */
  private async finish(moves: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
    const { throttle } = this.deps
    // Apply the throttle again. Before the moves started, another command may have removed it as unused.
    await throttle.apply(copies(moves))
    const missed = new Set((await this.awaitEnd(moves)).map(partitionName))
    await throttle.releaseFinished()
    const arrived = moves.filter((move) => !missed.has(partitionName(move)))
    if (arrived.length > 0) await this.elect(arrived)
    return arrived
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

  private awaitEnd(moves: readonly PlannedMove[]): Promise<readonly MissedMove[]> {
    const { client, progress } = this.deps
    const copying = copies(moves)
    return awaitMoves(client, moves, async (moving) => {
      if (!progress.isDue) return
      const running = await runningBrokers(client.admin)
      const bytes = await this.copiedBytes(copying, running)
      progress.show({ partitions: moves.length - moving.length, bytes })
      this.warnOfStopped(moving, running)
    })
  }

  /** Returns the bytes copied so far, including those of finished moves. */
  private async copiedBytes(copying: readonly MovingPartition[], running: readonly number[]): Promise<number> {
    const targets = running.filter((id) => copying.some(({ added }) => added.includes(id)))
    const logDirs = await describeLogDirs(this.deps.client.admin, targets)
    const mine = new Set(copying.flatMap((move) => move.added.map((id) => `${id}/${partitionName(move)}`)))
    return logDirs
      .flatMap(({ broker, replicas }) => replicas.filter((replica) => mine.has(`${broker}/${partitionName(replica)}`)))
      .reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Warns about stopped target brokers, because a move waits for them indefinitely. */
  private warnOfStopped(moving: readonly Reassignment[], running: readonly number[]): void {
    const targets = moving.flatMap(({ replicas, removing }) => replicas.filter((id) => !removing.includes(id)))
    for (const id of targets)
      if (!running.includes(id))
        this.warn(`Reassignments wait for broker ${id}, which is not running. Start it, or use --cancel.`)
  }
}

function addedBy({ replicas, to }: PlannedMove): readonly number[] {
  return to.filter((id) => !replicas.includes(id))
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
