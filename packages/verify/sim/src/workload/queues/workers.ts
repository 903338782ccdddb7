import { Draw } from '@millrace/base'
import { ClientWorker } from './client-worker.ts'
import type { Machines } from '../machines.ts'
import type { QueueStep, WorkerPlan } from './plan.ts'
import type { QueueStage } from './stage.ts'
import { WireWorker } from './wire-worker.ts'
import type { Worker } from './worker.ts'

const S = 1_000_000
/** A worker that has vanished keeps its connections open for this time. */
const VANISHED_US = 8 * S

/** The members of the share group. Each is started again when it exits. */
export class Workers {
  private readonly stage: QueueStage
  private readonly machines: Machines
  private readonly draw: Draw
  private readonly outside
  private readonly running = new Map<WorkerPlan, Worker>()
  private lives = 0
  private isStopped = true

  constructor(stage: QueueStage, machines: Machines) {
    this.stage = stage
    this.machines = machines
    this.draw = new Draw(stage.bench.random.fork('workers'))
    this.outside = stage.bench.schedule.newLife('supervisor')
  }

  get haveExited(): boolean {
    return this.running.size === 0
  }

  start(): void {
    this.isStopped = false
    for (const plan of this.stage.plan.workers) this.startOne(plan)
  }

  /** Ends all workers. Those that vanish leave their share sessions open. */
  stop(): void {
    this.isStopped = true
    for (const plan of this.running.keys())
      this.disturb(plan, this.stage.isCalm ? 'close' : this.draw.pick(['close', 'close', 'kill', 'vanish']))
  }

  disturb(plan: WorkerPlan, how: QueueStep['do']): void {
    const { bench, bootstrap, tell } = this.stage
    const { schedule, network } = bench
    const worker = this.running.get(plan)
    if (worker === undefined) return
    const { life } = worker
    tell(life.name, how)
    if (how === 'close') schedule.post(0, life, () => worker.close())
    else if (how === 'kill') schedule.end(life)
    else if (how === 'disconnect') for (const { host } of bootstrap) network.breakStreams(plan.name, host)
    else if (life.paused) this.later(S, () => this.running.get(plan) === worker && this.disturb(plan, how))
    else {
      schedule.pause(life)
      if (how === 'stall') return this.later(this.draw.between(S, 5 * S), () => life.over || schedule.resume(life))
      this.later(VANISHED_US, () => schedule.end(life))
      this.exited(plan, worker)
    }
  }

  private startOne(plan: WorkerPlan): void {
    this.later(this.draw.pick([S / 100, S / 2]), () => {
      if (this.isStopped || this.running.has(plan)) return
      const { stage, machines } = this
      const name = `${plan.name}.${++this.lives}`
      const worker =
        plan.kind === 'wire'
          ? new WireWorker(stage, plan, machines.wire(plan.name, name))
          : new ClientWorker(stage, plan, machines.process(plan.name, name))
      this.running.set(plan, worker)
      worker.life.atEnd(() => this.exited(plan, worker))
    })
  }

  private exited(plan: WorkerPlan, worker: Worker): void {
    if (this.running.get(plan) !== worker) return
    this.running.delete(plan)
    this.startOne(plan)
  }

  private later(delayUs: number, run: () => unknown): void {
    this.stage.bench.schedule.post(delayUs, this.outside, run)
  }
}
