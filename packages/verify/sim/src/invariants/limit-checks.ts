import { type Retained, sum, watchRetained, type World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import type { Incarnation, SimSchedule } from '@millrace/sim-world'
import { withSmallStack } from './small-stack.ts'

/** The components of a process are measured once per this many of its events. */
const EVENTS_PER_CHECK = 101
/** A component may retain this many times its limit: arrays grow by doubling, and are shortened when half of them is unused. */
const TOLERANCE = 2

interface Watched {
  readonly components: { readonly name: string; readonly retained: () => Retained }[]
  events: number
}

/** Checks that nodes keep within their limits: the memory that each component retains, and the stack if the plan has a small one. */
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

  /** Until the result is disposed, each new component belongs to the process whose event creates it. */
  watch(): Disposable {
    return watchRetained((name, retained) => this.running?.components.push({ name, retained }))
  }

  /** A process starts. Give it the returned world. */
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

/** Describes what a component retains if that is too much, else returns null. */
export function describeExcess({ views, limitBytes, spareBuffers }: Retained): string | null {
  const sizes = Array.from(new Set(views.map(({ buffer }) => buffer)), ({ byteLength }) => byteLength)
  const counted = sizes.sort((a, b) => b - a).slice(spareBuffers)
  if (sum(counted) <= TOLERANCE * limitBytes) return null
  const used = sum(views.map(({ length }) => length))
  return `keeps ${sum(sizes)} bytes in ${sizes.length} buffers, of which it uses ${used}; its limit is ${limitBytes} bytes and ${spareBuffers} buffers`
}
