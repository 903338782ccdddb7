import type { PlannedMove } from './plan.ts'

/**
 * The maximum number of replicas that a broker receives in one batch. It is small, so that few moves are in progress if
 * the command is stopped.
 */
const GROUP_REPLICAS = 10
const GROUP_BYTES = 1e9
/** The batch size for partitions that only change their preferred leader. */
const GROUP_LEADERS = 200

/** Splits moves into batches that run one after another. Each batch involves as many brokers as possible. */
export function* batchMoves(moves: readonly PlannedMove[]): Iterable<readonly PlannedMove[]> {
  for (let left = moves; left.length > 0;) {
    const group = new MoveBatch()
    const later = left.filter((move) => !group.tryAdd(move))
    yield group.moves
    left = later
  }
}

class MoveBatch {
  readonly moves: PlannedMove[] = []
  private readonly targets = new Map<number, { replicas: number; bytes: number }>()
  private leaders = 0

  /** Adds the move if there is room for it. */
  tryAdd(move: PlannedMove): boolean {
    const added = move.to.filter((id) => !move.replicas.includes(id))
    const targets = added.map((id) => this.targets.get(id) ?? { replicas: 0, bytes: 0 })
    const bytes = move.bytes ?? 0
    const isFull = targets.some(
      (load) => load.replicas > 0 && (load.replicas >= GROUP_REPLICAS || load.bytes + bytes > GROUP_BYTES),
    )
    if (isFull || (added.length === 0 && this.leaders >= GROUP_LEADERS)) return false
    if (added.length === 0) this.leaders++
    for (const [at, id] of added.entries()) {
      const { replicas = 0, bytes: before = 0 } = targets[at] ?? {}
      this.targets.set(id, { replicas: replicas + 1, bytes: before + bytes })
    }
    this.moves.push(move)
    return true
  }
}
