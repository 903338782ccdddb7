import { IoError, type IoErrorCode, type Random } from '@millrace/base'
import type { PersistentFault, DiskFaults, FaultBudget, Schedule } from '../interfaces.ts'

/** The message of every error in a broken directory. */
export const DISK_FAILED = 'the disk has failed'
/** The message prefix of an error that is injected into a single call. */
export const CALL_FAILED = 'injected into'

/** The kinds of calls that have separate fault rates. */
export type Operation = 'read' | 'append' | 'sync' | 'open'

interface ScriptedFailure {
  readonly operation: Operation
  readonly code: IoErrorCode
  readonly within: string
}

export interface FaultyDiskDeps {
  readonly schedule: Schedule
  readonly random: Random
  readonly node: number
  readonly faultBudget: FaultBudget
}

/** Fault rates are expressed per this many calls. */
export const CHANCES = 100_000
const SLOWER = 1000

/** Decides the latency of a disk's calls, and which of them fail. */
export abstract class FaultyDisk {
  readonly broken = new FailedDirectories()
  readonly schedule: Schedule
  readonly faultBudget: FaultBudget
  readonly node: number
  /** Random numbers for the delays and faults of calls. */
  readonly chance: Random
  protected rates: DiskFaults
  protected scripted: ScriptedFailure[] = []
  protected persistentFault: PersistentFault | null = null

  constructor({ schedule, random, node, faultBudget }: FaultyDiskDeps, faults: DiskFaults) {
    this.schedule = schedule
    this.faultBudget = faultBudget
    this.node = node
    this.chance = random.fork('calls')
    this.rates = faults
  }

  delayUs(): number {
    const { delayMinUs, delayMeanUs, slowPer100k } = this.rates
    const usual = delayMinUs + this.chance.below(2 * Math.max(0, delayMeanUs - delayMinUs) + 1)
    return this.chance.below(CHANCES) < slowPer100k ? usual * SLOWER : usual
  }

  /**
   * Throws an injected I/O error, either at random according to the fault rates, or because `failNext` requested it.
   */
  check(operation: Operation, path: string): void {
    this.broken.check(path)
    if (this.persistentFaultOf(path)?.fails === operation) this.fail(operation, path, 'EIO')
    if (this.scripted.length > 0) {
      const at = this.scripted.findIndex(
        (failNext) => failNext.operation === operation && path.includes(failNext.within),
      )
      if (at >= 0 && this.permits(operation)) {
        const [{ code }] = this.scripted.splice(at, 1) as [ScriptedFailure]
        this.fail(operation, path, code)
      }
    }
    if (this.chance.below(CHANCES) < this.rate(operation) && this.permits(operation)) this.fail(operation, path, 'EIO')
  }

  failNext(operation: Operation, code: IoErrorCode, within: string): void {
    this.scripted.push({ operation, code, within })
  }

  protected persistentFaultOf(path: string | null): PersistentFault | null {
    return path !== null && this.persistentFault?.affects(path) === true ? this.persistentFault : null
  }

  private rate(operation: Operation): number {
    if (operation === 'append') return this.rates.writeErrorPer100k
    return operation === 'sync' ? this.rates.syncErrorPer100k : this.rates.readErrorPer100k
  }

  private permits(operation: Operation): boolean {
    if (!this.faultBudget.mayFail(this.node)) return false
    return !costsCopy(operation) || this.faultBudget.mayDamage(this.node)
  }

  private fail(operation: Operation, path: string, code: IoErrorCode): never {
    this.schedule.note('fault', operation.length)
    if (costsCopy(operation)) this.faultBudget.damaged(this.node)
    throw new IoError(code, path, `${CALL_FAILED} ${operation}`)
  }
}

/**
 * Whether a failure of this operation counts as data loss. Failed reads and opens do, because a node discards a replica
 * that it cannot read.
 */
function costsCopy(operation: Operation): boolean {
  return operation === 'read' || operation === 'open'
}

/** The directories on failed disks. Every call on a path inside them fails. */
class FailedDirectories {
  private readonly paths = new Set<string>()

  get none(): boolean {
    return this.paths.size === 0
  }

  add(path: string): void {
    this.paths.add(path)
  }

  delete(path: string): void {
    this.paths.delete(path)
  }

  check(path: string): void {
    for (const directory of this.paths)
      if (path === directory || path.startsWith(`${directory}/`)) throw new IoError('EIO', path, DISK_FAILED)
  }
}
