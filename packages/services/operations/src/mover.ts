import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError, type Reassignment, type TopicPartition } from '@millrace/client'
import { describeLogDirs, LONG_TIMEOUT, nameOf, succeededItems } from './cluster-view.ts'
import { groupsOf } from './groups.ts'
import { movesEnded } from './moving.ts'
import type { PlannedMove } from './plan.ts'
import type { MoveProgress } from './progress.ts'
import { type Copying, MoveThrottle } from './throttle.ts'
import { unchangedIn } from './unchanged.ts'

/** What a `Mover` works with. */
export interface MoverParts {
  readonly client: Client
  readonly throttle: MoveThrottle
  readonly progress: MoveProgress
  /** Aborted when no further moves shall begin. */
  readonly stop: AbortSignal
  /** Prints what an operator has to know. */
  warn(text: string): void
}

/** Runs `work` with a throttle in bytes per second and broker, which is removed at the end. Null: no limit. */
export async function withMover(
  { bytesPerSecond, ...parts }: Omit<MoverParts, 'throttle'> & { readonly bytesPerSecond: number | null },
  work: (mover: Mover) => Promise<void>,
): Promise<void> {
  const throttle = new MoveThrottle(parts.client.admin, bytesPerSecond)
  try {
    await throttle.start()
    await work(new Mover({ ...parts, throttle }))
  } finally {
    await throttle.remove()
  }
}

/** Moves partitions in small groups, one after the other. */
export class Mover {
  private readonly parts: MoverParts
  private readonly warned = new Set<number>()

  constructor(parts: MoverParts) {
    this.parts = parts
  }

  /** Makes the planned moves. Returns after the current group when it is stopped. */
  async run(moves: readonly PlannedMove[]): Promise<void> {
    const { progress, stop, warn } = this.parts
    progress.expect(moves.length, copiedBytesOf(moves))
    let changed = 0
    for (const planned of groupsOf(moves)) {
      if (stop.aborted) break
      const group = await unchangedIn(this.parts.client, planned)
      changed += planned.length - group.length
      progress.expect(group.length - planned.length, copiedBytesOf(group) - copiedBytesOf(planned))
      if (group.length > 0) await this.make(group)
    }
    if (changed > 0)
      warn(
        `${changed} ${changed === 1 ? 'partition was' : 'partitions were'} not moved as planned, because another client changed ${changed === 1 ? 'it' : 'them'} meanwhile.`,
      )
  }

  /** Waits for moves that have begun already. */
  async end(begun: readonly PlannedMove[]): Promise<void> {
    this.parts.progress.expect(begun.length, copiedBytesOf(begun))
    if (!this.parts.stop.aborted) await this.make(begun)
  }

  private async make(group: readonly PlannedMove[]): Promise<void> {
    const { progress, throttle } = this.parts
    const copying = group.map(({ topic, partition, replicas, to }) => {
      return { topic, partition, sources: replicas, added: to.filter((id) => !replicas.includes(id)) }
    })
    await throttle.cover(copying.filter(({ added }) => added.length > 0))
    await this.begin(group)
    await this.ended(copying)
    await this.elect(group)
    progress.moved(group.length, copiedBytesOf(group))
  }

  /** Makes preferred replicas the leaders, where they are in sync. The controller does the others later. */
  async elect(partitions?: readonly TopicPartition[]): Promise<void> {
    const { admin } = this.parts.client
    await admin
      .electLeaders(
        'preferred',
        partitions?.map(({ topic, partition }) => ({ topic, partition })),
        LONG_TIMEOUT,
      )
      .catch(succeededItems)
  }

  private async begin(group: readonly PlannedMove[]): Promise<void> {
    const { admin } = this.parts.client
    const begun = [...Map.groupBy(group, ({ topic }) => topic)].map(([topic, moves]) =>
      admin
        .reassign(
          topic,
          moves.map(({ partition, to }) => ({ partition, replicas: to })),
          LONG_TIMEOUT,
        )
        .catch((error: unknown) => {
          // The topic was deleted after it was planned.
          if (!(error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
        }),
    )
    await Promise.all(begun)
  }

  private ended(copying: readonly Copying[]): Promise<void> {
    const { client, progress } = this.parts
    return movesEnded(client, copying, async (moving) => {
      if (!progress.isDue) return
      const { brokers } = await client.admin.describeCluster(LONG_TIMEOUT)
      const running = brokers.map(({ id }) => id)
      const bytes = await this.copiedBytes(copying, running)
      progress.show({ partitions: copying.length - moving.length, bytes })
      this.warnOfStopped(moving, running)
    })
  }

  /** What the moves have copied so far, those that have ended included. */
  private async copiedBytes(copying: readonly Copying[], running: readonly number[]): Promise<number> {
    const targets = running.filter((id) => copying.some(({ added }) => added.includes(id)))
    const logDirs = await describeLogDirs(this.parts.client.admin, targets)
    const mine = new Set(copying.flatMap((one) => one.added.map((id) => `${id}/${nameOf(one)}`)))
    return logDirs
      .flatMap(({ broker, replicas }) => replicas.filter((one) => mine.has(`${broker}/${nameOf(one)}`)))
      .reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** A move waits for a broker that has stopped, however long that takes. */
  private warnOfStopped(moving: readonly Reassignment[], running: readonly number[]): void {
    const targets = moving.flatMap(({ replicas, removing }) => replicas.filter((id) => !removing.includes(id)))
    for (const id of targets) {
      if (running.includes(id) || this.warned.has(id)) continue
      this.warned.add(id)
      this.parts.warn(`Reassignments wait for broker ${id}, which is not running. Start it, or use --cancel.`)
    }
  }
}

function copiedBytesOf(moves: readonly PlannedMove[]): number {
  return moves.reduce((sum, { copiedBytes }) => sum + copiedBytes, 0)
}
