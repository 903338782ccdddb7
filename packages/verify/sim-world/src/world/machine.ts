import type { FatalCode, Logger, Random, World } from '@millrace/base'
import { createSimStorage } from '../disk/sim-storage.ts'
import { createFaultBudget } from '../faults/fault-budget.ts'
import type { DiskFaults, FaultBudget, Incarnation, Network, SimStorage } from '../interfaces.ts'
import type { SimSchedule } from '../schedule/schedule.ts'
import { SimClock } from './clock.ts'
import { simWorld } from './world.ts'

/** A disk without random faults. A power cut still loses part of the unsynced data. */
const FAULTLESS_DISK: DiskFaults = {
  delayMinUs: 50,
  delayMeanUs: 400,
  slowPer100k: 0,
  readErrorPer100k: 0,
  writeErrorPer100k: 0,
  syncErrorPer100k: 0,
  fullPer100k: 0,
  survivesPercent: 50,
  garbagePercent: 10,
}

export interface VirtualMachineDeps {
  readonly schedule: SimSchedule
  readonly network: Network
  /** The random source of the machine's disk. */
  readonly random: Random
  /** The node's ID in the fault budget. */
  readonly node?: number
  readonly faults?: Partial<DiskFaults>
  /** Limits disk damage. If it is omitted, a test may damage the disk freely. */
  readonly faultBudget?: FaultBudget
}

export interface ProcessDeps {
  /** The name of the machine on the network. */
  readonly host: string
  readonly random: Random
  readonly log: Logger
  readonly fatal?: (code: FatalCode, cause: unknown) => void
}

/** A machine in virtual time, with a disk and a clock that outlive its processes. */
export class VirtualMachine {
  readonly storage: SimStorage
  readonly clock: SimClock
  /** The running process, or null if there is none. */
  incarnation: Incarnation | null = null
  protected readonly deps: VirtualMachineDeps

  constructor(deps: VirtualMachineDeps) {
    const { schedule, random, node = 0, faults = {} } = deps
    const anything = { brokers: [], voters: [], minInsyncReplicas: 1, failures: false, beyondRepair: true }
    const faultBudget = deps.faultBudget ?? createFaultBudget(anything)
    this.deps = deps
    this.storage = createSimStorage({ schedule, random, node, faults: { ...FAULTLESS_DISK, ...faults }, faultBudget })
    this.clock = new SimClock(schedule)
  }

  /** Starts a process. Returns its world. */
  start(process: ProcessDeps): World {
    const { schedule, network } = this.deps
    const { clock, storage } = this
    const incarnation = schedule.newIncarnation(process.host)
    this.incarnation = incarnation
    return simWorld({ ...process, schedule, network, incarnation, clock, storage })
  }

  /** Kills the process. With `power`, also cuts the power, which loses part of the unsynced data. */
  kill(power = false): void {
    if (this.incarnation === null) return
    this.deps.schedule.end(this.incarnation)
    this.incarnation = null
    if (power) this.storage.powerCut()
    else this.storage.killed()
  }

  /** Pauses the process for `us` microseconds. Its events are delayed until it resumes. */
  stall(us: number): void {
    const { schedule } = this.deps
    const { incarnation } = this
    if (incarnation === null) return
    schedule.pause(incarnation)
    schedule.post(us, schedule.newIncarnation('stall'), () => schedule.resume(incarnation))
  }
}
