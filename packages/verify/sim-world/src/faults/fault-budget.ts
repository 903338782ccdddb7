import type { FaultBudget } from '../interfaces.ts'

export interface FaultBudgetOptions {
  readonly brokers: readonly number[]
  readonly voters: readonly number[]
  /** The smallest `min.insync.replicas` of all topics: every committed record is on at least this many disks. */
  readonly minInsyncReplicas: number
  /** Whether disk calls may fail. */
  readonly failures: boolean
  /** Allows damage to every node. The cluster must then stop rather than continue without committed data. */
  readonly beyondRepair: boolean
}

/**
 * Creates a budget that limits which disks may lose synced data, so that committed data always survives. A majority of
 * the voters stay intact, and fewer than `min.insync.replicas` brokers are damaged at a time. A node counts as damaged
 * until `recovered` is called.
 */
export function createFaultBudget(options: FaultBudgetOptions): FaultBudget {
  return new DiskFaultBudget(options)
}

class DiskFaultBudget implements FaultBudget {
  private readonly options: FaultBudgetOptions
  private readonly suspects = new Set<number>()
  private readonly corrupt = new Set<number>()
  private readonly wipes = new Map<number, number>()
  private halt = false

  constructor(options: FaultBudgetOptions) {
    this.options = options
  }

  get damagedNodes(): readonly number[] {
    return [...this.suspects].sort((a, b) => a - b)
  }

  get expectsHalt(): boolean {
    return this.halt
  }

  mayDamage(node: number): boolean {
    return this.options.beyondRepair || this.suspects.has(node) || this.leavesEnough(node)
  }

  mayFail(_node: number): boolean {
    return this.options.failures
  }

  damaged(node: number): void {
    this.suspect(node)
    this.corrupt.add(node)
  }

  wiped(node: number): void {
    this.suspect(node)
    this.corrupt.delete(node)
    this.wipes.set(node, this.wipeCount(node) + 1)
  }

  recovered(node: number): void {
    this.suspects.delete(node)
    this.corrupt.delete(node)
  }

  isCorrupt(node: number): boolean {
    return this.corrupt.has(node)
  }

  wipeCount(node: number): number {
    return this.wipes.get(node) ?? 0
  }

  private suspect(node: number): void {
    if (this.suspects.has(node)) return
    if (!this.leavesEnough(node)) this.halt = true
    this.suspects.add(node)
  }

  private leavesEnough(node: number): boolean {
    const { brokers, voters, minInsyncReplicas } = this.options
    const after = [...this.suspects, node]
    const lostVoters = after.filter((id) => voters.includes(id)).length
    const lostBrokers = after.filter((id) => brokers.includes(id)).length
    return lostVoters * 2 < voters.length && lostBrokers < Math.max(1, minInsyncReplicas)
  }
}
