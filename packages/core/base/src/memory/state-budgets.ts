/** The heap that a broker spends on the state that clients leave behind, in bytes. */
export interface StateBudgets {
  readonly groups: number
  readonly transactionalIds: number
  /** The memory for the lag history and the metric series of groups. */
  readonly lagMonitoring: number
}

/** The heap size that Node chooses on a large machine. */
const DEFAULT_HEAP_BYTES = 4 * 2 ** 30

const current = divideHeap(DEFAULT_HEAP_BYTES)

/** The current budgets. They can change, so read them at the point of use. */
export const STATE_BUDGETS: StateBudgets = current

/** Sizes `STATE_BUDGETS` for a heap, until the result is disposed. */
export function limitState(heapBytes: number): Disposable {
  const before = { ...current }
  Object.assign(current, divideHeap(heapBytes))
  return { [Symbol.dispose]: () => void Object.assign(current, before) }
}

/** The shares of coordinators are small, because a failover can double their state, and cannot be refused. */
function divideHeap(heapBytes: number): StateBudgets {
  const eighth = Math.floor(heapBytes / 8)
  return { groups: eighth, transactionalIds: eighth, lagMonitoring: 2 * eighth }
}
