import { type Retained, sum, watchRetained, type World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import type { Incarnation, SimSchedule } from '@millrace/sim-world'
import { withSmallStack } from './small-stack.ts'

/** A process's retained memory is measured once per this many events. */
const EVENTS_PER_CHECK = 101
/**
 * A component may retain this multiple of its limit, because arrays grow by doubling and shrink only when half empty.
 */
const TOLERANCE = 2

interface Watched {
  readonly components: { readonly name: string; readonly retained: () => Retained }[]
  events: number
}

/** Checks the memory that each component of a node retains, and the stack depth if the plan limits it. */
export class LimitChecks {
  private readonly schedule: SimSchedule
  private readonly fail: (violation: Violation) => void
  private readonly stackFrames: number | undefined
  private readonly processes = new WeakMap<Incarnation, Watched>()

  constructor(schedule: SimSchedule, fail: (violation: Violation) => void, stackFrames?: number) {
    this.schedule = schedule
    this.fail = fail
    this.stackFrames = stackFrames
  }

  /**
   * Starts tracking new components, and attributes each to the simulated process that creates it. Dispose the result to
   * stop tracking.
   */
  watch(): Disposable {
    return watchRetained((name, retained) => this.running?.components.push({ name, retained }))
  }

  /** Starts checking a new process. Returns the `World` that the process must use. */
  spawned(incarnation: Incarnation, world: World): World {
    this.processes.set(incarnation, { components: [], events: 0 })
    return this.stackFrames === undefined ? world : withSmallStack(world, this.stackFrames, this.fail)
  }

  afterEvent(): void {
    const { running } = this
    if (running === undefined || ++running.events % EVENTS_PER_CHECK !== 0) return
    for (const { name, retained } of running.components) {
      const excess = describeExcess(retained())
      if (excess !== null)
        this.fail(new Violation('retained', `${name} of ${this.schedule.lastIncarnation?.name} ${excess}`))
    }
  }

  private get running(): Watched | undefined {
    return this.processes.get(this.schedule.lastIncarnation as Incarnation)
  }
}

/** Describes a component's retained memory if it exceeds the limit, or returns null. */
export function describeExcess({ views, limitBytes, spareBuffers }: Retained): string | null {
  const sizes = Array.from(new Set(views.map(({ buffer }) => buffer)), ({ byteLength }) => byteLength)
  const counted = sizes.sort((a, b) => b - a).slice(spareBuffers)
  if (sum(counted) <= TOLERANCE * limitBytes) return null
  const used = sum(views.map(({ length }) => length))
  return `keeps ${sum(sizes)} bytes in ${sizes.length} buffers, of which it uses ${used}; its limit is ${limitBytes} bytes and ${spareBuffers} buffers`
}
