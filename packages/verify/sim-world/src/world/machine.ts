import type { FatalCode, Logger, Random, World } from '@millrace/base'
import { createSimStorage } from '../disk/sim-storage.ts'
import { createFaultBudget } from '../faults/fault-budget.ts'
import type { DiskFaults, FaultBudget, Life, Network, SimStorage } from '../interfaces.ts'
import type { SimSchedule } from '../schedule/schedule.ts'
import { SimClock } from './clock.ts'
import { simWorld } from './world.ts'

/** A disk that never fails by itself. Of what was not synced, a power cut leaves a part. */
const CALM_DISK: DiskFaults = {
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

export interface VirtualMachineParts {
  readonly schedule: SimSchedule
  readonly network: Network
  /** For its disk. */
  readonly random: Random
  /** The id of its node, for the fault budget. */
  readonly node?: number
  readonly faults?: Partial<DiskFaults>
  /** Without one, a test may damage the disk as it likes. */
  readonly faultBudget?: FaultBudget
}

export interface ProcessParts {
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
  /** The process that runs; null if there is none. */
  life: Life | null = null
  protected readonly parts: VirtualMachineParts

  constructor(parts: VirtualMachineParts) {
    const { schedule, random, node = 0, faults = {} } = parts
    const anything = { brokers: [], voters: [], minInsyncReplicas: 1, failures: false, beyondRepair: true }
    const faultBudget = parts.faultBudget ?? createFaultBudget(anything)
    this.parts = parts
    this.storage = createSimStorage({ schedule, random, node, faults: { ...CALM_DISK, ...faults }, faultBudget })
    this.clock = new SimClock(schedule)
  }

  /** Starts a process. Returns its world. */
  start(process: ProcessParts): World {
    const { schedule, network } = this.parts
    const { clock, storage } = this
    const life = schedule.newLife(process.host)
    this.life = life
    return simWorld({ ...process, schedule, network, life, clock, storage })
  }

  /** Kills the process. After a power cut only a part of what was not synced is left. */
  kill(power = false): void {
    if (this.life === null) return
    this.parts.schedule.end(this.life)
    this.life = null
    if (power) this.storage.powerCut()
    else this.storage.killed()
  }

  /** Pauses the process for this time. Events that become due wait. */
  stall(us: number): void {
    const { schedule } = this.parts
    const { life } = this
    if (life === null) return
    schedule.pause(life)
    schedule.post(us, schedule.newLife('stall'), () => schedule.resume(life))
  }
}
