import { Draw } from '@millrace/base'
import { ClientWorker } from './client-worker.ts'
import type { Machines } from '../machines.ts'
import type { QueueStep, WorkerPlan } from './plan.ts'
import type { QueueContext } from './context.ts'
import { WireWorker } from './wire-worker.ts'
import type { Worker } from './worker.ts'

const S = 1_000_000
/** How long a worker's connections stay open after it disappears without closing them. */
const VANISHED_US = 8 * S

/** The members of the share group. Each is started again when it exits. */
export class Workers {
  private readonly context: QueueContext
  private readonly machines: Machines
  private readonly draw: Draw
  private readonly outside
  private readonly running = new Map<WorkerPlan, Worker>()
  private incarnations = 0
  private isStopped = true

  constructor(context: QueueContext, machines: Machines) {
    this.context = context
    this.machines = machines
    this.draw = new Draw(context.env.random.fork('workers'))
    this.outside = context.env.schedule.newIncarnation('supervisor')
  }

  get haveExited(): boolean {
    return this.running.size === 0
  }

  start(): void {
    this.isStopped = false
    for (const plan of this.context.plan.workers) this.startOne(plan)
  }

  /** Stops all workers. A worker that vanishes instead of closing leaves its share sessions open. */
  stop(): void {
    this.isStopped = true
    for (const plan of this.running.keys())
      this.disturb(plan, this.context.isCalm ? 'close' : this.draw.pick(['close', 'close', 'kill', 'vanish']))
  }

  disturb(plan: WorkerPlan, how: QueueStep['do']): void {
    const { env, bootstrap, trace } = this.context
    const { schedule, network } = env
    const worker = this.running.get(plan)
    if (worker === undefined) return
    const { incarnation } = worker
    trace(incarnation.name, how)
    if (how === 'close') schedule.post(0, incarnation, () => worker.close())
    else if (how === 'kill') schedule.end(incarnation)
    else if (how === 'disconnect') for (const { host } of bootstrap) network.breakStreams(plan.name, host)
    else if (incarnation.paused) this.later(S, () => this.running.get(plan) === worker && this.disturb(plan, how))
    else {
      schedule.pause(incarnation)
      if (how === 'stall')
        return this.later(this.draw.between(S, 5 * S), () => incarnation.over || schedule.resume(incarnation))
      this.later(VANISHED_US, () => schedule.end(incarnation))
      this.exited(plan, worker)
    }
  }

  private startOne(plan: WorkerPlan): void {
    this.later(this.draw.pick([S / 100, S / 2]), () => {
      if (this.isStopped || this.running.has(plan)) return
      const { context, machines } = this
      const name = `${plan.name}.${++this.incarnations}`
      const worker =
        plan.kind === 'wire'
          ? new WireWorker(context, plan, machines.wire(plan.name, name))
          : new ClientWorker(context, plan, machines.process(plan.name, name))
      this.running.set(plan, worker)
      worker.incarnation.atEnd(() => this.exited(plan, worker))
    })
  }

  private exited(plan: WorkerPlan, worker: Worker): void {
    if (this.running.get(plan) !== worker) return
    this.running.delete(plan)
    this.startOne(plan)
  }

  private later(delayUs: number, run: () => unknown): void {
    this.context.env.schedule.post(delayUs, this.outside, run)
  }
}
